import { Lock, LockedError } from '../../repair/lock.ts';
import { UNCHANGED, type Outcome } from '../../repair/ports.ts';
import { formatError } from '../../text/error.ts';
import { toSingleLine } from '../../text/sanitize.ts';
import { findEtcd } from '../plan/members.ts';
import { checkNothingElseIsUnfinished, getSourcePod } from '../plan/next-step.ts';
import { formatRecord, parseRecord, type RestoreRecord } from '../plan/record.ts';
import { formatRefusal, RefusalError } from '../plan/refusals.ts';
import { list } from './list.ts';
import type { Ports } from './ports.ts';
import { restore } from './restore.ts';
import { save } from './save.ts';
import { Session, type Request } from './session.ts';
import { undo } from './undo.ts';

/** Executes a request, and cleans up afterwards. Errors are returned in the outcome, never thrown. */
export async function run(request: Request, ports: Ports): Promise<Outcome> {
  const { task } = request;
  const lock = new Lock(ports, request.run, { parse: parseRecord, format: formatRecord });
  const needsLock = task.kind === 'restore' || task.kind === 'undo';
  let session: Session | undefined;
  try {
    const set = await ports.kubernetes.readStatefulSet();
    lock.record = parseRecord(set.metadata?.annotations);
    checkNothingElseIsUnfinished(task, lock.record);
    session = new Session(request, ports, lock, findEtcd(set, task, request.container));
    if (needsLock) await lock.acquire();
    checkNothingElseIsUnfinished(task, lock.record);
    return { exitCode: (await runTask(session)) === 'unverified' ? 3 : 0 };
  } catch (error) {
    return describeFailure(error, request, lock.record, session);
  } finally {
    await ports.beginCleanUp();
    // Errors in these two steps are ignored: the next run removes any leftovers, and waits for the lock to expire.
    if (needsLock && lock.record === null) await session?.removeLeftovers().catch(() => undefined);
    await Promise.all([lock.release().catch(() => undefined), ports.close()]);
  }
}

function runTask(session: Session): Promise<'done' | 'unverified' | void> {
  const { task } = session.request;
  if (task.kind === 'restore') return restore(session, task.source);
  if (task.kind === 'save') return save(session, task.pod, task.file);
  return task.kind === 'undo' ? undo(session) : list(session);
}

function describeFailure(error: unknown, request: Request, record: RestoreRecord | null, session?: Session): Outcome {
  const refusal = error instanceof RefusalError ? error.refusal : null;
  const cause = refusal === null ? formatError(error) : formatRefusal(refusal, request);
  if (record === null || error instanceof LockedError) {
    const state = session?.restartsAtStart.size
      ? 'The members were stopped, and start again on their old data.'
      : UNCHANGED;
    return { exitCode: 1, failure: { cause, state } };
  }
  const next = `To resume, run the restore from ${describeSource(record)} again, with the same command. To go back, use --undo.`;
  const states = {
    swap: `members are stopped, or about to be, and all old data is kept. ${next}`,
    check: `the volumes should have the restored data, but members may be stopped, and are unverified. ${next}`,
    undo: 'members may be stopped, and not all may have their old data back. Run --undo again.',
  };
  return { exitCode: 3, failure: { cause, state: `UNFINISHED: ${states[record.phase]}` } };
}

/** A record may have only the checksum of a file, and not its path. */
function describeSource({ source, sourcePath }: RestoreRecord): string {
  const path = sourcePath === undefined ? undefined : toSingleLine(sourcePath);
  return getSourcePod(source) ?? path ?? `the file with the checksum ${source}`;
}
