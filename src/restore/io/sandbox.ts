import { randomInt } from 'node:crypto';
import { getErrorMessage } from '../../text/error.ts';
import { buildCommitFrame } from '../plan/wal.ts';
import { failedWith, StepError, type Replayed, type Sandbox } from '../run/ports.ts';
import { getNumber, hasRootWithoutPassword, parseContents, parseFingerprint, parseLoggedPeers } from './fields.ts';
import type { Shell } from './shell.ts';
import { readWalTail } from './wal-tail.ts';

const STAGED_WAL = 'staged/member/wal';

export function formatBump(bump: number): readonly string[] {
  return bump === 0 ? [] : [`--bump-revision=${bump}`, '--mark-compacted'];
}

/** The sandbox's etcd serves its metrics on `port`. The port is random, because two runs may use the same pod. */
export function createSandbox(shell: Shell, port = randomInt(23_800, 29_000)): Sandbox {
  const runOnData = (...step: readonly (string | number)[]): Promise<string> =>
    shell.run(...step).catch(async (error: unknown) => {
      if (!failedWith(error, 'damaged')) throw error;
      await shell.run('control', port).catch((cause: unknown) => {
        throw new StepError('no-trial', `etcd does not start there even without data: ${getErrorMessage(cause)}`);
      });
      throw error;
    });
  /** `stageAgain` copies the database again after a failed replay, which may have modified the first copy. */
  const replayStaged = async (stage: () => Promise<unknown>, stageAgain: () => Promise<unknown>) => {
    shell.loaded = null;
    const replayed = await stage()
      .then(() => replayWal(shell, port))
      .catch(async (error: unknown) => {
        if (!failedWith(error, 'damaged')) throw error;
        await stageAgain();
        return null;
      });
    await shell.run('adopt');
    return replayed;
  };
  return {
    holds: ({ sha256 }) => shell.loaded === sha256,
    async load(snapshot) {
      if (shell.loaded !== snapshot.sha256) await shell.upload(snapshot, './db');
      shell.loaded = snapshot.sha256;
    },
    async replay(archive) {
      await shell.upload(archive, './archive');
      const extract = () => shell.run('extract');
      return replayStaged(extract, extract);
    },
    replayInPlace: ({ snap, wal }) =>
      replayStaged(
        async () => {
          const tail = await readWalTail(shell, wal);
          return shell.run('stage', snap, wal, ...(tail === null ? [] : [tail.path, tail.offset]));
        },
        () => shell.run('stage', snap, '/dev/null'),
      ),
    async examine() {
      const status = await runOnData('status');
      const output = await runOnData('examine', port, getNumber(status, 'Revision'));
      return { ...parseContents(output), bytes: getNumber(status, 'Size') };
    },
    async testRestore(revision) {
      const status = await runOnData('status');
      const last = getNumber(status, 'Revision');
      const bump = status.includes('bump-revision') ? Math.max(0, revision - last) : 0;
      const args = [port, last + bump, ...formatBump(bump)];
      try {
        const output = await runOnData('trial', ...args);
        const pageSize = getNumber(output, 'PageSize');
        return { bump, revision: getNumber(output, 'Revision'), pageSize, ...parseFingerprint(output) };
      } catch (error) {
        if (!failedWith(error, 'login') || shell.hasLogin) throw error;
        const output = await runOnData('trial_without_login', ...args);
        if (!hasRootWithoutPassword(output)) throw error;
        return { bump, revision: getNumber(output, 'Revision'), pageSize: 0, keys: null, hash: null };
      }
    },
    async save() {
      await shell.run('seal_db');
      const file = await shell.download(['seal', 'cat', 'db'], 'strip');
      shell.loaded = file.sha256;
      return file;
    },
  };
}

/** Applies the committed entries, records the revision, and then applies the uncommitted entries. */
async function replayWal(shell: Shell, port: number): Promise<Replayed> {
  const readTail = async () => {
    const tail = await readWalTail(shell, STAGED_WAL);
    if (tail === null) throw new StepError('damaged', 'its WAL is damaged');
    return tail;
  };
  const tail = await readTail();
  const output = await shell.run('replay', port, tail.commit);
  if (tail.lastWrite.index > tail.commit) {
    // Read the WAL again, because the first replay may have appended records.
    const now = await readTail();
    await shell.run('append', now.path, now.offset, buildCommitFrame(now).toString('hex'));
    await shell.run('replay', port, now.lastEntry.index);
  }
  return { tail, committed: getNumber(output, 'Revision'), peers: parseLoggedPeers(output) };
}
