import { z } from 'zod';
import { ExpectedError } from '../../text/error.ts';
import { parseJson } from '../../text/json.ts';

/** On the StatefulSet while a restore is unfinished: its phase, its ID and the source that the user named. */
const PHASE_ANNOTATION = 'etcd-guard.io/restore';
/** Beside it, as JSON: what the next run needs to go on. Version 0.3.1 did not write it. */
const PROGRESS_ANNOTATION = 'etcd-guard.io/restore-progress';
/** On the StatefulSet: the run that may change etcd, and a number that grows while that run lives. */
export const LOCK_ANNOTATION = 'etcd-guard.io/restore-lock';
/** On a stopped pod: its real image. */
export const IMAGE_ANNOTATION = 'etcd-guard.io/restore-image';

/** IDs and checksums become parts of file names. */
const word = z.string().regex(/^[\w-]+$/);

const takenSchema = z.object({
  sha256: word,
  /** The revision that is known to be committed in it. */
  revision: z.number(),
  /** The raft index up to which the file has all committed writes. */
  commit: z.number(),
  /** The end of the WAL that it was made from, if it was. */
  lastEntry: z.object({ term: z.number(), index: z.number() }).nullable(),
});
/** The snapshot that all members get. */
export type Taken = z.infer<typeof takenSchema>;

const expectedStateSchema = z.object({
  /** What is added to the revision. 0 if this etcd can't do that. */
  bump: z.number(),
  revision: z.number(),
  /** This and `hash` are null if the keys could not be read, because root has no password. */
  keys: z.number().nullable(),
  /** If 0, `hash` is etcd's own. Otherwise it is that of all keys, read in pages of this size. */
  pageSize: z.number(),
  hash: z.string().nullable(),
});
/** What a trial restore of the source held, and what each member has to hold. */
export type ExpectedState = z.infer<typeof expectedStateSchema>;

const progressSchema = z.object({
  id: word,
  /** The cluster of the source, and the pods in it that a CORRUPT alarm names. */
  oldClusterId: z.string().optional(),
  corruptPods: z.array(z.string()).optional(),
  /** How many members that cluster has, if the source has told. It may be fewer than there are pods. */
  oldMembers: z.number().optional(),
  followsLeader: z.boolean().optional(),
  /** True while the source has yet to be compared with the volumes. */
  needsComparison: z.boolean().optional(),
  /** The path of the file, if one is the source. */
  sourcePath: z.string().optional(),
  /** How far a source had come before the stop, if it is copied only afterwards. */
  seen: takenSchema.pick({ revision: true, commit: true }).optional(),
  taken: takenSchema.optional(),
  proof: expectedStateSchema.optional(),
  newClusterId: z.string().optional(),
  /** True once the originals are aside on all volumes. */
  isSwapped: z.boolean().optional(),
  /** The pods whose volumes were replaced or emptied on the way. What they hold is no original. */
  wipedPods: z.array(z.string()).optional(),
  /** True if acknowledged writes may be only in WALs that could not be used. */
  mayLackWrites: z.boolean().optional(),
});

const phaseSchema = z.object({ phase: z.enum(['swap', 'check', 'undo']), id: word, source: z.string() });

/** An unfinished restore. Its source is a pod's name, or `sha256:` and the checksum of a file. */
export type RestoreRecord = Readonly<z.infer<typeof phaseSchema> & z.infer<typeof progressSchema>>;

export type Annotations = Readonly<Record<string, string | null>>;

/** Returns null if no restore is unfinished. Throws if the annotation is not ours. */
export function parseRecord(annotations: Annotations = {}): RestoreRecord | null {
  const text = annotations[PHASE_ANNOTATION] ?? '';
  if (text === '') return null;
  const [phase, id, source = ''] = text.split(' ');
  const { data } = phaseSchema.safeParse({ phase, id, source });
  if (data === undefined)
    throw new ExpectedError(`the StatefulSet's annotation ${PHASE_ANNOTATION} is not understood: ${text}`);
  const progress = progressSchema.safeParse(parseJson(annotations[PROGRESS_ANNOTATION] ?? '')).data;
  return { isSwapped: phase === 'check', ...(progress?.id === id && progress), ...data };
}

/** A null value removes its annotation. */
export function formatRecord(record: RestoreRecord | null): Annotations {
  if (record === null) return { [PHASE_ANNOTATION]: null, [PROGRESS_ANNOTATION]: null };
  const { phase, source, ...progress } = record;
  return { [PHASE_ANNOTATION]: `${phase} ${record.id} ${source}`, [PROGRESS_ANNOTATION]: JSON.stringify(progress) };
}
