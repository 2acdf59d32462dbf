import { z } from 'zod';
import { LASTING_LEADER, type EtcdCluster } from '../etcd/etcd-cluster.ts';
import { until } from '../processes/until.ts';
import { StatefulEtcd, type StatefulEtcdOptions } from '../workloads/stateful-etcd.ts';
import { InstalledGuard, type Images } from './installed-guard.ts';

const DEPLOYMENT = '/apis/apps/v1/namespaces/etcd-guard/deployments/etcd-guard';
const CLAIMS = '/api/v1/namespaces/default/persistentvolumeclaims';
const podSchema = z.looseObject({ containers: z.tuple([z.looseObject({ image: z.string() })]) });
const deploymentSchema = z.object({ template: z.object({ spec: podSchema }) });

/** What a dry run of deleting the leader's pod gets. */
export type Protection = 'denied' | 'reported' | 'none';

/** A cluster as a new user has it: the StatefulSet default/etcd runs, etcd-0 leads, and etcd-guard is not installed. */
export class UnprotectedCluster {
  readonly guard: InstalledGuard;
  readonly #etcd: StatefulEtcd;

  private constructor(guard: InstalledGuard, etcd: StatefulEtcd) {
    this.guard = guard;
    this.#etcd = etcd;
  }

  /** `firstHost` is the last byte of etcd-0's loopback address. */
  static async start(
    images: Images,
    firstHost: number,
    { etcd: settings, spec = buildPodSpec }: Pick<StatefulEtcdOptions, 'etcd' | 'spec'> = {},
  ): Promise<UnprotectedCluster> {
    const guard = await InstalledGuard.start(images);
    const options = {
      name: 'etcd',
      firstHost,
      guard: null,
      claims: true,
      etcd: { ...LASTING_LEADER, ...settings },
      spec,
    };
    const etcd = await StatefulEtcd.start(guard.api, options);
    await etcd.apply();
    for (const { name } of etcd.etcd.members) {
      await guard.api.admin.patch(`${CLAIMS}/data-${name}/status`, { status: { phase: 'Bound' } });
    }
    await etcd.etcd.moveLeader('etcd-0');
    return new UnprotectedCluster(guard, etcd);
  }

  get etcd(): EtcdCluster {
    return this.#etcd.etcd;
  }

  /** Waits until the old replicas are gone, and the leader has this protection. */
  async waitForProtection(expected: Protection): Promise<void> {
    const { api } = this.guard;
    const hasProtection = async () => {
      const replicas = await api.admin.list('/api/v1/namespaces/etcd-guard/pods');
      if (replicas.some(({ metadata }) => metadata.deletionTimestamp !== undefined)) return false;
      const { exitCode, stderr } = await api.kubectl('delete', 'pod', 'etcd-0', '--dry-run=server');
      const matches: Readonly<Record<Protection, boolean>> = {
        denied: exitCode !== 0 && stderr.includes('Reason: LeaderProtected'),
        reported: exitCode === 0 && stderr.includes('would deny this request (LeaderProtected)'),
        none: exitCode === 0 && stderr === '',
      };
      if (!matches[expected]) throw new Error(`the dry run ended with ${exitCode}: ${stderr}`);
      return true;
    };
    await until(`the leader's protection is "${expected}"`, hasProtection, { timeoutMs: 120_000, intervalMs: 1_000 });
  }

  /** Returns the pod template of etcd-guard's Deployment, with the image of its container. */
  async readPodSpec(): Promise<Readonly<Record<string, unknown>>> {
    const { spec } = deploymentSchema.parse((await this.guard.api.admin.get(DEPLOYMENT)).spec).template;
    return { ...spec, image: spec.containers[0].image };
  }

  async stop(): Promise<void> {
    await this.#etcd.stop();
    await this.guard.stop();
  }
}

function buildPodSpec(etcd: EtcdCluster): unknown {
  const { port } = etcd.member('etcd-0');
  const command = ['etcd', '--data-dir=/data/etcd', `--listen-client-urls=http://0.0.0.0:${port}`];
  const volumeMounts = [{ name: 'data', mountPath: '/data' }];
  return { containers: [{ name: 'etcd', image: 'etcd:test', command, volumeMounts }] };
}
