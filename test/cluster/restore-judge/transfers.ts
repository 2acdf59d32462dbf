// Measures how many bytes cross the user's connection while etcd is down, and for how long it is.
import { randomBytes } from 'node:crypto';
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { encode, MEMBERS } from '../driver/etcd.ts';
import { waitUntil } from '../driver/wait.ts';
import type { JudgedEtcd, Variant } from './etcd.ts';
import { Link } from './link.ts';
import { expectEveryWrite, findDifferences, hold } from './promises.ts';
import type { Site, Sites } from './site.ts';
import { crashMembers, createVolumes } from './volumes.ts';

const MEGABITS = 50;
const SLOW_MEGABITS = 10;
const VALUE_BYTES = 500_000;
/** Fills more than two segments of 64 MB. */
const WAL_MEGABYTES = 150;
const MAX_CROSSINGS = 4;
const MAX_SMALL_BYTES = 48e6;
/** The files of a member with a database of 30 MB, and one WAL segment. */
const MAX_FILES_BYTES = 120e6;

/** Without a quorum, this restarts a member more often than its files can cross the slow link. */
const RESTARTS_WITHOUT_QUORUM: Variant = {
  pod: { terminationGracePeriodSeconds: 2 },
  probes: {
    startupProbe: { exec: { command: ['etcd', '--version'] }, periodSeconds: 1, timeoutSeconds: 10 },
    livenessProbe: { httpGet: { path: '/health', port: 'metrics' }, periodSeconds: 10, failureThreshold: 6 },
  },
};

const formatMegabytes = (bytes: number): string => `${(bytes / 1e6).toFixed(1)} MB`;

/** Writes 100 small keys, and a database of that size. */
async function fill(etcd: JudgedEtcd, megabytes: number, walMegabytes: number, variant: Variant = {}): Promise<void> {
  const send = (body: object) => waitUntil('etcd takes the write', () => etcd.ask('etcd-0', 'kv/txn', body));
  await createVolumes(etcd);
  await etcd.install({ ...variant, env: { ETCD_HEARTBEAT_INTERVAL: '300', ETCD_ELECTION_TIMEOUT: '3000' } });
  await send({ success: Array.from({ length: 100 }, (_, key) => ({ request_put: { key: encode(`/small/${key}`) } })) });
  for (let bytes = 0; bytes < walMegabytes * 1e6; bytes += VALUE_BYTES) {
    const put = { request_put: { key: encode(`/large/${bytes}`), value: randomBytes(VALUE_BYTES).toString('base64') } };
    // The branch that is not taken gets into the WAL, but not into the database.
    await send(bytes < megabytes * 1e6 ? { success: [put] } : { failure: [put] });
  }
}

async function runThrough({ command }: Site, link: Link, flags: readonly string[]): Promise<void> {
  const code = await command.run(flags, await link.open(command.directory)).finally(() => link.close());
  hold('exitCodes', [code !== 0 && `the command ended with ${code}`]);
}

/** Without a quorum, etcd is down from the command's start on. The survivor leads, and so has every write. */
async function restore(site: Site, megabytes: number, quorum: 'kept' | 'lost'): Promise<string> {
  const { etcd, writer } = site;
  await fill(etcd, megabytes, WAL_MEGABYTES);
  const { dbSize, leader } = await etcd.ask('etcd-0', 'maintenance/status', {});
  const headers = await Promise.all(MEMBERS.map((member) => etcd.ask(member, 'maintenance/status', {})));
  const source = MEMBERS[headers.findIndex(({ header }) => header.member_id === leader)] ?? '';
  const others = MEMBERS.filter((member) => member !== source);
  writer.start();
  await writer.awaitWrite();
  if (quorum === 'lost') await crashMembers(etcd, others);
  const link = new Link(MEGABITS);
  const startMs = performance.now();
  await runThrough(site, link, ['--from', source, '--force', '--yes']);
  await writer.awaitWrite();
  await writer.stop();
  hold('acknowledged', findDifferences(await etcd.readAll(), writer.writes, expectEveryWrite));

  const [fromMs, toMs] = writer.findLongestPause(startMs);
  const [bytes, databaseBytes] = [link.countBytes(fromMs, toMs), Number(dbSize)];
  const limit = megabytes === 0 ? MAX_SMALL_BYTES : MAX_CROSSINGS * databaseBytes;
  const summary =
    `a database of ${formatMegabytes(databaseBytes)} is down for ${Math.round((toMs - fromMs) / 1000)} s at ${MEGABITS} Mbit/s; ` +
    `${formatMegabytes(bytes)} cross the connection meanwhile (${(bytes / databaseBytes).toFixed(1)} times its size), ` +
    `and ${formatMegabytes(link.countBytes(startMs, Infinity))} in all`;
  if (bytes > limit) throw new Error(`${summary}. The target is ${formatMegabytes(limit)}`);
  return summary;
}

async function saveSlowly(site: Site): Promise<string> {
  await fill(site.etcd, 30, 30);
  const link = new Link(SLOW_MEGABITS);
  await runThrough(site, link, ['--from', 'etcd-0', '--save', 'saved.db']);
  const [bytes, { size }] = [link.countBytes(0, Infinity), statSync(join(site.command.directory, 'saved.db'))];
  const summary = `--save of ${formatMegabytes(size)} moves ${formatMegabytes(bytes)} at ${SLOW_MEGABITS} Mbit/s`;
  if (bytes > 1.5 * size) throw new Error(`${summary}, so it has started over`);
  return summary;
}

/** A member that has restarted without a quorum gives no snapshot, so its files go to a temporary pod. */
async function saveRestartingMember(site: Site): Promise<string> {
  const { etcd, command } = site;
  await fill(etcd, 30, 30, RESTARTS_WITHOUT_QUORUM);
  await crashMembers(etcd, MEMBERS.slice(1));
  const listRestarted = etcd.trackRestarts();
  await waitUntil('etcd-0 restarts', () => listRestarted().includes('etcd-0') && etcd.isRunning('etcd-0'));
  const link = new Link(SLOW_MEGABITS);
  await runThrough(site, link, ['--from', 'etcd-0', '--save', 'saved.db']);
  const [bytes, { size }] = [link.countBytes(0, Infinity), statSync(join(command.directory, 'saved.db'))];
  const summary = `--save of ${formatMegabytes(size)} moves ${formatMegabytes(bytes)} at ${SLOW_MEGABITS} Mbit/s`;
  // The files go down and up, and the snapshot comes down.
  if (bytes > 2 * MAX_FILES_BYTES + 1.5 * size) throw new Error(`${summary}, so it has started over`);
  return summary;
}

export const TRANSFERS: readonly [string, (sites: Sites) => Promise<string>][] = [
  ['bytes', (sites) => sites.use('bytes', (site) => restore(site, 100, 'kept'))],
  ['bytes-no-quorum', (sites) => sites.use('bytes-no-quorum', (site) => restore(site, 100, 'lost'))],
  ['bytes-small', (sites) => sites.use('bytes-small', (site) => restore(site, 0, 'lost'))],
  ['slow-link', (sites) => sites.use('slow-link', saveSlowly)],
  ['slow-link-restarts', (sites) => sites.use('slow-link-restarts', saveRestartingMember)],
];
