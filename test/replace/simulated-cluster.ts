// A StatefulSet with its controller, kubelets and etcd, without a webhook: as in audit mode, nothing stops a wrong step.
import type { V1PodTemplateSpec, V1StatefulSetSpec } from '@kubernetes/client-node';
import { parseMemberId, type MemberId } from '../../src/decision/member-id.ts';
import type { Pod as PodObject } from '../../src/repair/objects.ts';
import type { DeletionPolicy } from './deletion-policy.ts';
import { buildSpec, getPeerUrl, getState, type Provisioner, type Shape } from './objects.ts';

export const CLUSTER_ID = 'c1';
export const POD = 'kv-1';

export interface Member {
  readonly id: MemberId;
  /** The pod with its peer URL. */
  readonly pod: string;
  hasStarted: boolean;
  learner?: boolean;
}

/** A PersistentVolume or an emptyDir. */
export interface Disk {
  /** The member that has written to it. */
  member: MemberId | null;
  /** Set if it differs from the others'. */
  clusterId?: string;
  raftIndex?: bigint;
}

export interface Volume extends Disk {
  readonly name: string;
  readonly claimName: string;
  reclaimPolicy: string;
  /** Null if somebody has made the volume available again. */
  claimUid: string | null;
  isOnLostNode?: boolean;
  isTerminating?: boolean;
}

export interface Claim {
  readonly name: string;
  readonly uid: string;
  /** Null until it is bound. */
  volume: Volume | null;
  isTerminating: boolean;
  labels?: Record<string, string>;
  annotations?: Record<string, string>;
}

export interface Pod {
  readonly name: string;
  readonly uid: string;
  readonly template: V1PodTemplateSpec;
  readonly emptyDir: Disk;
  revision: string;
  /** The PVCs that it has mounted. Null until it is scheduled. */
  claims: readonly Claim[] | null;
  isTerminating: boolean;
  isOnLostNode: boolean;
  /** The ticks for which its etcd has not run. */
  downTicks: number;
}

/** Bitnami's script needs this long to notice that its member was removed, and to add it again on the old volume. */
const READD_TICKS = 4;

export class SimulatedCluster {
  spec: V1StatefulSetSpec;
  annotations: Record<string, string> = {};
  ownerReferences: object[] = [];
  generation = 1;
  resourceVersion = 1;
  observed: { generation: number; spec: V1StatefulSetSpec };
  pods: Pod[] = [];
  /** Pods of the namespace that the EtcdGuard does not select. */
  readonly unselectedPods: PodObject[] = [];
  claims: Claim[] = [];
  volumes: Volume[] = [];
  members: Member[] = [];
  clusterId = CLUSTER_ID;
  leader: MemberId | null = null;
  raftIndex = 100n;
  /** The pods whose etcd does not run, whatever their data. */
  readonly failed = new Set<string>();
  /** The pods that fail their readiness probe, although their etcd works. */
  readonly unready = new Set<string>();
  /** The pods to which kubectl can't forward a port. */
  readonly unforwarded = new Set<string>();
  /** The pods whose etcd counts a healthy peer as disconnected, and so rejects changes of the member list. */
  readonly misjudging = new Set<string>();
  /** From 3.5.30 on, etcd adds a member while another is down, if a quorum remains. */
  addsWhileMemberIsDown = false;
  /** If false, Bitnami's script never adds a member on a volume that has data. */
  scriptErasesData = true;
  hasCorruptAlarm = false;
  hasSpareNode = true;
  /** Null as in audit mode, or without deletion protection. */
  policy: DeletionPolicy | null = null;
  nowMs = 0;
  readonly violations: string[] = [];
  readonly provisioner: Provisioner;
  readonly peerScheme: string;
  readonly #isBitnami: boolean;
  readonly #revisions: string[] = [];
  #serial = 0;

  constructor(shape: Shape = {}) {
    this.spec = buildSpec(shape);
    this.peerScheme = JSON.stringify(this.spec).includes(getPeerUrl('kv-0', 'https')) ? 'https' : 'http';
    this.provisioner = shape.provisioner ?? 'directories by UID';
    this.observed = { generation: 1, spec: structuredClone(this.spec) };
    this.#isBitnami = shape.start?.endsWith('Bitnami') === true;
    for (const name of this.podNames) this.#createPod(name);
    for (const pod of this.pods) {
      this.#schedule(pod);
      this.#join(pod, this.addMember(pod.name));
    }
    this.#elect();
  }

  get podNames(): readonly string[] {
    return Array.from({ length: this.spec.replicas ?? 0 }, (_, ordinal) => `kv-${ordinal}`);
  }

  get updateRevision(): string {
    const text = JSON.stringify(this.observed.spec.template);
    if (!this.#revisions.includes(text)) this.#revisions.push(text);
    return `kv-r${this.#revisions.indexOf(text)}`;
  }

  findPod(name = POD): Pod | undefined {
    return this.pods.find((pod) => pod.name === name);
  }

  getPod(name = POD): Pod {
    const pod = this.findPod(name);
    if (pod === undefined) throw new Error(`there is no pod ${name}`);
    return pod;
  }

  findMember(pod = POD): Member | undefined {
    return this.members.find((member) => member.pod === pod);
  }

  getDisk(pod: Pod): Disk {
    return pod.claims?.find(({ name }) => name.startsWith('data-'))?.volume ?? pod.emptyDir;
  }

  /** True if the pod's etcd runs, as a member or as a cluster of its own. */
  isRunning(pod: Pod): boolean {
    const { member, clusterId } = this.getDisk(pod);
    return this.#canRun(pod) && (clusterId !== undefined || this.members.some(({ id }) => id === member));
  }

  #canRun({ name, claims, isOnLostNode }: Pod): boolean {
    return claims !== null && !isOnLostNode && !this.failed.has(name);
  }

  isUp({ id, pod: name }: Member): boolean {
    const pod = this.findPod(name);
    return pod !== undefined && this.isRunning(pod) && this.getDisk(pod).member === id;
  }

  get hasQuorum(): boolean {
    const voters = this.members.filter(({ learner }) => !learner);
    return voters.filter((member) => this.isUp(member)).length > voters.length / 2;
  }

  editSpec(edit: (spec: V1StatefulSetSpec) => void): void {
    this.spec = structuredClone(this.spec);
    edit(this.spec);
    this.generation += 1;
    this.resourceVersion += 1;
  }

  addMember(pod: string): Member {
    const member = { id: parseMemberId(`a${++this.#serial}`), pod, hasStarted: false };
    this.members.push(member);
    return member;
  }

  removeMember(pod = POD): void {
    this.members = this.members.filter((member) => member.pod !== pod);
  }

  loseNode(name = POD): void {
    const pod = this.getPod(name);
    pod.isOnLostNode = true;
    for (const { name: claim, volume } of pod.claims ?? []) if (volume) volume.isOnLostNode = claim.startsWith('data-');
    this.#elect();
  }

  fail(name: string): void {
    this.failed.add(name);
    this.#elect();
  }

  /** Each controller takes one step. They run in such an order that no step follows from another within one tick. */
  tick(): void {
    for (const pod of this.pods) this.#runContainer(pod);
    for (const pod of this.pods) this.#schedule(pod);
    for (const claim of this.claims) claim.volume ??= this.#bind(claim);
    this.#syncStatefulSet();
    for (const claim of this.claims.filter(({ isTerminating }) => isTerminating)) this.#finishDeletion(claim);
    this.pods = this.pods.filter(({ isTerminating, isOnLostNode }) => !isTerminating || isOnLostNode);
    this.#elect();
    this.policy?.tick();
  }

  settle(): void {
    for (let ticks = 0; ticks < 5; ticks++) this.tick();
  }

  #elect(): void {
    const up = this.members.filter((member) => this.isUp(member));
    if (!this.hasQuorum) this.leader = null;
    else if (!up.some(({ id }) => id === this.leader)) this.leader = up[0]?.id ?? null;
  }

  #syncStatefulSet(): void {
    for (const name of this.podNames) {
      const pod = this.findPod(name);
      if (pod === undefined) this.#createPod(name);
      // The controller also creates the missing PVCs of a Pending pod.
      else if (pod.claims === null) this.#createMissingClaims(name);
    }
    if (this.observed.spec.updateStrategy?.type === 'RollingUpdate') this.#rollOut();
    if (this.observed.generation === this.generation) return;
    this.observed = { generation: this.generation, spec: this.spec };
    this.resourceVersion += 1;
  }

  /** As under `Parallel`, only a pod with a higher ordinal can hold the rollout up. */
  #rollOut(): void {
    const { updateRevision } = this;
    const pod = this.podNames
      .map((name) => this.findPod(name))
      .findLast(
        (one) => one === undefined || one.revision !== updateRevision || !this.isRunning(one) || one.isTerminating,
      );
    if (pod !== undefined && pod.revision !== updateRevision) pod.isTerminating = true;
  }

  #listClaimNames(pod: string): readonly string[] {
    return (this.spec.volumeClaimTemplates ?? []).map(({ metadata }) => `${metadata?.name}-${pod}`);
  }

  #createMissingClaims(pod: string): void {
    for (const claim of this.#listClaimNames(pod)) {
      if (this.claims.some((other) => other.name === claim)) continue;
      const identity = { name: claim, uid: `claim-${++this.#serial}` };
      this.claims.push({ ...identity, volume: this.#bind(identity), isTerminating: false });
    }
  }

  #createPod(name: string): void {
    this.#createMissingClaims(name);
    this.pods.push({
      name,
      uid: `pod-${++this.#serial}`,
      template: this.observed.spec.template,
      emptyDir: { member: null },
      revision: this.updateRevision,
      claims: null,
      isTerminating: false,
      isOnLostNode: false,
      downTicks: 0,
    });
  }

  #bind({ name: claimName, uid: claimUid }: Pick<Claim, 'name' | 'uid'>): Volume | null {
    const old = this.volumes.findLast((volume) => volume.claimName === claimName);
    if (old && (this.provisioner === 'local disks' || this.provisioner === 'volumes by hand')) {
      if (old.claimUid === null) return Object.assign(old, { claimUid });
      if (old.reclaimPolicy === 'Retain') return null;
      // The provisioner erases the disk, and gives its next volume the same name.
      return Object.assign(old, { claimUid, member: null });
    }
    const volume = {
      name: claimUid.replace('claim', 'pv'),
      claimName,
      claimUid,
      reclaimPolicy: this.provisioner === 'volumes by hand' ? 'Retain' : 'Delete',
      member: old && this.provisioner === 'directories by name' ? old.member : null,
    };
    this.volumes.push(volume);
    return volume;
  }

  #schedule(pod: Pod): void {
    const names = this.#listClaimNames(pod.name);
    const claims = this.claims.filter(
      ({ name, isTerminating, volume }) => names.includes(name) && !isTerminating && volume && !volume.isOnLostNode,
    );
    if (claims.length === names.length && this.hasSpareNode && !pod.isTerminating) pod.claims ??= claims;
  }

  #finishDeletion(claim: Claim): void {
    if (this.pods.some(({ claims }) => claims?.includes(claim))) return;
    this.claims = this.claims.filter((other) => other !== claim);
    if (claim.volume?.reclaimPolicy === 'Delete' || claim.volume?.isTerminating)
      this.volumes = this.volumes.filter((volume) => volume !== claim.volume);
  }

  #runContainer(pod: Pod): void {
    pod.downTicks = this.isRunning(pod) ? 0 : pod.downTicks + 1;
    if (pod.downTicks === 0 || pod.isTerminating || !this.#canRun(pod) || !this.hasQuorum) return;
    if (this.getDisk(pod).member === null) this.#startEmpty(pod);
    else if (this.#isBitnami && this.scriptErasesData) this.#addAgain(pod);
  }

  #addAgain(pod: Pod): void {
    if (pod.downTicks >= READD_TICKS && this.findMember(pod.name) === undefined)
      this.#join(pod, this.addMember(pod.name));
  }

  #startEmpty(pod: Pod): void {
    const member = this.findMember(pod.name);
    // etcd exits with "already bootstrapped", or with "tocommit out of range".
    if (member?.hasStarted) return;
    const state = getState(pod.template) ?? (this.#isBitnami ? 'existing' : 'new');
    if (state === 'new') this.getDisk(pod).member = parseMemberId('dead');
    else if (member !== undefined || this.#isBitnami) this.#join(pod, member ?? this.addMember(pod.name));
  }

  #join(pod: Pod, member: Member): void {
    this.getDisk(pod).member = member.id;
    member.hasStarted = true;
  }

  listMembers() {
    return this.members.map(({ id, pod, hasStarted, learner = false }) => ({
      id,
      name: hasStarted ? pod : '',
      learner,
      peerUrls: [getPeerUrl(pod, this.peerScheme)],
      clientAddresses: [],
      hosts: [`${pod}.kv`],
    }));
  }
}
