import { getErrorMessage } from '../../text/error.ts';
import { listLeftovers, type MemberFiles } from '../plan/folders.ts';
import type { Fingerprint } from '../plan/next-step.ts';
import type { ExpectedState } from '../plan/record.ts';
import { failedWith, type Answer, type LocalFile, type Reply, type Volume } from '../run/ports.ts';
import {
  findField,
  findLoginError,
  getId,
  getNumber,
  hasRootWithoutPassword,
  parseContents,
  parseFingerprint,
  parseMemberList,
} from './fields.ts';
import { createSandbox, formatBump } from './sandbox.ts';
import type { Shell } from './shell.ts';
import { listSegments, readWalTail } from './wal-tail.ts';

/**
 * etcd pads its last segment to 64 MB. Cutting off the padding requires a copy of the used part. On a volume that is
 * short of space, that copy is made only below this size.
 */
const SHORT_SEGMENT_BYTES = 2 ** 21;
const OUTGOING = 'outgoing';

export function createVolume(
  shell: Shell,
  facts: Pick<Volume, 'member' | 'settings' | 'version' | 'awaitStop'>,
): Volume {
  const { member, settings } = facts;
  const pod = member.name;
  const readLines = async (...step: readonly string[]) => (await shell.run(...step)).split('\n').filter(Boolean);
  shell.clientFlags = settings.clientFlags;
  return {
    ...facts,
    pod,
    sandbox: createSandbox(shell),
    ask: (seconds) => ask(shell, seconds),
    hasQuorum: () => hasQuorum(shell),
    listPeers: async () => parseMemberList(await shell.run('members', settings.peerUrls.replace(/,.*/, ''))),
    probePeer: (url) => probePeer(shell, url),
    saveSnapshot: (copy) => (copy === 'keep-copy' ? saveAndKeepSnapshot(shell) : shell.download(['snapshot'], 'keep')),
    saveArchive: (files) => saveArchive(shell, files),
    download: (path) => shell.download(['seal', 'cat', path], 'strip'),
    hasWal: async (folder) => (await listSegments(shell, folder)).length > 0,
    readWal: (folder) => readWalTail(shell, folder),
    measure: async ({ snap, wal }) =>
      (await readLines('measure', snap, wal)).reduce((sum, kib) => sum + Math.max(1, Number(kib)) * 1024, 0),
    measureDatabase: async () => Number(await shell.run('size', `${settings.layout.snap}/db`)),
    measureCopy: async ({ snap, wal }) => Number(await shell.run('size_of_copy', snap, wal)) * 1024,
    async measureFreeSpace(folders) {
      const lines = await readLines('room', folders.parts[0], folders.wal, ...listLeftovers(folders));
      const [data = 0, wal = 0, work = 0] = lines.map((kib) => Number(kib) * 1024);
      return { data, wal, work };
    },
    list: async () => ({ ...settings.layout, pod, paths: new Set(await readLines('list', ...settings.layout.parts)) }),
    upload: (file, path) => shell.upload(file, path),
    async unpack(snapshot, { snap, wal }, { token, members, bump }) {
      const own = [`--name=${pod}`, `--initial-advertise-peer-urls=${settings.peerUrls}`];
      const shared = [`--initial-cluster=${members}`, `--initial-cluster-token=${token}`, ...formatBump(bump)];
      // Delete any database that a test restore has left, because its space is needed now.
      shell.loaded = null;
      await shell.run('discard');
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
    removeIfEmpty: async (directories) => void (await shell.run('remove_if_empty', ...directories)),
    testWrite: async (id) => void (await shell.run('write', `etcd-guard-restore-${id}`)),
    readFingerprint: (expected) => readFingerprint(shell, expected),
    async readCompaction() {
      const output = await shell.run('try', 'ctl', 'endpoint', 'hashkv', '-w', 'json');
      return Number(/"compact_revision":(\d+)/.exec(output)?.[1] ?? 0);
    },
  };
}

export async function searchVolumes(shell: Shell, roots: readonly string[]): Promise<readonly string[]> {
  return (await shell.run('search', ...roots)).split('\0').filter(Boolean);
}

async function ask(shell: Shell, seconds: number): Promise<Reply> {
  const output = await shell.run('ask', `${seconds}s`);
  const [answer, detail] = [parseAnswer(output), findLoginError(output)];
  if (detail === null) return { answer, loginProblem: null };
  if (shell.hasLogin) return { answer, loginProblem: { kind: 'rejected', detail } };
  const kind = hasRootWithoutPassword(await shell.run('log_in_as_root')) ? 'certificate-only' : 'missing';
  return { answer, loginProblem: { kind, detail } };
}

async function hasQuorum(shell: Shell): Promise<boolean> {
  const output = await shell.run('read_with_quorum');
  return findField(output, 'Count') !== undefined || findLoginError(output) !== null;
}

async function probePeer(shell: Shell, url: string): ReturnType<Volume['probePeer']> {
  const { hostname = '', port = '' } = URL.parse(url) ?? {};
  if (hostname === '') return null;
  const output = await shell.run('probe', url, hostname.replaceAll(/[[\]]/g, ''), port || 443);
  return output === '' ? null : { clusterId: /x-etcd-cluster-id: *(\w+)/i.exec(output)?.[1] };
}

async function saveAndKeepSnapshot(shell: Shell): Promise<LocalFile> {
  shell.loaded = null;
  const file = await shell.download(['snapshot_and_copy'], 'keep');
  if ((await shell.run('sh', '-c', 'sha256sum db || true')).startsWith(file.sha256)) shell.loaded = file.sha256;
  else await shell.run('discard');
  return file;
}

/**
 * Copies the files within the volume first, if there is enough space, and downloads that copy. Each restart of a member
 * changes its database, and a download can take longer than the time between two restarts.
 */
async function saveArchive(shell: Shell, { snap, wal }: MemberFiles): Promise<LocalFile> {
  const tail = await readWalTail(shell, wal);
  const used = tail === null ? [] : [tail.path, tail.offset];
  try {
    await shell.run('copy_files', OUTGOING, snap, wal, ...used);
    return await shell.download(['seal', 'try', 'tar', '-c', '-C', OUTGOING, 'snap', 'wal'], 'keep');
  } catch (error) {
    if (!failedWith(error, 'no-room')) throw error;
  } finally {
    // If this fails, the container removes the copy when it exits.
    await shell.run('remove', OUTGOING).catch(() => undefined);
  }
  const isShort = tail !== null && tail.offset < SHORT_SEGMENT_BYTES;
  return shell.download(['seal', 'archive', snap, wal, ...(isShort ? used : [])], 'keep');
}

function parseAnswer(output: string): Answer | null {
  if (findField(output, 'ClusterID') === undefined) return null;
  return {
    ...parseContents(output),
    clusterId: getId(output, 'ClusterID'),
    memberId: getId(output, 'MemberID'),
    hasLeader: getId(output, 'Leader') !== '0',
    bytes: getNumber(output, 'DBSize'),
    appliedIndex: getNumber(output, 'RaftAppliedIndex'),
  };
}

async function readFingerprint(shell: Shell, { revision, pageSize }: ExpectedState): Promise<Fingerprint> {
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
