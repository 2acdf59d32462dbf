import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { KubernetesObject } from '../../kubernetes/api/api.ts';
import { hasStatusReason, Kubectl, type KubectlOptions } from '../../repair/io/kubectl.ts';
import { ProcessError } from '../../repair/io/process.ts';
import type { Claim, Pod, Service, StatefulSet } from '../../repair/objects.ts';
import { getField, toStringMap } from '../../text/json.ts';
import { parseAuditWarning } from '../../webhook/admission/audit-mode.ts';
import { parseDryRunNotice } from '../../webhook/admission/response.ts';
import type { PatchOperation } from '../plan/edits.ts';
import { FIELD_MANAGER } from '../plan/managed-fields.ts';
import type { Kubernetes, Permission } from '../run/ports.ts';

/** kubectl prints only the message of a denial, whose last line names the reason. */
const DENIAL = /admission webhook "[\w.-]*etcd-guard\.io" denied the request: (?<cause>.*)[^]*^Reason: (?<reason>\w+)/m;
const POLICY_DENIAL = /ValidatingAdmissionPolicy 'deletion-protection[\w-]*\.etcd-guard\.io' .* denied request/;

const DEFAULT_CLASS_ANNOTATION = 'storageclass.kubernetes.io/is-default-class';

/** The requests that only a replacement sends. */
export class ReplaceKubectl extends Kubectl implements Kubernetes {
  constructor(options: Omit<KubectlOptions, 'fieldManager'>) {
    super({ ...options, fieldManager: FIELD_MANAGER });
  }

  findStatefulSet(): Promise<StatefulSet | null> {
    return this.get('statefulset', this.statefulSet, '--ignore-not-found', '--show-managed-fields');
  }

  async listGuards(): Promise<readonly KubernetesObject[]> {
    try {
      return (await this.get<{ items: KubernetesObject[] }>('etcdguards.etcd-guard.io')).items;
    } catch (error) {
      if (error instanceof ProcessError && error.message.includes("doesn't have a resource type")) return [];
      throw error;
    }
  }

  async listPods(labelSelector: string): Promise<readonly Pod[]> {
    return (await this.get<{ items: Pod[] }>('pods', '-l', labelSelector)).items;
  }

  readObject(plural: string, name: string): Promise<KubernetesObject | null> {
    return this.get(plural, name, '--ignore-not-found');
  }

  async readConfigMap(name: string): ReturnType<Kubernetes['readConfigMap']> {
    const configMap = await this.readObject('configmaps', name);
    return configMap && toStringMap(getField(configMap, 'data'));
  }

  readService(name: string): Promise<Service | null> {
    return this.get('service', name, '--ignore-not-found');
  }

  /** Of several default classes, Kubernetes uses the newest. */
  async listStorageClasses(): ReturnType<Kubernetes['listStorageClasses']> {
    const args = ['storageclasses.storage.k8s.io', '--sort-by=.metadata.creationTimestamp'];
    const { items } = await this.get<{ items: KubernetesObject[] }>(...args);
    const newest = items.findLast(({ metadata }) => metadata.annotations?.[DEFAULT_CLASS_ANNOTATION] === 'true');
    return { names: items.map(({ metadata }) => metadata.name), defaultName: newest?.metadata.name ?? null };
  }

  async isAllowed(permission: Permission): Promise<boolean> {
    try {
      await this.run(['auth', 'can-i', '--quiet', ...permission]);
      return true;
    } catch (error) {
      // For "no", kubectl exits with 1 and reports no error.
      if (error instanceof ProcessError && error.exitCode === 1 && !/error|unable/i.test(error.stderr)) return false;
      throw error;
    }
  }

  isDenial(error: unknown): boolean {
    const isByAdmission = error instanceof ProcessError && /denied (the )?request/.test(error.message);
    return isByAdmission || hasStatusReason(error, 'Forbidden', 'Invalid');
  }

  isPolicyDenial(error: unknown): boolean {
    return error instanceof ProcessError && POLICY_DENIAL.test(error.message);
  }

  async findWebhookProblem(pod: string): Promise<string | null> {
    let stderr = '';
    const args = ['pod', pod, '--dry-run=server', '--wait=false'];
    try {
      await this.delete(args, undefined, (chunk) => (stderr += chunk));
    } catch (error) {
      if (!(error instanceof ProcessError)) throw error;
      const { cause = error.message, reason } = DENIAL.exec(error.stderr)?.groups ?? {};
      return reason === undefined || reason === 'Unverifiable' ? cause.replace(/\.$/, '') : null;
    }
    const warnings = stderr.split('\n').map((line) => line.replace(/^Warning: /, ''));
    const wasReviewed = warnings.some((warning) => parseDryRunNotice(warning) ?? parseAuditWarning(warning));
    return wasReviewed ? null : `the API server allows deleting ${pod} without its review`;
  }

  /** The patch goes through a file, because a container's variables and arguments may include passwords. */
  async patchStatefulSet(patch: readonly PatchOperation[]): Promise<void> {
    const folder = await mkdtemp(join(tmpdir(), 'etcd-guard-replace-'));
    const file = join(folder, 'patch.json');
    try {
      await writeFile(file, JSON.stringify(patch));
      const flags = ['--type=json', `--field-manager=${FIELD_MANAGER}`, `--patch-file=${file}`];
      await this.run(['patch', 'statefulset', this.statefulSet, ...flags]);
    } finally {
      await rm(folder, { recursive: true, force: true });
    }
  }

  async retainVolume(name: string, mode?: 'dry-run'): Promise<void> {
    const patch = { spec: { persistentVolumeReclaimPolicy: 'Retain' } };
    await this.patch('persistentvolume', name, patch, ...(mode === 'dry-run' ? ['--dry-run=server'] : []));
  }

  async labelPod({ metadata: { name = '', uid } = {} }: Pod, label: string, value: string): Promise<void> {
    await this.patch('pod', name, { metadata: { uid, labels: { [label]: value } } });
  }

  deletePod({ metadata: { name, uid = '' } = {} }: Pod, gracePeriodSeconds: number): Promise<void> {
    return this.deleteByUid(`pods/${name}`, uid, { gracePeriodSeconds });
  }

  deleteClaim({ metadata: { name = '', uid = '' } = {} }: Claim, mode?: 'dry-run'): Promise<void> {
    if (mode === 'dry-run') return this.delete(['pvc', name, '--dry-run=server', '--ignore-not-found', '--wait=false']);
    return this.deleteByUid(`persistentvolumeclaims/${name}`, uid);
  }
}
