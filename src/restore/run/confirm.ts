/* Shows what a restore will do, and asks the user. */
import { formatBytes } from '../plan/bytes.ts';
import { estimateTransfer } from '../plan/capacity.ts';
import { getSourcePod } from '../plan/next-step.ts';
import type { RestoreRecord } from '../plan/record.ts';
import { formatKeys, type Contents } from '../plan/source.ts';
import { isKnownWalFormat } from '../plan/wal.ts';
import { findDetour } from './checks.ts';
import type { LocalFile } from './ports.ts';
import type { Session } from './session.ts';

interface Plan {
  readonly record: RestoreRecord;
  readonly source: Contents;
  /** Null if the snapshot of the source is made only after the stop. */
  readonly file: LocalFile | null;
  readonly sourceBytes: number;
  readonly quotaWarning: string | null;
}

export async function confirmRestore(session: Session, plan: Plan): Promise<void> {
  const { ports } = session;
  const { record, source, quotaWarning } = plan;
  for (const warning of [quotaWarning, warnOfWalFormat(session, record)]) if (warning !== null) ports.say(warning);
  ports.say(`All members will be stopped, and get ${describeSource(record, source)}.`);
  const writes = record.followsLeader
    ? 'Writes that its cluster accepts until the stop are kept'
    : 'etcd loses all later writes';
  ports.say(`${writes}. The data that the volumes hold now is moved aside, and --undo brings it back.`);
  await showTransfer(session, plan);
  await session.confirm();
}

async function showTransfer(session: Session, { record, file, sourceBytes }: Plan): Promise<void> {
  const { ports, volumes, request } = session;
  const member = volumes.find(({ pod }) => pod === record.source);
  const { beforeStopBytes, afterStopBytes } = estimateTransfer({
    sourceBytes: sourceBytes || (request.snapshot?.bytes ?? 0),
    members: volumes.length,
    earlyUploads: file === null ? 0 : volumes.filter(({ sandbox }) => !sandbox.holds(file)).length,
    readsAfterStop: file === null || record.followsLeader === true,
    detourBytes: (member && (await findDetour(member)))?.copyBytes ?? 0,
    originalBytes: await measureExposedOriginals(session),
  });
  ports.say(
    `Still to transfer: up to ${formatBytes(beforeStopBytes)} before the stop, and up to ${formatBytes(afterStopBytes)} while etcd is stopped.`,
  );
}

/** `readsAgain` is true if the resumed restore may read the source again and download the old files. */
export async function confirmResume(session: Session, losesWrites: boolean, readsAgain: boolean): Promise<void> {
  const { ports, volumes, request } = session;
  ports.say(`All members will be stopped.${losesWrites ? ' etcd loses the writes that its source lacks.' : ''}`);
  const sizes = await Promise.all(volumes.map((volume) => volume.measureDatabase()));
  const sourceBytes = request.snapshot?.bytes ?? Math.max(...sizes);
  const bytes = volumes.length * sourceBytes + (readsAgain ? await measureExposedOriginals(session) : 0);
  ports.say(`Still to transfer: up to about ${formatBytes(bytes)}.`);
  await session.confirm();
}

function describeSource({ proof }: RestoreRecord, { name, revision, keys }: Contents): string {
  const count = proof?.keys ?? keys;
  const data = count === undefined ? `the data of ${name}` : `the ${formatKeys(count)} of ${name}`;
  const state = revision === undefined ? data : `${data} at revision ${revision}`;
  return proof === undefined ? `${state}. The test restore follows after the stop` : state;
}

function warnOfWalFormat({ volumes, hasReplayed, request }: Session, { source }: RestoreRecord): string | null {
  const version = volumes.find((volume) => !isKnownWalFormat(volume.version))?.version;
  const replays = hasReplayed || getSourcePod(source) !== null || request.snapshot?.format === 'archive';
  if (version === undefined || !replays) return null;
  return `Warning: this command knows the WAL format up to etcd 3.7, and the members run ${version}. It replays a copy of their WAL, which may miss the latest writes. Check those afterwards.`;
}

async function measureExposedOriginals({ volumes }: Session): Promise<number> {
  const exposed = volumes.filter(({ settings }) => settings.layout.isMountPoint);
  const sizes = await Promise.all(exposed.map((volume) => volume.measure(volume.settings.layout).catch(() => 0)));
  return sizes.reduce((sum, bytes) => sum + bytes, 0);
}
