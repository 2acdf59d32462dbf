import { execa } from 'execa';
import { randomBytes } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { encode, MEMBERS } from '../driver/etcd.ts';
import type { Invocation } from '../driver/programs.ts';
import { waitUntil } from '../driver/wait.ts';
import type { JudgedEtcd } from './etcd.ts';
import { checkReadOnlyRun } from './read-only-run.ts';
import { hold } from './promises.ts';
import type { Site, Sites } from './site.ts';
import { TRANSFERS } from './transfers.ts';
import { crashMembers, createVolumes, fillVolume, listFiles } from './volumes.ts';

const ROUNDS = [0, 1, 2];
const LARGE = { keys: 600_000, keysPerWrite: 2_000, valueBytes: 360, memoryLimit: '384Mi' };
const COMMAND_LIMIT_MIB = 200;
const CRASHING_MS = 360_000;

interface Timing {
  readonly commandMs: number;
  /** The longest time without an acknowledged write, from the command's start on. */
  readonly downMs: number;
}

async function timeRestore({ command, writer }: Site): Promise<Timing> {
  writer.start();
  const startMs = performance.now();
  const code = await command.run(['--from', 'etcd-0', '--force', '--yes']);
  const commandMs = performance.now() - startMs;
  hold('exitCodes', [code !== 0 && `the restore ended with ${code}`]);
  await writer.awaitWrite();
  await writer.stop();
  const [fromMs, toMs] = writer.findLongestPause(startMs);
  return { commandMs, downMs: toMs - fromMs };
}

function formatMedian(timings: readonly Timing[], field: keyof Timing): string {
  const seconds = timings.map((timing) => Math.round(timing[field] / 1000)).sort((a, b) => a - b);
  return `${seconds[Math.floor(seconds.length / 2)]} s (${seconds.join(', ')})`;
}

/** Each round has an etcd of its own, since the kubelet's back-off remembers an earlier restore. */
async function measureDowntime(
  sites: Sites,
  name: string,
  install: (etcd: JudgedEtcd) => Promise<void>,
): Promise<string> {
  const timings: Timing[] = [];
  for (const round of ROUNDS) {
    timings.push(await sites.use(`${name}-${round}`, (site) => install(site.etcd).then(() => timeRestore(site))));
  }
  return `a restore takes ${formatMedian(timings, 'commandMs')}, etcd is down for ${formatMedian(timings, 'downMs')}`;
}

/** The limit is set afterwards, since etcd keeps its latest writes in memory, and these are large. */
async function installLarge(etcd: JudgedEtcd): Promise<void> {
  const { keys, keysPerWrite, valueBytes, memoryLimit } = LARGE;
  await etcd.install({ env: { ETCD_MAX_TXN_OPS: String(keysPerWrite), ETCD_SNAPSHOT_COUNT: '10' } });
  for (let first = 0; first < keys; first += keysPerWrite) {
    const success = Array.from({ length: keysPerWrite }, (_, index) => ({
      request_put: { key: encode(`/large/${first + index}`), value: randomBytes(valueBytes).toString('base64') },
    }));
    await waitUntil('etcd takes the keys', () => etcd.ask('etcd-0', 'kv/txn', { success }));
  }
  await etcd.install({ memoryLimit });
}

/** Samples the resident memory of the command's largest process. */
async function measurePeakMib(invocation: Invocation): Promise<number> {
  let peakKib = 0;
  while (!invocation.hasEnded) {
    const { stdout } = await execa('ps', ['-A', '-o', 'pgid=', '-o', 'rss=']);
    for (const [, group, kib] of stdout.matchAll(/(\d+) +(\d+)/g)) {
      if (Number(group) === invocation.pid) peakKib = Math.max(peakKib, Number(kib));
    }
    await delay(250);
  }
  return Math.round(peakKib / 1024);
}

async function lookAtLarge(site: Site): Promise<string> {
  await installLarge(site.etcd);
  const peaks: Promise<number>[] = [];
  for (const flags of [[], ['--from', 'etcd-0', '--save', 'saved.db']]) {
    await checkReadOnlyRun(site, () => {
      const invocation = site.command.start(flags);
      peaks.push(measurePeakMib(invocation));
      return invocation;
    });
  }
  const peakMib = Math.max(...(await Promise.all(peaks)));
  hold('looking', [peakMib >= COMMAND_LIMIT_MIB && `the command took ${peakMib} MiB`]);
  const { dbSize } = await site.etcd.ask('etcd-0', 'maintenance/status', {});
  return `${Math.round(Number(dbSize) / 1e6)} MB; no restart and no failed write; the command took ${peakMib} MiB`;
}

async function timeAfterCrashes(site: Site): Promise<Timing> {
  await createVolumes(site.etcd);
  await site.etcd.install({});
  await site.etcd.ask('etcd-0', 'kv/put', { key: encode('kept') });
  await crashMembers(site.etcd, MEMBERS.slice(1));
  await delay(CRASHING_MS);
  return timeRestore(site);
}

/** The rounds wait side by side, a minute apart so that their restores don't compete. */
async function measureCrashing(sites: Sites): Promise<string> {
  const rounds = ROUNDS.map((round) =>
    delay(round * 60_000).then(() => sites.use(`crashing-${round}`, timeAfterCrashes)),
  );
  return `the first write comes ${formatMedian(await Promise.all(rounds), 'downMs')} after the command's start`;
}

async function installSmall(etcd: JudgedEtcd): Promise<void> {
  await etcd.install({});
  await etcd.ask('etcd-0', 'kv/put', { key: encode('kept') });
}

async function saveFromFullVolume({ etcd, command }: Site): Promise<string> {
  await createVolumes(etcd);
  await installSmall(etcd);
  await fillVolume(etcd, 'etcd-0');
  const before = await listFiles(etcd, 'etcd-0');
  const code = await command.run(['--from', 'etcd-0', '--save', 'saved.db']);
  const left = (await listFiles(etcd, 'etcd-0')).filter((name) => !before.includes(name));
  hold('exitCodes', [code !== 1 && `--save ended with ${code}`]);
  hold('looking', [left.length > 0 && `it has left ${left.join(' ')} on the volume`]);
  return '--save fails, and leaves nothing behind';
}

export const MEASUREMENTS = new Map<string, (sites: Sites) => Promise<string>>([
  ['memory', (sites) => sites.use('memory', lookAtLarge)],
  ['small', (sites) => measureDowntime(sites, 'small', installSmall)],
  ['large', (sites) => measureDowntime(sites, 'large', installLarge)],
  ['crashing', measureCrashing],
  ['full-volume', (sites) => sites.use('full-volume', saveFromFullVolume)],
  ...TRANSFERS,
]);
