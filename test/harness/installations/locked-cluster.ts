import { fileURLToPath } from 'node:url';
import { startGuard, type GuardProcess } from '../guard/guard-process.ts';
import { GUARD_USER, install, readShippedWebhooks } from './guarded-cluster.ts';
import { waitForCrds } from '../kubernetes/crds.ts';
import { startKubeApiserver, type KubeApiserver } from '../kubernetes/kube-apiserver.ts';
import { until } from '../processes/until.ts';

/** The component, below deploy/webhook. */
export const COMPONENT = 'components/exclusive-locks/';
const CRD = new URL(`../../../deploy/webhook/${COMPONENT}crd.yaml`, import.meta.url);

/** The webhook's name, which the API server puts before its refusals. */
export const LOCK_WEBHOOK = 'locks.etcd-guard.io';
export const LOCK_CONFIGURATION =
  '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/etcd-guard-locks';

/**
 * A real API server with the component exclusive-locks, its rights and its webhook configuration, and the built
 * program.
 */
export class LockedCluster {
  readonly api: KubeApiserver;
  guard: GuardProcess;
  readonly #program: string;

  private constructor(api: KubeApiserver, guard: GuardProcess, program: string) {
    this.api = api;
    this.guard = guard;
    this.#program = program;
  }

  static async start(program: string): Promise<LockedCluster> {
    const api = await startKubeApiserver();
    try {
      await install(api, [`${COMPONENT}rbac.yaml`, '25-roles.yaml']);
      await installLocks(api);
      const guard = await serve(api, program, '--exclusive-locks');
      await api.apply(await lockConfiguration(getPort(guard), [guard.ca]));
      return new LockedCluster(api, guard, program);
    } catch (error) {
      await api.stop();
      throw error;
    }
  }

  /**
   * Waits until the locks of a labelled namespace are enforced. The API server picks up configurations, labels and
   * locks with a delay, but in order: once a new lock is enforced, so are all earlier ones.
   */
  async waitUntilLocksEnforced(namespace: string): Promise<void> {
    const { admin } = this.api;
    const name = `probe-${crypto.randomUUID()}`;
    const labels = { probe: name };
    const locks = `/apis/etcd-guard.io/v1alpha1/namespaces/${namespace}/exclusivelocks`;
    await admin.create(locks, {
      apiVersion: 'etcd-guard.io/v1alpha1',
      kind: 'ExclusiveLock',
      metadata: { name },
      spec: { operations: ['CREATE'], selector: { matchLabels: labels } },
    });
    const probe = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name, labels } };
    await until(`changes in ${namespace} are held against locks`, () =>
      admin.create(`/api/v1/namespaces/${namespace}/configmaps?dryRun=All`, probe).then(
        () => false,
        (error: unknown) => String(error).includes('denied by ExclusiveLock'),
      ),
    );
    await admin.delete(`${locks}/${name}`);
  }

  /** Removes the component except for its CRD, as Helm does, and registers etcd-guard's main webhooks. */
  async removeComponent(): Promise<void> {
    const { api } = this;
    // Stop with SIGTERM, so that the replica releases the Lease.
    await this.guard.process.stop();
    await this.guard.stop();
    const files = ['rbac.yaml', 'webhook.yaml'].map((name) => fileURLToPath(new URL(name, CRD)));
    await kubectl(api, 'delete', '--ignore-not-found', `--filename=${files.join(',')}`);
    this.guard = await serve(api, this.#program);
    await api.apply(await readShippedWebhooks('60-webhook.yaml', getPort(this.guard), this.guard.ca));
  }

  async stop(): Promise<void> {
    await this.guard.stop();
    await this.api.stop();
  }
}

async function serve(api: KubeApiserver, program: string, ...args: readonly string[]) {
  const kubeconfig = await api.writeKubeconfig({ user: GUARD_USER });
  return startGuard({ program, guards: null, args: [`--kubeconfig=${kubeconfig}`, ...args] });
}

function getPort({ https }: GuardProcess): number {
  return Number(https.split(':').at(-1));
}

/** Installs the ExclusiveLock CRD, and waits until it is served. */
export async function installLocks(api: KubeApiserver): Promise<void> {
  await kubectl(api, 'apply', '--validate=false', `--filename=${fileURLToPath(CRD)}`);
  await waitForCrds(api);
}

/** The shipped webhook configuration of locks, for a guard on this port of loopback. */
export function lockConfiguration(port: number, authorities: readonly string[]) {
  return readShippedWebhooks(`${COMPONENT}webhook.yaml`, port, authorities.join('\n'));
}

async function kubectl(api: KubeApiserver, ...args: readonly string[]): Promise<void> {
  const { exitCode, stderr } = await api.kubectl(...args);
  if (exitCode !== 0) throw new Error(`kubectl ${args.join(' ')}: ${stderr}`);
}
