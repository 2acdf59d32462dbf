import { execa } from 'execa';
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import { ControlPlane } from '../harness/workloads/control-plane.ts';

const WRITE_EVERY_MS = 150;
const CONFIG_MAPS = '/api/v1/namespaces/default/configmaps';

/** Writes to the API server until it is stopped. Every acknowledged write must be there afterwards. */
class Writer {
  readonly acknowledged: string[] = [];
  readonly #plane: ControlPlane;
  readonly #stopped = new AbortController();
  readonly #writing: Promise<void>;

  constructor(plane: ControlPlane) {
    this.#plane = plane;
    this.#writing = this.#write();
  }

  async findLostWrites(): Promise<readonly string[]> {
    this.#stopped.abort();
    await this.#writing;
    const there = await this.#plane.cluster.api.admin.list(CONFIG_MAPS);
    const names = new Set(there.map(({ metadata }) => metadata.name));
    return this.acknowledged.filter((name) => !names.has(name));
  }

  async #write(): Promise<void> {
    const { signal } = this.#stopped;
    for (let n = 0; !signal.aborted; n += 1) {
      const metadata = { name: `written-${n}` };
      const object = { apiVersion: 'v1', kind: 'ConfigMap', metadata };
      await this.#plane.cluster.api.admin.create(CONFIG_MAPS, object).then(
        () => this.acknowledged.push(metadata.name),
        // The write was not acknowledged, so it doesn't matter whether it was applied.
        () => undefined,
      );
      await delay(WRITE_EVERY_MS, undefined, { signal }).catch(() => undefined);
    }
  }
}

describe(
  'a control plane whose API server stores its data in the protected etcd',
  {
    timeout: 300_000,
  },
  () => {
    let plane: ControlPlane;

    beforeAll(async () => {
      plane = await ControlPlane.start(inject('program'), 161);
    }, 180_000);
    afterAll(() => plane?.stop());

    /** Drains and reboots a node, like a reboot daemon that knows nothing about etcd or the other nodes. */
    async function maintain(node: string): Promise<void> {
      const { exitCode, stderr } = await plane.drain(node);
      expect({ node, exitCode, stderr }).toMatchObject({ exitCode: 0 });
      expect((await plane.etcd.waitForLeader()).name).not.toBe(node);
      await plane.reboot(node);
    }

    test('loses neither its quorum nor a write when all nodes are drained and rebooted at once', async () => {
      const writer = new Writer(plane);
      await Promise.all(plane.etcd.members.map(({ name }) => maintain(name)));
      expect(plane.fewest).toBe(2);
      expect(await writer.findLostWrites()).toEqual([]);
      expect(writer.acknowledged.length).toBeGreaterThan(20);
      await plane.waitUntilWhole();
    });

    test('gets a drain order from check, with the leader last', async () => {
      // Without the nodes' certificates, check takes the leader from the status.
      const leader = await plane.waitForRecordedLeader();
      const nodes = plane.etcd.members.map(({ name }) => `node/${name}`);
      const { exitCode, stdout } = await execa(
        process.execPath,
        [inject('program'), 'check', ...nodes, '--kubeconfig', plane.cluster.api.kubeconfig],
        { reject: false },
      );
      expect(exitCode).toBe(0);
      expect(stdout).toMatch(new RegExp(`^Order: cp-\\d, then cp-\\d, then ${leader}, each once`, 'm'));
    });

    test('is recognised by init, whose output the API server accepts', async () => {
      const { api } = plane.cluster;
      const { stdout, stderr } = plane.proposal;
      expect(stderr).toContain('control plane: etcd of kubeadm on cp-1, cp-2, cp-3\n');
      const applied = await api.kubectlWith(stdout, 'apply', '--dry-run=server', '-f', '-');
      expect(applied).toMatchObject({ exitCode: 0 });
      expect(applied.stdout.match(/^\S+(?= \w+ \(server dry run\)$)/gm)).toEqual([
        'namespace/etcd-control-plane',
        'deployment.apps/etcd-stand-in',
        'etcdguard.etcd-guard.io/etcd',
        'poddisruptionbudget.policy/etcd-stand-in',
        'namespace/etcd-guard',
        'deployment.apps/etcd-guard',
      ]);
    });

    test('refuses a drain while another member is down, even if that node was not drained', async () => {
      const leader = await plane.etcd.waitForLeader();
      const [down, other] = plane.etcd.members.filter(({ id }) => id !== leader.id);
      if (down === undefined || other === undefined) throw new Error('three members are needed');
      await plane.etcd.killMember(down.name);
      const refusal = await plane.tryEvictionFrom(other.name);
      expect(refusal).toContain(`Node ${other.name} can't be drained yet: `);
      expect(refusal).toContain('would keep 1 healthy voter and needs 2');
      await plane.etcd.restartMember(down.name);
      await maintain(other.name);
    });
  },
);
