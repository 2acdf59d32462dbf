import { setTimeout as sleep } from 'node:timers/promises';
import { z } from 'zod';
import type { NodeLoss } from '../../harness/kubernetes/lost-node.ts';
import { starveProcess } from '../../harness/processes/starved-process.ts';
import { until } from '../../harness/processes/until.ts';
import type { Member } from '../data/member.ts';
import { POD_PATH } from '../data/objects.ts';
import type { DataChaosCluster } from '../data/data-chaos-cluster.ts';
import { getNode, isReady, WAIT } from './cluster.ts';

const DEPLOYMENT = '/apis/apps/v1/namespaces/etcd-guard/deployments/etcd-guard';
const DRAIN_RETRY_MS = 5_000;

const containerSchema = z.object({
  resources: z.object({ requests: z.object({ cpu: z.string().regex(/^\d+m$/) }) }),
});
const deploymentSchema = z.object({
  template: z.object({ spec: z.object({ containers: z.tuple([containerSchema]) }) }),
});

/** Ends a fault. May be called twice. */
export type End = () => Promise<void>;

/**
 * Causes the faults of one episode, and remembers how to end them. Faults of etcd-guard do nothing in runs without it.
 */
export class Scene {
  readonly chaosCluster: DataChaosCluster;
  /** What was done, for the history. */
  readonly details: string[] = [];
  /** The last message of each unfinished drain, by node. */
  readonly drains = new Map<string, string>();
  readonly #ends: End[] = [];

  constructor(chaosCluster: DataChaosCluster) {
    this.chaosCluster = chaosCluster;
  }

  /** Ends all faults that still last. */
  async end(): Promise<void> {
    this.chaosCluster.nodes.wishes.clear();
    for (const end of this.#ends.toReversed()) await end();
  }

  /** The node of this member goes dark: it resets connections, or with `isSilent` drops packets. */
  async loseNode({ name }: Member, isSilent: boolean, loss: NodeLoss): Promise<End> {
    const { heartbeats, nodes, members, history } = this.chaosCluster;
    if (heartbeats === null) throw new Error('no controller watches the nodes');
    const node = getNode(this.chaosCluster, name);
    const lost = members.filter((member) => getNode(this.chaosCluster, member.name) === node);
    nodes.lost.add(node);
    for (const member of lost) {
      if (isSilent) member.freeze();
      else await member.stop(0);
    }
    const marked = await heartbeats.loseNode(node, loss);
    const names = lost.map((member) => member.name).join(' and ');
    return this.#begin(`${node} with ${names} is ${isSilent ? 'silent' : 'off'} ${loss}`, async () => {
      await marked.recover();
      for (const refusal of new Set(marked.refusals)) history.addNote(`storage system: ${refusal}`);
      for (const member of lost) await member.recover();
      nodes.lost.delete(node);
    });
  }

  async crash(member: Member): Promise<End> {
    member.hold = 'crash';
    await member.stop(0);
    return this.#takeDown(member, `${member.name} crashes`);
  }

  /** Its pod is then Ready while its container runs, even if etcd waits for a quorum and answers nobody. */
  async restartWithoutProbe(member: Member): Promise<End> {
    member.hasProbe = false;
    const end = this.#begin(`${member.name} restarts without a probe`, async () => void (member.hasProbe = true));
    await member.stop(0);
    await until(`${member.name} is Ready`, () => member.running && isReady(this.chaosCluster, member.name), WAIT);
    return end;
  }

  async stallDisk(member: Member): Promise<End> {
    await member.stallDisk();
    return this.#takeDown(member, `the disk of ${member.name} stalls`);
  }

  async killReplicas(count: number): Promise<End> {
    const startSuccessors = await this.chaosCluster.installation.kill(count);
    return this.#begin(`${count} of the guard's replicas die`, startSuccessors);
  }

  /** Limits each replica to the chart's CPU request. */
  async starveGuard(): Promise<End> {
    const { admin, installation } = this.chaosCluster;
    const starvations = await Promise.all(
      installation.processes.map(async ({ pid }) => {
        const { template } = deploymentSchema.parse((await admin.get(DEPLOYMENT)).spec);
        const { cpu } = template.spec.containers[0].resources.requests;
        return starveProcess(pid, Number.parseInt(cpu, 10));
      }),
    );
    return this.#begin('the guard is starved', async () => {
      for (const starvation of starvations) await starvation.end();
    });
  }

  async hangGuard(): Promise<End> {
    const { processes } = this.chaosCluster.installation;
    for (const process of processes) process.pause();
    return this.#begin('the guard hangs', async () => {
      for (const process of processes) process.resume();
    });
  }

  async slowDownApi(delayMs: number): Promise<End> {
    const { proxy } = this.chaosCluster;
    proxy.slowDown(delayMs);
    return this.#begin(`the guard's API calls take ${delayMs} ms`, async () => proxy.heal());
  }

  /** Puts non-etcd pods on a member's node. They can be deleted without a kubelet. */
  async crowd({ name }: Member, count: number): Promise<void> {
    const spec = {
      nodeName: getNode(this.chaosCluster, name),
      terminationGracePeriodSeconds: 0,
      containers: [{ name: 'web', image: 'web:test' }],
    };
    for (let index = 0; index < count; index += 1) {
      await this.chaosCluster.admin.create(POD_PATH, { metadata: { generateName: 'web-' }, spec });
    }
  }

  /** Begins `kubectl drain` of a member's node. One that fails is run again, as upgrade tools do. */
  drain({ name }: Member): void {
    const { api, admin } = this.chaosCluster;
    const node = getNode(this.chaosCluster, name);
    this.drains.set(node, 'nothing yet');
    const draining = (async () => {
      while (this.drains.has(node)) {
        const { exitCode, stderr } = await api.kubectl('drain', node, '--force', '--timeout=30s');
        if (exitCode === 0) this.drains.delete(node);
        if (!this.drains.has(node)) return;
        this.drains.set(node, stderr.slice(-600));
        await sleep(DRAIN_RETRY_MS);
      }
    })();
    this.#begin(`${node} with ${name} is drained`, async () => {
      this.drains.delete(node);
      await draining;
      await admin.patch(`/api/v1/nodes/${node}`, { spec: { unschedulable: null } });
    });
  }

  /** Waits until the pod is not Ready, because a PodDisruptionBudget sees only readiness. */
  async #takeDown(member: Member, detail: string): Promise<End> {
    const end = this.#begin(detail, () => member.recover());
    await until(`${member.name} is not Ready`, () => !isReady(this.chaosCluster, member.name), WAIT);
    return end;
  }

  #begin(detail: string, undo: End): End {
    const { history } = this.chaosCluster;
    this.details.push(detail);
    history.addNote(detail);
    let ending: Promise<void> | undefined;
    const end = (): Promise<void> => (ending ??= undo().then(() => history.addNote(`over: ${detail}`)));
    this.#ends.push(end);
    return end;
  }
}
