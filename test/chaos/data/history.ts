import { z } from 'zod';
import { EventLog, readEvents } from '../event-log.ts';

/** The kinds of fault in the setting `data`; each is the subject of one episode. */
export const DATA_FAULTS = [
  'tokensExpire',
  'apiErrors',
  'guardRestart',
  'memberDown',
  'scaleWithRemove',
  'scaleWithoutRemove',
  'oneEmpty',
  'twoEmpty',
  'ownCluster',
  'noSpace',
  'corruptMember',
  'corruptCluster',
  'slips',
  'slipsGuardDown',
  'slipsGuardSlow',
  'slipsMembersDown',
  'breakGlass',
  'exempt',
  'optOut',
  'unprotect',
  'apiRestart',
  'controllersRestart',
  'offSwitch',
  'operatorAgain',
] as const;
export type DataFault = (typeof DATA_FAULTS)[number];

/** The kinds of fault in the setting `outage`. */
export const OUTAGE_FAULTS = [
  'nodeLost',
  'nodeOfTwoLost',
  'nodeLostWithGuard',
  'nodeLostGuardLate',
  'nodeLostApiSlow',
  'nodeLostMemberDown',
  'nodeLostDiskStalls',
  'nodeNotReadyFirst',
  'powerCut',
  'nodeComesBack',
  'diskStalls',
  'stalledNodeDrained',
  'guardStarved',
  'guardHangs',
  'apiSlow',
] as const;
export type OutageFault = (typeof OUTAGE_FAULTS)[number];

/** The kinds of fault in the setting `metrics`. */
export const METRICS_FAULTS = [
  'followerKilled',
  'leaderKilled',
  'twoMembersKilled',
  'replicaKilled',
  'bothReplicasKilled',
  'followerAndReplicaKilled',
] as const;
export type MetricsFault = (typeof METRICS_FAULTS)[number];

const FAULTS = [...DATA_FAULTS, ...OUTAGE_FAULTS, ...METRICS_FAULTS];
export type Fault = DataFault | OutageFault | MetricsFault;

const t = z.number();
/** Numbers of writes, as ranges with both ends included. */
const ranges = z.array(z.tuple([z.number(), z.number()]));
export type Ranges = z.infer<typeof ranges>;

const eventSchema = z.discriminatedUnion('kind', [
  z.object({
    t,
    kind: z.literal('begin'),
    seed: z.number(),
    tokens: z.string(),
    /** The faults that must occur in a run of this length. */
    required: z.array(z.enum(FAULTS)),
  }),
  z.object({ t, kind: z.literal('etcd'), version: z.string() }),
  z.object({ t, kind: z.literal('episode'), fault: z.enum(FAULTS) }),
  /** The fault was seen to take effect. */
  z.object({ t, kind: z.literal('fault'), fault: z.enum(FAULTS), detail: z.string() }),
  /** A request to delete, evict or scale, from the API server's audit log. `t` is its end. */
  z.object({
    t,
    kind: z.literal('request'),
    from: z.number(),
    user: z.string(),
    resource: z.enum(['claim', 'pod', 'scale']),
    name: z.string(),
    /** The uid of the claim, if one was deleted. For a pod, the uid that the request names as a precondition. */
    uid: z.string().nullable(),
    dryRun: z.boolean(),
    /** failedOpen: the webhook gave no answer, and the API server went on without one. */
    outcome: z.enum(['allowed', 'denied', 'failedOpen', 'error']),
    message: z.string(),
  }),
  /** A slip has ended. `missed`: its object did not exist. `refused`: a request was still denied at the last try. */
  z.object({
    t,
    kind: z.literal('slip'),
    name: z.string(),
    outcome: z.enum(['accepted', 'refused', 'missed']),
  }),
  /** The harness emptied the volume of this claim. */
  z.object({ t, kind: z.literal('wipe'), name: z.string(), uid: z.string(), writes: ranges }),
  /** What etcd had acknowledged, and what each volume held. Deleted claims are listed as well. */
  z.object({
    t,
    kind: z.literal('census'),
    acknowledged: ranges,
    claims: z.array(z.object({ name: z.string(), uid: z.string(), deleted: z.boolean(), writes: ranges })),
  }),
  /** The end of an episode. `problem` is null if etcd was repaired and a follower may be deleted. */
  z.object({ t, kind: z.literal('repair'), tookMs: z.number(), problem: z.string().nullable() }),
  /** A member starts or resumes; or it has ended, is frozen, or its disk hangs. */
  z.object({
    t,
    kind: z.literal('member'),
    name: z.string(),
    up: z.boolean(),
    detail: z.string(),
    podUid: z.string().optional(),
  }),
  /** A member's process has passed its readiness probe for the first time. */
  z.object({ t, kind: z.literal('serves'), name: z.string(), podUid: z.string().optional() }),
  /** A member got SIGKILL after `from`, and had ended by `t`. */
  z.object({ t, kind: z.literal('kill'), name: z.string(), from: z.number() }),
  /** How the EtcdGuard asks etcd at the end of an episode. */
  z.object({ t, kind: z.literal('access'), byMetrics: z.boolean() }),
  /** Writes to the leader during a drain, while it and a follower were well. `errors` has one for each that failed. */
  z.object({ t, kind: z.literal('writes'), sent: z.number(), errors: z.array(z.string()) }),
  /** The end of an episode in which nobody repairs. `problem` is null if etcd became whole and each drain ended. */
  z.object({ t, kind: z.literal('healing'), tookMs: z.number(), problem: z.string().nullable() }),
  /** How many writes etcd has acknowledged, and which of them a linearizable read did not find. */
  z.object({ t, kind: z.literal('readBack'), acknowledged: z.number(), missing: ranges }),
  /** For diagnosis only: pods, members, steps of the repair, the EtcdGuard. */
  z.object({ t, kind: z.literal('note'), text: z.string(), object: z.unknown().optional() }),
]);

export type Event = z.infer<typeof eventSchema>;
export type EventOf<K extends Event['kind']> = Extract<Event, { kind: K }>;

/** The history of a run of the setting `data`, `outage` or `metrics`. */
export class History extends EventLog<Event> {
  constructor(path: string) {
    super(path, eventSchema);
  }

  addNote(text: string, object?: unknown): void {
    this.add({ kind: 'note', text, object });
  }
}

export function readHistory(path: string): readonly Event[] {
  return readEvents(path, eventSchema);
}

export function filterEvents<K extends Event['kind']>(events: readonly Event[], kind: K): EventOf<K>[] {
  return events.filter((event): event is EventOf<K> => event.kind === kind);
}

export function toRanges(numbers: Iterable<number>): Ranges {
  const result: Ranges = [];
  for (const number of [...numbers].toSorted((a, b) => a - b)) {
    const last = result.at(-1);
    if (last?.[1] === number - 1) last[1] = number;
    else result.push([number, number]);
  }
  return result;
}

export function fromRanges(list: Ranges): number[] {
  return list.flatMap(([low, high]) => Array.from({ length: high - low + 1 }, (_, index) => low + index));
}
