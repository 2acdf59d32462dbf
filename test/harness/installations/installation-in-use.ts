import { readFile } from 'node:fs/promises';
import { stringify } from 'yaml';
import { z } from 'zod';
import packageJson from '../../../package.json' with { type: 'json' };
import { fillIn, readBlock } from '../docs/blocks.ts';
import { LASTING_LEADER, type EtcdCluster } from '../etcd/etcd-cluster.ts';
import { until } from '../processes/until.ts';
import { findHelmBinary, type HelmMajor } from '../programs/helm.ts';
import { findLoginEtcd } from '../programs/login-etcd.ts';
import { StatefulEtcd } from '../workloads/stateful-etcd.ts';
import { adaptToHelm3, Checkout } from './checkout.ts';
import { InstalledGuard } from './installed-guard.ts';
import { GUARD_PATH } from './settings.ts';

export const REGISTRY = 'registry.example.com';
/** The tag of the image to upgrade to. */
export const NEW_TAG = 'next';
const PASSWORD = 'secret';

export interface StartingPoint {
  readonly installer: 'Helm' | 'kustomize';
  readonly mode: 'enforce' | 'audit';
  readonly helm: HelmMajor;
}

/**
 * The default installation with a private registry, and a checkout in which to paste the manual's commands.
 * Auto-protect has created the EtcdGuard default/etcd, with TLS and a password.
 */
export class InstallationInUse {
  readonly cluster: InstalledGuard;
  readonly #start: StartingPoint;
  readonly #checkout: Checkout;
  readonly #cleanups: (() => Promise<unknown>)[] = [];

  private constructor(cluster: InstalledGuard, start: StartingPoint, checkout: Checkout) {
    this.cluster = cluster;
    this.#start = start;
    this.#checkout = checkout;
  }

  static async start(program: string, start: StartingPoint): Promise<InstallationInUse> {
    const cluster = await InstalledGuard.start({ [packageJson.version]: program, [NEW_TAG]: program });
    const checkout = await Checkout.create(cluster.api, { program, helm: await findHelmBinary(start.helm) });
    const installation = new InstallationInUse(cluster, start, checkout);
    installation.#cleanups.push(
      () => cluster.stop(),
      () => checkout.remove(),
    );
    try {
      await cluster.api.apply(buildMonitoringCrd('PodMonitor'), buildMonitoringCrd('PrometheusRule'));
      await installation.#startEtcd();
      await (start.installer === 'Helm' ? installation.#installChart() : installation.#installKustomization());
      await installation.waitUntilHealthy();
      return installation;
    } catch (error) {
      await installation.stop();
      throw error;
    }
  }

  /** Fills in the manual's placeholders, runs the commands and returns their stdout. Rejects if one fails. */
  paste(commands: string): Promise<string> {
    const { helm, mode } = this.#start;
    const placeholders: Readonly<Record<string, string>> = {
      CHART: 'deploy/chart',
      DIRECTORY: mode === 'audit' ? 'audit' : 'local',
      NAME: 'etcd',
      NAMESPACE: 'default',
      NS: 'default',
      PASSWORD,
      REGISTRY,
    };
    const filledIn = fillIn(commands, placeholders);
    return this.#checkout.paste(`tag=${NEW_TAG}\n${helm === 3 ? adaptToHelm3(filledIn) : filledIn}`);
  }

  /** Waits until etcd-guard has rolled out, and reaches all members with the EtcdGuard's current spec. */
  async waitUntilHealthy(): Promise<void> {
    await this.cluster.waitForRollout();
    const isHealthy = async () => {
      const { metadata, status } = await this.cluster.api.admin.get(GUARD_PATH);
      const { generation } = z.object({ generation: z.number() }).parse(metadata);
      return status?.['health'] === '3/3' && status['observedGeneration'] === generation;
    };
    await until('the EtcdGuard reports three healthy members', isHealthy, { timeoutMs: 180_000, intervalMs: 500 });
  }

  async stop(): Promise<void> {
    for (const cleanup of this.#cleanups.splice(0)) await cleanup();
  }

  async #installChart(): Promise<void> {
    const install = readBlock('docs/install/installation.md:install');
    const values = `imagePullSecrets[0].name=registry,autoProtect.secrets=true,mode=${this.#start.mode}`;
    await this.paste(`${install.trim()} --set '${values}'`);
  }

  async #installKustomization(): Promise<void> {
    const kustomization = {
      resources: ['../deploy/webhook'],
      components: ['../deploy/components/private-registry', '../deploy/webhook/components/auto-protect-secrets'],
    };
    await this.#checkout.write('local/kustomization.yaml', stringify(kustomization));
    const startTrial = readBlock('docs/install/audit-mode.md:kustomize-audit', { DIRECTORY: 'local' });
    await this.paste(this.#start.mode === 'audit' ? startTrial : readBlock('docs/install/kustomize.md:apply'));
  }

  async #startEtcd(): Promise<void> {
    const { api } = this.cluster;
    const auth = { username: 'root', password: PASSWORD };
    // At the default cost, a login on a busy machine takes longer than auto-protect's connection test.
    const etcd = { ...LASTING_LEADER, tls: true, auth, args: ['--bcrypt-cost=4'], binaries: await findLoginEtcd() };
    const options = { name: 'etcd', firstHost: 221, guard: null, claims: true, etcd, spec: buildPodSpec };
    const stateful = await StatefulEtcd.start(api, options);
    this.#cleanups.unshift(() => stateful.stop());
    const secrets = {
      root: { password: PASSWORD },
      tls: { 'ca.crt': await readFile(stateful.etcd.certificates?.caFile ?? '', 'utf8') },
    };
    for (const [name, stringData] of Object.entries(secrets)) {
      await api.admin.create('/api/v1/namespaces/default/secrets', { metadata: { name }, stringData });
    }
    await stateful.apply();
  }
}

function buildPodSpec(etcd: EtcdCluster): unknown {
  const container = {
    name: 'etcd',
    image: 'etcd:test',
    command: [
      'etcd',
      '--data-dir=/data/etcd',
      `--listen-client-urls=https://0.0.0.0:${etcd.member('etcd-0').port}`,
      '--cert-file=/tls/tls.crt',
      '--key-file=/tls/tls.key',
    ],
    env: [{ name: 'ETCD_ROOT_PASSWORD', valueFrom: { secretKeyRef: { name: 'root', key: 'password' } } }],
    volumeMounts: [
      { name: 'data', mountPath: '/data' },
      { name: 'tls', mountPath: '/tls' },
    ],
  };
  return { containers: [container], volumes: [{ name: 'tls', secret: { secretName: 'tls' } }] };
}

/** Returns a CRD that accepts any object of this kind of the Prometheus operator. */
function buildMonitoringCrd(kind: string): unknown {
  const [plural, group] = [`${kind.toLowerCase()}s`, 'monitoring.coreos.com'];
  const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } };
  const versions = [{ name: 'v1', served: true, storage: true, schema }];
  return {
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: { name: `${plural}.${group}` },
    spec: { group, scope: 'Namespaced', names: { kind, plural }, versions },
  };
}
