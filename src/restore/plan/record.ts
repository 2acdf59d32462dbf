import { z } from 'zod';
import { PHASE_ANNOTATION, splitPhaseAnnotation } from '../../objects/restore-annotation.ts';
import type { Annotations } from '../../repair/objects.ts';
import { ExpectedError } from '../../text/error.ts';
import { parseJson } from '../../text/json.ts';

/** On the StatefulSet: the JSON state that a later run needs to resume. An unfinished restore may lack it. */
const PROGRESS_ANNOTATION = 'etcd-guard.io/restore-progress';
/** On a stopped pod: its real image. */
export const IMAGE_ANNOTATION = 'etcd-guard.io/restore-image';

/** IDs and checksums become parts of file names. */
const word = z.string().regex(/^[\w-]+$/);

const takenSchema = z.object({
  sha256: word,
  /** The highest revision in the snapshot that is known to be committed. */
  revision: z.number(),
  /** The raft index up to which the file has all committed writes. */
  commit: z.number(),
  /** The last entry of the WAL that was replayed to make the snapshot. Null if no WAL was replayed. */
  lastEntry: z.object({ term: z.number(), index: z.number() }).nullable(),
});
/** The snapshot that all members get. */
export type Taken = z.infer<typeof takenSchema>;

const expectedStateSchema = z.object({
  /** The amount that is added to the revision. 0 if this version of etcd can't bump revisions. */
  bump: z.number(),
  revision: z.number(),
  /** `keys` and `hash` are null if the keys could not be read, because root has no password. */
  keys: z.number().nullable(),
  /** If 0, `hash` comes from etcd's hashkv. Otherwise it is a hash of all keys, read in pages of this many keys. */
  pageSize: z.number(),
  hash: z.string().nullable(),
});
/** The result of the test restore. After the real restore, each member must match it. */
export type ExpectedState = z.infer<typeof expectedStateSchema>;

const progressSchema = z.object({
  id: word,
  /** The source's cluster ID, and the pods whose members are named by a CORRUPT alarm. */
  oldClusterId: z.string().optional(),
  corruptPods: z.array(z.string()).optional(),
  /** The number of members in that cluster, if the source reported it. It may be less than the number of pods. */
  oldMembers: z.number().optional(),
  followsLeader: z.boolean().optional(),
  /** True while the source has yet to be compared with the volumes. */
  needsComparison: z.boolean().optional(),
  /** The path of the source, if the source is a file. */
  sourcePath: z.string().optional(),
  /** The source's revision and commit index before the stop. Set only if the source is copied after the stop. */
  seen: takenSchema.pick({ revision: true, commit: true }).optional(),
  taken: takenSchema.optional(),
  /** The expected state. A record may lack it. The name is part of the stored format. */
  proof: expectedStateSchema.optional(),
  newClusterId: z.string().optional(),
  /** True once the old data has been moved aside on all volumes. */
  isSwapped: z.boolean().optional(),
  /** The pods whose volumes were replaced or emptied during the restore. Their contents are not the old data. */
  wipedPods: z.array(z.string()).optional(),
  /** True if some acknowledged writes may exist only in WALs that could not be used. */
  mayLackWrites: z.boolean().optional(),
});

const phaseSchema = z.object({ phase: z.enum(['swap', 'check', 'undo']), id: word, source: z.string() });

/** An unfinished restore. Its source is a pod's name, or `sha256:` and the checksum of a file. */
export type RestoreRecord = Readonly<z.infer<typeof phaseSchema> & z.infer<typeof progressSchema>>;

/** Returns null if there is no unfinished restore. Throws if the phase annotation can't be parsed. */
export function parseRecord(annotations: Annotations = {}): RestoreRecord | null {
  const text = annotations[PHASE_ANNOTATION] ?? '';
  if (text === '') return null;
  const { phase, id, source } = splitPhaseAnnotation(text);
  const { data } = phaseSchema.safeParse({ phase, id, source });
  if (data === undefined)
    throw new ExpectedError(`the StatefulSet's annotation ${PHASE_ANNOTATION} is not understood: ${text}`);
  const progress = progressSchema.safeParse(parseJson(annotations[PROGRESS_ANNOTATION] ?? '')).data;
  return { isSwapped: phase === 'check', ...(progress?.id === id && progress), ...data };
}

export function formatRecord(record: RestoreRecord | null): Annotations {
  if (record === null) return { [PHASE_ANNOTATION]: null, [PROGRESS_ANNOTATION]: null };
  const { phase, source, ...progress } = record;
  return { [PHASE_ANNOTATION]: `${phase} ${record.id} ${source}`, [PROGRESS_ANNOTATION]: JSON.stringify(progress) };
}
