import { getErrorMessage } from '../../text/error.ts';
import { isRunning, type Member } from '../plan/members.ts';
import type { Fingerprint } from '../plan/next-step.ts';
import type { Proof } from '../plan/record.ts';
import type { Settings } from '../plan/settings.ts';
import type { Answer, Volume } from '../run/ports.ts';
import { findField, getId, getNumber, parseContents, parseFingerprint } from './fields.ts';
import type { Shell } from './shell.ts';
import { createTrials, formatBump } from './trials.ts';

/** etcd pads its last segment to 64 MB. Leaving that out takes a copy on the volume, which has to be small. */
const SHORT_SEGMENT_BYTES = 2 ** 21;

export function createVolume(shell: Shell, member: Member, settings: Settings, awaitStop: () => Promise<void>): Volume {
  const pod = member.name;
  const trials = createTrials(shell);
  const readLines = async (...step: readonly string[]) => (await shell.run(...step)).split('\n').filter(Boolean);
  shell.clientFlags = settings.clientFlags;
  return {
    pod,
    member,
    settings,
    awaitStop,
    lend: () => trials,
    ask: async () => parseAnswer(await shell.run('ask', isRunning(member) ? '5s' : '1s')),
    saveSnapshot: () => shell.download(['snapshot'], 'keep'),
    async saveArchive({ snap, wal }) {
      const tail = await shell.readWal(wal);
      const used = tail !== null && tail.offset < SHORT_SEGMENT_BYTES ? [tail.path, tail.offset] : [];
      return shell.download(['seal', 'archive', snap, wal, ...used], 'keep');
    },
    download: (path) => shell.download(['seal', 'cat', path], 'strip'),
    readWal: (folder) => shell.readWal(folder),
    measure: async ({ snap, wal }) =>
      (await readLines('measure', snap, wal)).reduce((sum, kib) => sum + Math.max(1, Number(kib)) * 1024, 0),
    list: async () => ({ ...settings.layout, pod, paths: new Set(await readLines('list', ...settings.layout.parts)) }),
    upload: (file, path) => shell.upload(file, path),
    async unpack(snapshot, { snap, wal }, { token, members, bump }) {
      const own = [`--name=${pod}`, `--initial-advertise-peer-urls=${settings.peerUrls}`];
      const shared = [`--initial-cluster=${members}`, `--initial-cluster-token=${token}`, ...formatBump(bump)];
      await shell.run('place', snap, wal, 'unpack', snapshot, ...own, ...shared);
    },
    async extract(archive, { snap, wal }) {
      await shell.upload(archive, './archive');
      await shell.run('place', snap, wal, 'extract');
    },
    copy: async (from, to) => void (await shell.run('copy', from, to)),
    async move(moves) {
      if (moves.length > 0) await shell.run('move', ...moves.flatMap(([from, to]) => [from ?? '', to]));
    },
    async remove(paths) {
      if (paths.length > 0) await shell.run('remove', ...paths);
    },
    testWrite: async (id) => void (await shell.run('write', `etcd-guard-restore-${id}`)),
    readFingerprint: (proof) => readFingerprint(shell, proof),
    async readCompaction() {
      const output = await shell.run('try', 'ctl', 'endpoint', 'hashkv', '-w', 'json');
      return Number(/"compact_revision":(\d+)/.exec(output)?.[1] ?? 0);
    },
  };
}

function parseAnswer(output: string): Answer | null {
  if (findField(output, 'ClusterID') === undefined) return null;
  return {
    ...parseContents(output),
    clusterId: getId(output, 'ClusterID'),
    memberId: getId(output, 'MemberID'),
    hasLeader: getId(output, 'Leader') !== '0',
    appliedIndex: getNumber(output, 'RaftAppliedIndex'),
  };
}

async function readFingerprint(shell: Shell, { revision, pageSize }: Proof): Promise<Fingerprint> {
  const clusterId = getId(
    await shell.run('try', 'ctl', 'endpoint', 'status', '--command-timeout=5s', '-w', 'fields'),
    'ClusterID',
  );
  try {
    return { clusterId, data: parseFingerprint(await shell.run('fingerprint', revision, pageSize)) };
  } catch (error) {
    const message = getErrorMessage(error);
    if (message.includes('mvcc: required revision has been compacted')) return { clusterId, data: 'compacted' };
    if (message.includes('mvcc: required revision is a future revision')) return { clusterId, data: 'future' };
    throw error;
  }
}
