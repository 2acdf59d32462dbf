import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { stringify } from 'yaml';
import { z } from 'zod';
import { formatBreakGlassArguments, SHELL_EXPIRY } from '../../src/decision/rules/break-glass.ts';
import { bindClaim, getClaimName, CLAIMS } from '../../test/harness/kubernetes/claims.ts';
import type { EtcdCluster } from '../../test/harness/etcd/etcd-cluster.ts';
import { claim, etcdPod, createMemberRunner } from '../../test/harness/workloads/etcd-pods.ts';
import type { KubeApiserver } from '../../test/harness/kubernetes/kube-apiserver.ts';
import { KubeError, type KubeObject } from '../../test/harness/kubernetes/kube-client.ts';
import { startKubelet, type Kubelet } from '../../test/harness/kubernetes/kubelet.ts';
import { until } from '../../test/harness/processes/until.ts';
import { buildPatchCommand, showDeletionProtection } from './deletion-protection.ts';
import { Guard } from './guard.ts';
import { install, registerWebhooks } from './installation.ts';
import { printChapter, check, printRemark } from './narration.ts';
import type { Command, CommandOutcome, Shell } from './shell.ts';
import type { Attempt, Pods, Presence, Stage, Suggestion } from './stage.ts';

const PODS = '/api/v1/namespaces/default/pods';
const GUARDS = '/apis/etcd-guard.io/v1alpha1/namespaces/default/etcdguards';
const GUARD_FILE = 'etcd-guard.yaml';
/** How long a deleted pod stays away once the story is over. */
const AWAY_MS = 10_000;

interface Parts {
  readonly api: KubeApiserver;
  readonly etcd: EtcdCluster;
  readonly shell: Shell;
  /** Where the manifests go; also where the shell runs. */
  readonly directory: string;
}

/**
 * An API server with every member a pod on a node of its own, and in front of it two replicas of
 * the guard, which know nothing but what the API server tells them.
 */
export class KubernetesStage implements Stage {
  readonly guard: Guard;
  readonly #parts: Parts;
  readonly #kubelets: readonly Kubelet[];
  /** Which of the two pods were in the ledger. */
  #reserved: readonly string[] = [];
  /** The replicas that answered for the two pods. */
  #answeredBy: ReadonlySet<string> = new Set();

  private constructor(parts: Parts, guard: Guard, kubelets: readonly Kubelet[]) {
    this.#parts = parts;
    this.guard = guard;
    this.#kubelets = kubelets;
  }

  static async start(parts: Parts): Promise<KubernetesStage> {
    const { api, etcd, directory } = parts;
    const guard = await Guard.start({ directory, args: await install(api), replicas: 2, namespace: 'etcd-guard' });
    const run = createMemberRunner(etcd);
    const kubelets = await Promise.all(
      etcd.members.map(({ name }) => startKubelet({ api, nodeName: getNode(name), run })),
    );
    const manifests = etcd.members.map((member) =>
      etcdPod(member, { nodeName: getNode(member.name), claimName: getClaimName(member.name) }),
    );
    for (const [index, { name }] of etcd.members.entries()) {
      await bindClaim(api, await api.admin.create(CLAIMS, claim(getClaimName(name))));
      await writeFile(join(directory, `${name}.yaml`), stringify(manifests[index]));
    }
    await writeFile(join(directory, GUARD_FILE), guardManifest(etcd));
    await api.apply(...manifests);
    await registerWebhooks(api, guard);
    const stage = new KubernetesStage(parts, guard, kubelets);
    for (const { name } of etcd.members) await stage.#waitUntilReady(name);
    return stage;
  }

  async protect(): Promise<void> {
    const { etcd } = this.#parts;
    printChapter('One label and one object protect an etcd cluster');
    printRemark("Auto-protect adds both for a StatefulSet or an operator's pods. The demo's pods have no controller.");
    await this.#runOrFail('kubectl', 'label', 'namespace', 'default', 'etcd-guard.io/protect=enabled');
    await this.#runOrFail('cat', GUARD_FILE);
    await this.#runOrFail('kubectl', 'apply', '-f', GUARD_FILE);
    const { name } = await etcd.waitForLeader();
    // The API server takes a moment to see the label.
    await until('the webhook is called', async () => !(await this.dryRun(name)).allowed);
  }

  async showCluster(leader: string): Promise<void> {
    const shown = this.#fullHealth;
    await this.#waitForHealthyStatus(leader);
    const { text } = await this.#runOrFail('kubectl', 'get', 'etcdguards');
    const row = new RegExp(String.raw`^etcd +${leader} +${shown} `, 'm');
    check(row.test(text), `${leader} leads, and ${shown} members are healthy`);
    const { text: table } = await this.#runOrFail('kubectl', 'etcd-guard', 'status');
    const same = new RegExp(String.raw`^default/etcd +${leader} +${shown} `, 'm');
    check(same.test(table), `${leader} leads, and ${shown} members are healthy`);
  }

  async deletePod(pod: string): Promise<Attempt> {
    return this.#attempt(pod, () => this.#parts.shell.show(...buildDeleteCommand(pod)));
  }

  async deleteBoth([one, other]: readonly [string, string]): Promise<readonly [Attempt, Attempt]> {
    const sinceMs = Date.now();
    const { api } = this.#parts;
    const pods = await Promise.all([one, other].map((pod) => api.admin.get(`${PODS}/${pod}`)));
    const [reserved, outcomes] = await this.#watchReservationsDuring(() =>
      this.#parts.shell.showBoth(buildDeleteCommand(one), buildDeleteCommand(other)),
    );
    const inLedger = pods.filter(({ metadata: { uid = '' } }) => reserved.has(uid));
    this.#reserved = inLedger.map(({ metadata }) => metadata.name);
    this.#answeredBy = new Set([await this.#switchReplica(one, sinceMs), await this.#switchReplica(other, sinceMs)]);
    return [toAttempt(outcomes[0]), toAttempt(outcomes[1])];
  }

  async showReservation(pod: string): Promise<void> {
    const pods = this.#reserved.join(', ');
    check(pods === pod, `${pod} was reserved, and no other; but reserved were: ${pods || 'none'}`);
    if (this.#answeredBy.size > 1) printRemark('Each request went to a different replica of etcd-guard.');
    printRemark(`The replicas agree, because ${pod} was reserved in the EtcdGuard's status before it was deleted.`);
  }

  async showEvents(reasons: readonly string[]): Promise<void> {
    printChapter('The pods have Events about these decisions');
    // A replica writes them after it has answered.
    await until(`Events of ${reasons.join(', ')}`, async () => {
      const events = await this.#parts.api.admin.list('/api/v1/namespaces/default/events');
      const found = new Set(events.map((event) => eventSchema.parse(event).reason));
      return reasons.every((reason) => found.has(reason));
    });
    const selector = '--field-selector=involvedObject.kind=Pod';
    await this.#runOrFail('kubectl', 'get', 'events', selector, `-o=custom-columns=${COLUMNS}`);
  }

  async showDeletionProtection(): Promise<void> {
    const { etcd } = this.#parts;
    await showDeletionProtection(this.#parts);
    const pods = etcd.members.map(({ name }) => name);
    await this.#runQuietly('kubectl', 'create', ...pods.flatMap((pod) => ['-f', `${pod}.yaml`]));
    await this.#runQuietly(...buildPatchCommand({ suspend: false }));
    for (const pod of pods) await this.#waitUntilReady(pod);
    await etcd.waitHealthy();
    await this.#waitForHealthyStatus((await etcd.waitForLeader()).name);
    printRemark('The demo has started etcd again on the same PVCs, and has set suspend back to false.');
  }

  async drain(pod: string): Promise<Attempt> {
    // Pods that no controller has made are only drained with --force.
    return this.#attempt(pod, () =>
      this.#parts.shell.show('kubectl', 'drain', getNode(pod), '--force', '--timeout=60s'),
    );
  }

  async dryRun(pod: string): Promise<Attempt> {
    try {
      await this.#parts.api.admin.delete(`${PODS}/${pod}`, { dryRun: ['All'] });
      return { allowed: true, text: '' };
    } catch (error) {
      if (!(error instanceof KubeError)) throw error;
      return { allowed: false, text: error.message };
    }
  }

  async getPresence(pod: string): Promise<Presence> {
    try {
      const { metadata } = await this.#parts.api.admin.get(`${PODS}/${pod}`);
      return metadata.deletionTimestamp === undefined ? 'there' : 'going';
    } catch (error) {
      if (error instanceof KubeError && error.code === 404) return 'gone';
      throw error;
    }
  }

  async bringBack(pod: string): Promise<void> {
    const { api, etcd } = this.#parts;
    const { name: leader } = await etcd.waitForLeader();
    const { spec } = await api.admin.get(`/api/v1/nodes/${getNode(pod)}`);
    if (spec?.['unschedulable'] === true) await this.#runQuietly('kubectl', 'uncordon', getNode(pod));
    await this.#runQuietly('kubectl', 'create', '-f', `${pod}.yaml`);
    await this.#waitUntilReady(pod);
    await this.#waitForHealthyStatus(leader);
  }

  listSuggestions({ leader, followers: [first, second] }: Pods): readonly Suggestion[] {
    const both = `kubectl delete pod ${first} & kubectl delete pod ${second} & wait`;
    const node = getNode(leader);
    const glass = `kubectl annotate pod ${second} ${formatBreakGlassArguments(SHELL_EXPIRY, 'to try it')}`;
    return [
      { line: 'kubectl get etcdguards,pods', shows: 'the leader and the pods' },
      {
        line: 'kubectl etcd-guard status --watch',
        shows: 'which pods can be deleted, every second until Ctrl-C',
      },
      {
        line: `kubectl etcd-guard check ${leader} --eviction`,
        shows: 'whether a drain would be allowed, in a dry run',
      },
      { line: `kubectl delete pod ${leader}`, shows: 'denied: it leads' },
      { line: both, shows: 'one is deleted, the other deletion is denied' },
      {
        line: `kubectl drain ${node} --force; kubectl uncordon ${node}`,
        shows: 'leadership is transferred first',
      },
      {
        line: `${glass}; kubectl delete pod ${second}`,
        shows: 'deleted without a check',
      },
      { line: 'kubectl describe etcdguard etcd', shows: 'its status and its Events' },
    ];
  }

  /** Recreates deleted pods after ten seconds, in place of the StatefulSet controller. */
  async keepRunning(signal: AbortSignal): Promise<void> {
    const { api, etcd, shell } = this.#parts;
    const goneAt = new Map<string, number>();
    while (!signal.aborted) {
      const there = new Set((await api.admin.list(PODS)).map(({ metadata }) => metadata.name));
      for (const { name } of etcd.members) {
        if (there.has(name)) goneAt.delete(name);
        else if (!goneAt.has(name)) goneAt.set(name, performance.now());
        if (performance.now() - (goneAt.get(name) ?? Infinity) > AWAY_MS) {
          await shell.runQuietly('kubectl', 'create', '-f', `${name}.yaml`);
        }
      }
      await delay(500, undefined, { signal }).catch(() => undefined);
    }
  }

  async stop(): Promise<void> {
    await this.guard.stop();
    await Promise.all(this.#kubelets.map((kubelet) => kubelet.stop()));
    await this.#parts.api.stop();
  }

  /** The uids of pods that stood in the guard's ledger at any time meanwhile. */
  async #watchReservationsDuring<T>(what: () => Promise<T>): Promise<readonly [ReadonlySet<string>, T]> {
    const reserved = new Set<string>();
    const { promise: watching, resolve } = Promise.withResolvers<void>();
    const onGuardChanged = ({ status }: KubeObject): void => {
      const { disruptedPods } = ledgerSchema.parse(status ?? {});
      for (const uid of Object.keys(disruptedPods)) reserved.add(uid);
    };
    const ended = new AbortController();
    const handlers = {
      synced: (): void => resolve(),
      changed: onGuardChanged,
      deleted: onGuardChanged,
    };
    // If the watch ends early, the check below fails for the missing entries.
    const watch = this.#parts.api.admin.watch(GUARDS, handlers, ended.signal).catch(() => undefined);
    await Promise.race([watching, watch]);
    const result = await what();
    ended.abort();
    await watch;
    return [reserved, result];
  }

  async #attempt(pod: string, trying: () => Promise<CommandOutcome>): Promise<Attempt> {
    const sinceMs = Date.now();
    const outcome = await trying();
    await this.#switchReplica(pod, sinceMs);
    return toAttempt(outcome);
  }

  /** Returns the replica that answered for the pod, and sends the next request to the other one. */
  async #switchReplica(pod: string, sinceMs: number): Promise<string> {
    const replica = await this.guard.findAnsweringReplica(pod, sinceMs);
    this.guard.askAnother(replica);
    return replica;
  }

  /** The column HEALTHY while all members are healthy. */
  get #fullHealth(): string {
    const { length } = this.#parts.etcd.members;
    return `${length}/${length}`;
  }

  /** The replica that keeps the status writes it a moment after something has changed. */
  async #waitForHealthyStatus(leader: string): Promise<void> {
    const health = this.#fullHealth;
    await until(`the EtcdGuard's status says ${leader} and ${health}`, async () => {
      const { status } = await this.#parts.api.admin.get(`${GUARDS}/etcd`);
      return status?.['leader'] === leader && status['health'] === health;
    });
  }

  async #runOrFail(...line: Command): Promise<CommandOutcome> {
    const outcome = await this.#parts.shell.show(...line);
    const { exitCode } = outcome;
    check(exitCode === 0, `${line.join(' ')} ended with exit code ${exitCode}`);
    return outcome;
  }

  /** Runs a command that only prepares the next step, and does not show it. */
  async #runQuietly(...line: Command): Promise<void> {
    const { exitCode, text } = await this.#parts.shell.runQuietly(...line);
    check(exitCode === 0, `${line.join(' ')} ended with exit code ${exitCode}: ${text}`);
  }

  async #waitUntilReady(pod: string): Promise<void> {
    await until(`${pod} is ready`, async () => {
      const { status } = await this.#parts.api.admin.get(`${PODS}/${pod}`);
      return isReady(status);
    });
  }
}

function toAttempt({ exitCode, text }: CommandOutcome): Attempt {
  return { allowed: exitCode === 0, text };
}

function buildDeleteCommand(pod: string): Command {
  return ['kubectl', 'delete', 'pod', pod];
}

function getNode(pod: string): string {
  return pod.replace(/^etcd/, 'node');
}

/** The manifest has no ports: each pod declares its own. */
function guardManifest({ members }: EtcdCluster): string {
  const hosts = new Set(members.map(({ host }) => host));
  // If loopback has only one address, pods can't be told apart by their IPs.
  const shared = hosts.size < members.length;
  const addresses = Object.fromEntries(members.map(({ name, address }) => [name, address]));
  return stringify({
    apiVersion: 'etcd-guard.io/v1alpha1',
    kind: 'EtcdGuard',
    metadata: { name: 'etcd', namespace: 'default' },
    spec: {
      selector: { matchLabels: { app: 'etcd' } },
      ...(shared && { members: { addresses } }),
    },
  });
}

const eventSchema = z.looseObject({ reason: z.string() });
const COLUMNS = 'POD:.involvedObject.name,TYPE:.type,REASON:.reason,COUNT:.count';

const ledgerSchema = z.looseObject({
  disruptedPods: z.record(z.string(), z.unknown()).default({}),
});

const conditionsSchema = z.object({
  conditions: z.array(z.object({ type: z.string(), status: z.string() })).default([]),
});

function isReady(status: unknown): boolean {
  const { conditions } = conditionsSchema.parse(status);
  return conditions.some((one) => one.type === 'Ready' && one.status === 'True');
}
