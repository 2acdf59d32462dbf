import { randomInt } from 'node:crypto';
import { getErrorMessage } from '../../text/error.ts';
import { buildCommitFrame } from '../plan/wal.ts';
import { failedWith, StepError, type Trials } from '../run/ports.ts';
import { getNumber, parseContents, parseFingerprint } from './fields.ts';
import type { Shell } from './shell.ts';

const STAGED_WAL = 'staged/member/wal';

export function formatBump(bump: number): readonly string[] {
  return bump === 0 ? [] : [`--bump-revision=${bump}`, '--mark-compacted'];
}

/** The port is for the copy's metrics. Two runs may share a pod, so each takes another. */
export function createTrials(shell: Shell, port = randomInt(23_800, 29_000)): Trials {
  const runOnData = (...step: readonly (string | number)[]): Promise<string> =>
    shell.run(...step).catch(async (error: unknown) => {
      if (!failedWith(error, 'damaged')) throw error;
      await shell.run('control', port).catch((cause: unknown) => {
        throw new Error(`etcd does not start there even without data: ${getErrorMessage(cause)}`, { cause });
      });
      throw error;
    });
  return {
    async load(snapshot) {
      if (shell.loaded !== snapshot.sha256) await shell.upload(snapshot, './db');
      shell.loaded = snapshot.sha256;
    },
    async replay(archive) {
      await shell.upload(archive, './archive');
      await shell.run('extract');
      const replayed = await replayWal(shell, port).catch(async (error: unknown) => {
        if (!failedWith(error, 'damaged')) throw error;
        await shell.run('extract');
        return null;
      });
      await shell.run('adopt');
      return replayed;
    },
    async examine() {
      return parseContents(await runOnData('examine', port, getNumber(await runOnData('status'), 'Revision')));
    },
    async prove(revision) {
      const status = await runOnData('status');
      const last = getNumber(status, 'Revision');
      const bump = status.includes('bump-revision') ? Math.max(0, revision - last) : 0;
      const output = await runOnData('trial', port, last + bump, ...formatBump(bump));
      return {
        bump,
        revision: getNumber(output, 'Revision'),
        pageSize: getNumber(output, 'PageSize'),
        ...parseFingerprint(output),
      };
    },
    async save() {
      const file = await shell.download(['seal', 'cat', 'db'], 'keep');
      shell.loaded = file.sha256;
      return file;
    },
  };
}

/** Applies what is committed, notes the revision, and then applies the rest. */
async function replayWal(shell: Shell, port: number) {
  const readTail = async () => {
    const tail = await shell.readWal(STAGED_WAL);
    if (tail === null) throw new StepError('damaged', 'its WAL is damaged');
    return tail;
  };
  const tail = await readTail();
  const committed = getNumber(await shell.run('replay', port, tail.commit), 'Revision');
  if (tail.lastWrite.index > tail.commit) {
    // The first start may have added records.
    const now = await readTail();
    await shell.run('append', now.path, now.offset, buildCommitFrame(now).toString('hex'));
    await shell.run('replay', port, now.lastEntry.index);
  }
  return { tail, committed };
}
