import { mkdir, writeFile } from 'node:fs/promises';
import { constants } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { startEtcdCluster, type EtcdCluster, type EtcdClusterOptions } from '../../test/harness/etcd/etcd-cluster.ts';
import { startKubeApiserver, type KubeApiserver } from '../../test/harness/kubernetes/kube-apiserver.ts';
import { findKubernetesBinaries } from '../../test/harness/programs/kubernetes-binaries.ts';
import { findFreePort } from '../../test/harness/network/loopback.ts';
import { findPrometheusBinary, startPrometheus, type Prometheus } from '../../test/harness/programs/prometheus.ts';
import { InvalidSetting } from '../../test/harness/programs/provided.ts';
import { reapEverything, createTemporaryDirectory } from '../../test/harness/processes/reaper.ts';
import { requireBinary } from '../../test/harness/programs/require-binary.ts';
import { showCounters } from './counters.ts';
import { PROGRAM, type Guard } from './guard.ts';
import { readVersion } from './installation.ts';
import { KubernetesStage } from './kubernetes-stage.ts';
import { UnexpectedOutcome, printPlain, silence } from './narration.ts';
import { ReviewsStage } from './reviews-stage.ts';
import { Shell } from './shell.ts';
import type { Pods } from './stage.ts';
import { playStory, printSummary, type Scene } from './story.ts';

interface Options {
  readonly keep: boolean;
  readonly kubernetes: boolean;
}

interface DemoParts extends Scene {
  readonly prometheus: Prometheus | null;
  readonly directory: string;
  /** Without an API server there is none. */
  readonly kubeconfig: string | null;
}

function readOptions(): Options {
  const { values } = parseArgs({
    options: { keep: { type: 'boolean' }, 'no-kubernetes': { type: 'boolean' } },
  });
  return { keep: values.keep === true, kubernetes: values['no-kubernetes'] !== true };
}

/** Resolves with the exit code. */
async function runDemo({ keep, kubernetes }: Options, interruption: Interruption): Promise<number> {
  const everything = await setUp(kubernetes, interruption.signal);
  let exitCode = 0;
  try {
    const { prometheus, stage, kubeconfig } = everything;
    await showCounters(stage.guard, prometheus, await playStory(everything));
    printSummary({ hasKubernetes: kubeconfig !== null });
    if (!keep)
      printPlain('\nTo try commands yourself, run scripts/demo.sh --keep. README.md shows how to install etcd-guard.');
  } catch (error) {
    if (interruption.signal.aborted) return 1;
    reportFailure(error, everything.stage.guard);
    exitCode = 1;
  }
  if (keep) {
    interruption.exitCode = exitCode;
    await keepRunning(everything, interruption.signal);
  } else {
    await takeDown(everything);
  }
  return exitCode;
}

async function setUp(kubernetes: boolean, signal: AbortSignal): Promise<DemoParts> {
  const { path: directory } = await createTemporaryDirectory('etcd-guard-demo');
  // Both say on stderr why there is none.
  const binaries = kubernetes ? await findKubernetesBinaries('--quick') : undefined;
  const prometheusBinary = await findPrometheusBinary();
  printPlain('Starting the servers ...');
  const [etcd, api] = await Promise.all([
    startEtcdCluster(binaries === undefined ? {} : await chooseAddresses()),
    binaries === undefined ? null : startKubeApiserver(),
  ]);
  const path = `${await writeCommands(directory, api)}:${process.env['PATH'] ?? ''}`;
  // ~/.kube/kuberc could make kubectl ask before each deletion.
  const env = { PATH: path, KUBERC: 'off', ...(api && { KUBECONFIG: api.kubeconfig }) };
  const shell = new Shell({ cwd: directory, env, signal });
  const parts = { etcd, shell, directory };
  const stage = await (api === null ? ReviewsStage.start(parts) : KubernetesStage.start({ ...parts, api }));
  const prometheus = prometheusBinary === undefined ? null : await startMonitoring(prometheusBinary, stage.guard);
  printPlain(await buildIntroduction(etcd, api));
  return { etcd, directory, kubeconfig: api?.kubeconfig ?? null, prometheus, stage };
}

/** Returns a loopback address for each member, as pods have. Returns none if there is only one, as on macOS. */
async function chooseAddresses(): Promise<EtcdClusterOptions> {
  const hosts = ['127.0.0.11', '127.0.0.12', '127.0.0.13'];
  try {
    for (const host of hosts) await findFreePort(host);
    return { hosts };
  } catch {
    return {};
  }
}

/** Creates a directory with all programs that the demo shows, so that the commands work as printed. */
async function writeCommands(directory: string, api: KubeApiserver | null): Promise<string> {
  const bin = join(directory, 'bin');
  const writeScript = (name: string, command: string): Promise<void> =>
    writeFile(join(bin, name), `#!/bin/sh\nexec ${command} "$@"\n`, { mode: 0o755 });
  await mkdir(bin);
  await writeScript('etcd-guard', `'${process.execPath}' '${PROGRAM}'`);
  if (api !== null) {
    const kubectl = requireBinary('kubectl', api.binaries);
    // kubectl keeps its discovery cache below HOME, and plugins take no kubectl flags.
    await writeScript('kubectl', `env HOME='${directory}' '${kubectl}'`);
    await writeScript('kubectl-etcd_guard', `'${process.execPath}' '${PROGRAM}'`);
  }
  // Refusals recommend this program, and it may be only in this process's PATH.
  await writeScript('etcdctl', `'${requireBinary('etcdctl')}'`);
  return bin;
}

function startMonitoring(binary: string, guard: Guard): Promise<Prometheus> {
  return startPrometheus({
    binary,
    scrapeConfigs: [{ job_name: 'etcd-guard', static_configs: [{ targets: guard.metricsAddresses }] }],
  });
}

async function buildIntroduction(etcd: EtcdCluster, api: KubeApiserver | null): Promise<string> {
  const [first] = etcd.members;
  const version = first && (await etcd.readStatus(first.name))?.version;
  const members = `Three members of etcd ${version ?? ''}`;
  const lines =
    api === null
      ? [
          `${members} and etcd-guard run on this machine, without Kubernetes.`,
          'At each ">", the demo sends the request that an API server would send. It stops a member if that is allowed.',
        ]
      : [
          `${members}, kube-apiserver ${await readVersion(api)} and two replicas of etcd-guard run on this machine.`,
          'Each member is a pod on its own node. The demo stands in for the kubelets, and recreates deleted pods.',
        ];
  return [...lines, 'Each line that begins with "#" is a comment by the demo.'].join('\n');
}

async function keepRunning(everything: DemoParts, stop: AbortSignal): Promise<void> {
  const { etcd, stage, prometheus, directory, kubeconfig } = everything;
  const settings = ['export PATH="$PWD/bin:$PATH"', ...(kubeconfig === null ? [] : [`KUBECONFIG=${kubeconfig}`])];
  printPlain('\nEverything keeps running. In another terminal, first run\n');
  printPlain(`  cd ${directory} && ${settings.join(' ')}\n`);
  printPlain(
    kubeconfig === null
      ? 'and try:\n'
      : 'and try these in any order. A deleted pod is back after ten seconds, and the leader may change:\n',
  );
  for (const { line, shows } of stage.listSuggestions(await findPods(etcd))) {
    printPlain(`  # ${shows}\n  ${line}`);
  }
  for (const address of stage.guard.metricsAddresses) {
    printPlain(`  # etcd-guard's counters; its status page is http://${address}/`);
    printPlain(`  curl -s http://${address}/metrics | grep ^etcdguard_`);
  }
  if (prometheus !== null) await suggestQuery(prometheus);
  printPlain(`\nTo stop the demo and remove its files, press Ctrl-C here, or run: kill ${process.pid}`);
  await stage.keepRunning(stop);
}

async function suggestQuery(prometheus: Prometheus): Promise<void> {
  const { url } = prometheus;
  const pages = (await prometheus.hasWebPages()) ? `; its web page is ${url}/` : '';
  printPlain(`  # the denials in Prometheus${pages}`);
  printPlain(`  curl -s ${url}/api/v1/query -d 'query=sum by (reason) (etcdguard_denials_total) > 0'`);
}

async function findPods(etcd: EtcdCluster): Promise<Pods> {
  const { name: leader } = await etcd.waitForLeader();
  const [first, second] = await etcd.listFollowers();
  return { leader, followers: [first?.name ?? leader, second?.name ?? leader] };
}

function reportFailure(error: unknown, { log }: Guard): void {
  process.stderr.write(
    `\n${describeError(error)}\n\nThe end of etcd-guard's log:\n${log}\n\n` +
      'To look around when it fails: scripts/demo.sh --keep\n',
  );
}

function describeError(error: unknown): string {
  if (error instanceof UnexpectedOutcome) return `Not as announced: ${error.message}`;
  return error instanceof Error ? (error.stack ?? error.message) : String(error);
}

async function takeDown({ stage, etcd, prometheus }: DemoParts): Promise<void> {
  await Promise.all([stage.stop(), etcd.stop(), prometheus?.stop()]);
}

/** Ends the demo on a signal, or when the reader of its output closes the pipe. */
class Interruption {
  /** The exit code after a signal. By default it is 128 plus the signal's number, as in shells. */
  exitCode: number | undefined;
  /** The exit code to end with. */
  readonly ended: Promise<number>;
  readonly #controller = new AbortController();

  constructor() {
    const { promise, resolve } = Promise.withResolvers<number>();
    this.ended = promise;
    const end = (name: NodeJS.Signals): void => {
      silence();
      this.#controller.abort();
      resolve(this.exitCode ?? 128 + constants.signals[name]);
    };
    for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(name, end);
    process.stdout.on('error', () => end('SIGPIPE'));
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }
}

const options = readOptions();
const interruption = new Interruption();
let code = 1;
try {
  code = await Promise.race([runDemo(options, interruption), interruption.ended]);
} catch (error) {
  // A wrong setting has been named by the script that found it.
  if (!(error instanceof InvalidSetting)) {
    process.stderr.write(`demo.sh: ${describeError(error)}\n`);
  }
}
// On an ordinary end there is nothing left to clear away.
await reapEverything();
process.exit(code);
