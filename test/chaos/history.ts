import { z } from 'zod';
import { EventLog, readEvents, type WithoutTime } from './event-log.ts';
import { BREAKAGES } from './options.ts';

const t = z.number();

/**
 * The events of a run, one JSON line each. `t` is milliseconds since the epoch. Lines may be out of order, because the
 * members' logs are read with a delay.
 */
const eventSchema = z.discriminatedUnion('kind', [
  z.object({
    t,
    kind: z.literal('begin'),
    seed: z.number(),
    seconds: z.number(),
    members: z.array(z.string()),
    actors: z.number(),
    namespaces: z.boolean(),
    broken: z.enum(BREAKAGES).nullable(),
    etcd: z.string(),
  }),
  z.object({ t, kind: z.literal('phase'), round: z.number(), phase: z.enum(['faults', 'liveness']) }),
  /** A fault was injected or undone. */
  z.object({ t, kind: z.literal('fault'), what: z.looseObject({ kind: z.string() }) }),
  z.object({ t, kind: z.literal('healed'), what: z.looseObject({ kind: z.string() }) }),
  z.object({ t, kind: z.literal('trouble'), message: z.string() }),
  /** The possible sets of voters from now on. There are two during a membership change. */
  z.object({ t, kind: z.literal('voters'), sets: z.array(z.array(z.string())) }),
  /** `ending`: it was told to stop, and no longer answers. */
  z.object({
    t,
    kind: z.literal('process'),
    member: z.string(),
    state: z.enum(['started', 'ending', 'ended', 'paused', 'resumed']),
  }),
  /** `slowed`: it still works, but may miss deadlines. */
  z.object({
    t,
    kind: z.literal('link'),
    member: z.string(),
    state: z.enum(['cut', 'joined', 'slowed', 'freed']),
  }),
  /** The leader according to a member's own log. */
  z.object({
    t,
    kind: z.literal('belief'),
    member: z.string(),
    leader: z.string().nullable(),
    term: z.number(),
  }),
  z.object({
    t,
    kind: z.literal('pod'),
    name: z.string(),
    uid: z.string(),
    state: z.enum(['created', 'terminating', 'gone']),
  }),
  /** The state of a member's PVC. */
  z.object({
    t,
    kind: z.literal('claim'),
    member: z.string(),
    uid: z.string(),
    state: z.enum(['terminating', 'gone']),
  }),
  z.object({
    t,
    kind: z.literal('replica'),
    replica: z.number(),
    state: z.enum(['started', 'killed', 'paused', 'resumed']),
    skewMs: z.number().optional(),
  }),
  z.object({ t, kind: z.literal('apiserver'), state: z.enum(['paused', 'resumed']) }),
  /** A review. `from` is when it reached etcd-guard, and `t` is when the answer left. */
  z.object({
    t,
    kind: z.literal('review'),
    id: z.string(),
    from: z.number(),
    timeoutMs: z.number(),
    replica: z.number(),
    /** claim: the DELETE of the claim that the pod keeps its data on; the uid is the claim's. */
    operation: z.enum(['delete', 'eviction', 'claim']),
    pod: z.string(),
    uid: z.string(),
    user: z.string(),
    dryRun: z.boolean(),
    /** abandoned: the API server hung up; failed: the replica did. */
    outcome: z.enum(['allow', 'deny', 'abandoned', 'failed']),
    reason: z.string(),
    message: z.string(),
  }),
  /** An actor's request to the API server. Its HTTP code is 0 if there was no response. */
  z.object({
    t,
    kind: z.literal('request'),
    from: z.number(),
    actor: z.string(),
    what: z.string(),
    pod: z.string(),
    code: z.number(),
    message: z.string(),
  }),
  z.object({ t, kind: z.literal('ledger'), entries: z.record(z.string(), z.unknown()) }),
  /** Acknowledged by etcd. */
  z.object({ t, kind: z.literal('write'), key: z.string(), value: z.string() }),
  /** Keys that were read back at the end. They may take several lines. */
  z.object({ t, kind: z.literal('found'), pairs: z.array(z.tuple([z.string(), z.string()])) }),
  /** A liveness round: which followers could be deleted, how often the leader was refused. */
  z.object({
    t,
    kind: z.literal('liveness'),
    round: z.number(),
    tookMs: z.number(),
    withinMs: z.number(),
    deleted: z.array(z.string()),
    left: z.array(z.string()),
    leaderRefused: z.number(),
    trouble: z.string(),
  }),
  z.object({ t, kind: z.literal('end'), interrupted: z.boolean() }),
]);

/** One line of a history. */
export type Event = z.infer<typeof eventSchema>;
export type EventOf<K extends Event['kind']> = Extract<Event, { kind: K }>;
export type Review = EventOf<'review'>;

export type Untimed = WithoutTime<Event>;

/** Records events in a file, and in memory for the checks during the run. */
export class History extends EventLog<Event> {
  constructor(path: string) {
    super(path, eventSchema);
  }
}

/** Returns the time on the clock that members use in their logs. */
export function now(): number {
  return Date.now();
}

/** Throws if a line is not an event. */
export function readHistory(path: string): readonly Event[] {
  return readEvents(path, eventSchema);
}
