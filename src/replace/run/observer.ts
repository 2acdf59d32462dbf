/* Reads Kubernetes and asks etcd. Nothing here changes either. */
import { buildClusterView } from '../../decision/cluster-view.ts';
import { withoutMetrics } from '../../decision/etcd-access.ts';
import { getEtcdAccess } from '../../kubernetes/guards/etcd-access.ts';
import { formatSelector } from '../../kubernetes/guards/label-selector.ts';
import { getActiveEntries, toReservations } from '../../kubernetes/guards/resource-ledger.ts';
import { findSelectingGuards } from '../../kubernetes/guards/selecting-guards.ts';
import { parseVolumeRecords } from '../../kubernetes/guards/volume-records.ts';
import { getPodFacts } from '../../kubernetes/members/live-pod.ts';
import { isJobPod } from '../../kubernetes/members/pod-facts.ts';
import { parsePod } from '../../objects/pod.ts';
import { listConfigMapNames, type ConfigSources } from '../../pods/etcd-config/settings.ts';
import { isLost, type Claim, type PersistentVolume, type Pod, type StatefulSet } from '../../repair/objects.ts';
import { getErrorMessage } from '../../text/error.ts';
import { checkOwnership } from '../plan/checks.ts';
import { findPod, isReady, type Objects, type Observation, type VolumeState } from '../plan/observation.ts';
import { buildPod, readLivePod } from '../plan/pod.ts';
import { parseRecord } from '../plan/record.ts';
import { refuse } from '../plan/refusals.ts';
import type { Ports } from './ports.ts';

export class Observer {
  readonly #ports: Ports;
  readonly #podName: string;
  #latest: Objects | null = null;

  constructor(ports: Ports, podName: string) {
    this.#ports = ports;
    this.#podName = podName;
  }

  /** Asks the members in the pods of the previous read, and then reads the objects again. */
  async observe(): Promise<Observation> {
    const { etcd } = this.#ports;
    const earlier = this.#latest ?? (await this.readObjects());
    const reachable = earlier.pods.filter((pod) => earlier.lostNode === null || pod !== findPod(earlier));
    const answers = await etcd.ask(earlier.guard, reachable.map(readLivePod));
    const proof = await etcd.prove([...answers].flatMap(([pod, { kind }]) => (kind === 'status' ? pod : [])));
    const objects = await this.readObjects();
    const { namespace, name, spec, ledger } = objects.guard;
    const pods = objects.pods.map(readLivePod);
    const nowMs = this.#ports.now();
    // The pods' facts have no `dataAtRisk`, so a voter whose PVC is Terminating counts as healthy.
    const cluster = {
      guard: { namespace, name, policy: spec.policy, access: { kind: 'client' } as const },
      pods: pods.map((pod) => getPodFacts(pod, spec)),
      reservations: toReservations(getActiveEntries(ledger, pods, nowMs), '', nowMs),
    };
    return { ...objects, answers, proof, view: buildClusterView(cluster, answers, proof) };
  }

  async readObjects(): Promise<Objects> {
    const { kubernetes } = this.#ports;
    const podName = this.#podName;
    const statefulSet = (await kubernetes.findStatefulSet()) ?? refuse({ kind: 'no-stateful-set' });
    checkOwnership(statefulSet);
    const nextPod = buildPod(statefulSet, podName);
    const [{ guard, volumeRecords }, configMaps] = await Promise.all([
      this.#readGuard(nextPod),
      this.#readConfigMaps(nextPod),
    ]);
    const selected = await kubernetes.listPods(formatSelector(guard.spec.selector));
    const pods = selected.filter((pod) => !isJobPod(readLivePod(pod)));
    const [claims, lostNode] = await Promise.all([
      kubernetes.listClaims(),
      this.#findLostNode(findPod({ pods, podName })),
    ]);
    const volumes = await this.#readVolumes([
      ...listBoundVolumes(nextPod, claims),
      ...listRecordedVolumes(statefulSet),
    ]);
    return (this.#latest = { podName, statefulSet, guard, volumeRecords, pods, claims, configMaps, volumes, lostNode });
  }

  async #readGuard(nextPod: Pod) {
    const guards = findSelectingGuards(await this.#ports.kubernetes.listGuards(), readLivePod(nextPod));
    const [{ object, guard, problem } = refuse({ kind: 'no-guard' }), second] = guards;
    if (second !== undefined) refuse({ kind: 'bad-guard', detail: `more than one EtcdGuard selects ${this.#podName}` });
    if (guard === null) refuse({ kind: 'bad-guard', detail: problem });
    if (withoutMetrics(getEtcdAccess(object, guard)).kind === 'none') refuse({ kind: 'data-only' });
    return { guard, volumeRecords: parseVolumeRecords(object) };
  }

  async #readConfigMaps(nextPod: Pod): Promise<ConfigSources> {
    const entries = listConfigMapNames(parsePod(nextPod)).map(
      async (name) => [name, (await this.#ports.kubernetes.readConfigMap(name)) ?? {}] as const,
    );
    return new Map(await Promise.all(entries));
  }

  /** The permission to read Nodes is optional, so a Node that can't be read does not count as lost. */
  async #findLostNode(pod: Pod | undefined): Promise<string | null> {
    const name = pod?.spec?.nodeName;
    if (name === undefined || (isReady(pod) && pod?.metadata?.deletionTimestamp === undefined)) return null;
    const node = await this.#ports.kubernetes.readNode(name).catch(() => undefined);
    return node !== undefined && isLost(node) ? name : null;
  }

  async #readVolumes(names: readonly string[]): Promise<ReadonlyMap<string, VolumeState>> {
    const entries = [...new Set(names)].map(async (name) => [name, await this.#readVolume(name)] as const);
    return new Map(await Promise.all(entries));
  }

  async #readVolume(name: string): Promise<VolumeState> {
    const { kubernetes } = this.#ports;
    let object: PersistentVolume | null = null;
    try {
      object = await kubernetes.readPersistentVolume(name);
      if (object === null) return { kind: 'gone', object };
      const reclaimPolicy = object.spec?.persistentVolumeReclaimPolicy ?? 'Retain';
      if (reclaimPolicy === 'Retain') return { kind: 'retained', object };
      await kubernetes.retainVolume(name, 'dry-run');
      return { kind: 'retainable', reclaimPolicy, object };
    } catch (error) {
      if (!kubernetes.isDenial(error)) throw error;
      return { kind: 'not-retainable', detail: getErrorMessage(error), object };
    }
  }
}

function listBoundVolumes({ spec }: Pod, claims: readonly Claim[]): readonly string[] {
  const own = claims.filter(({ metadata }) =>
    spec?.volumes?.some(({ persistentVolumeClaim }) => persistentVolumeClaim?.claimName === metadata?.name),
  );
  return own.flatMap((claim) => (claim.status?.phase === 'Lost' ? [] : claim.spec?.volumeName || []));
}

/** The names become arguments of kubectl, and anybody who can edit the StatefulSet can write the record. */
function listRecordedVolumes({ metadata }: StatefulSet): readonly string[] {
  const { claims = [] } = parseRecord(metadata?.annotations) ?? {};
  return claims.flatMap(({ volume = '' }) => (/^[a-z\d][a-z\d.-]*$/.test(volume) ? volume : []));
}
