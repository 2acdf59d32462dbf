import type { V1Container, V1StatefulSetSpec } from '@kubernetes/client-node';
import { expect, test } from 'vitest';
import { AUTO_MADE_LABELS, DISCOVERED_ANNOTATION } from '../../src/kubernetes/guards/auto-made.ts';
import { REPLACE_ANNOTATION } from '../../src/objects/replace-annotation.ts';
import { PHASE_ANNOTATION } from '../../src/objects/restore-annotation.ts';
import { refuse, type Refusal } from '../../src/replace/plan/refusals.ts';
import { buildGuard } from './api-objects.ts';
import { protect, protectWithoutAnswers } from './deletion-policy.ts';
import { DenialError, runCommand, type RunOptions } from './fake-ports.ts';
import { getPeerUrl, setVariable, usePeerTls, type Shape } from './objects.ts';
import { snapshot } from './outcome.ts';
import { CLUSTER_ID, POD, SimulatedCluster } from './simulated-cluster.ts';

interface Case extends Shape, RunOptions {
  readonly prepare?: (cluster: SimulatedCluster) => void;
  /** Returns the status of the EtcdGuard. */
  readonly getStatus?: (cluster: SimulatedCluster) => object;
  readonly says: RegExp;
}

const buildRecord = (pod: string): string =>
  JSON.stringify({ pod, clusterId: CLUSTER_ID, memberId: null, peerUrls: [], podUid: null, claims: [] });

/** The member is down, and the EtcdGuard has this record of its PVC. */
function recordVolume(cluster: SimulatedCluster, record: object) {
  cluster.fail(POD);
  const uid = cluster.getPod().claims?.[0]?.uid ?? '';
  const volumes = {
    [uid]: { pod: POD, claim: `data-${POD}`, member: 'b1', clusterId: CLUSTER_ID, raftIndex: '1', ...record },
  };
  return { volumes };
}

/** The template has changed, and the webhook holds the rollout up. */
function outdatePods(cluster: SimulatedCluster): void {
  for (const pod of cluster.pods) pod.revision = 'kv-older';
}

function useVolume(volume: object) {
  return (spec: V1StatefulSetSpec): void => {
    spec.volumeClaimTemplates = spec.volumeClaimTemplates?.filter(({ metadata }) => metadata?.name !== 'data') ?? [];
    spec.template.spec?.volumes?.push({ name: 'data', ...volume });
  };
}

function useScript(script: string) {
  return (_spec: V1StatefulSetSpec, container: V1Container): void => void (container.command = ['sh', '-c', script]);
}

function useConfigFile(spec: V1StatefulSetSpec, container: V1Container): void {
  container.args = ['--config-file=/etc/etcd/etcd.yaml'];
  container.volumeMounts?.push({ name: 'config', mountPath: '/etc/etcd' });
  spec.template.spec?.volumes?.push({ name: 'config', configMap: { name: 'config' } });
}

function addInitContainer({ template }: V1StatefulSetSpec): void {
  const command = ['etcdutl', 'snapshot', 'restore', '/seed.db'];
  Object.assign(template.spec ?? {}, { initContainers: [{ name: 'seed', command }] });
}

function buildDataOnlyGuard() {
  const guard = buildGuard();
  const annotations = { [DISCOVERED_ANNOTATION]: '{"dataOnly":true}' };
  return { ...guard, metadata: { ...guard.metadata, labels: AUTO_MADE_LABELS, annotations } };
}

const BACKUP_POD = {
  metadata: { name: 'backup-1' },
  spec: { containers: [], volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data-kv-1' } }] },
};

const deny = () => Promise.reject(new DenialError('persistentvolumes is forbidden'));
const silence = { kind: 'silent', cause: { kind: 'ConnectionRefused' } } as const;

/** The type makes sure that each refusal has a case. One can only come at the end of a run, and is in run.test.ts. */
const CASES: Readonly<Record<Exclude<Refusal['kind'], 'rollout-needs-health'>, readonly Case[]>> = {
  'no-stateful-set': [{ kubernetes: { findStatefulSet: async () => null }, says: /has no StatefulSet kv,/ }],
  operator: [
    {
      prepare: (cluster) => void cluster.ownerReferences.push({ kind: 'Etcd', name: 'main' }),
      says: /belongs to Etcd main/,
    },
  ],
  'no-guard': [{ kubernetes: { listGuards: async () => [] }, says: /no EtcdGuard selects kv-1[^]*etcd-guard init kv/ }],
  'data-only': [
    {
      kubernetes: { listGuards: async () => [buildDataOnlyGuard()] },
      says: /lacks the credentials[^]*\n {2}etcd-guard init kv -n shop\n/,
    },
  ],
  'bad-guard': [
    { kubernetes: { listGuards: async () => [buildGuard('a'), buildGuard('b')] }, says: /more than one EtcdGuard/ },
    {
      kubernetes: {
        listGuards: async () => [buildGuard('kv', { spec: { ...buildGuard().spec, members: { port: 0 } } })],
      },
      says: /EtcdGuard shop\/kv is not valid/,
    },
  ],
  'restore-unfinished': [
    {
      prepare: ({ annotations }) => void (annotations[PHASE_ANNOTATION] = 'swap 1 kv-0'),
      says: /a restore of .* is unfinished/,
    },
  ],
  'other-replacement': [
    {
      prepare: ({ annotations }) => void (annotations[REPLACE_ANNOTATION] = buildRecord('kv-2')),
      says: /etcd-guard replace kv-2 -n shop/,
    },
  ],
  'unreadable-record': ['{', buildRecord('--kubeconfig=x')].map((text) => ({
    prepare: ({ annotations }) => void (annotations[REPLACE_ANNOTATION] = text),
    says: /annotation .* is not understood/,
  })),
  'not-confirmed': [{ confirm: async () => false, says: /the answer was not yes/ }],
  permissions: [
    {
      prepare: (cluster) => cluster.loseNode(),
      kubernetes: { readNode: deny },
      says: /get nodes, to see whether lost-node/,
    },
    {
      kubernetes: { isAllowed: async ([verb]) => verb !== 'delete' },
      says: /: delete pods, delete persistentvolumeclaims\./,
    },
  ],
  credentials: [
    {
      etcd: { ask: async () => refuse({ kind: 'credentials', detail: 'Secret shop/root does not exist' }) },
      says: /Secret shop\/root/,
    },
  ],
  login: [
    {
      etcd: { findRootProblem: async () => ({ kind: 'RoleMissing', method: null, user: 'ann' }) },
      says: /'ann' lacks the root role[^]*--password-file/,
    },
    {
      etcd: {
        ask: async (_guard, pods) =>
          new Map(
            pods.map(({ name }) => [
              name,
              { kind: 'error', cause: { kind: 'UserMissing', method: 'Status', user: null } },
            ]),
          ),
      },
      says: /wants a user[^]*--password-file/,
    },
  ],
  webhook: [
    { kubernetes: { findWebhookProblem: async () => 'failed calling webhook' }, says: /failed calling webhook/ },
  ],
  'no-quorum': [
    {
      prepare: (cluster) => [POD, 'kv-2'].forEach((pod) => cluster.fail(pod)),
      says: /no quorum .*kv-2: connection refused/,
    },
  ],
  unreachable: [
    {
      etcd: { ask: async (_guard, pods) => new Map(pods.map(({ name }) => [name, silence])) },
      says: /although their pods are Ready/,
    },
  ],
  'no-port-forward': [
    { prepare: (cluster) => void cluster.unforwarded.add(POD), says: /not every Ready pod .*kv-1: error dialing/ },
    {
      prepare(cluster) {
        cluster.fail(POD);
        cluster.unforwarded.add('kv-2');
      },
      says: /not every Ready pod .*kv-2: error dialing/,
    },
  ],
  'others-unhealthy': [
    { prepare: (cluster) => cluster.fail('kv-2'), says: /kv-2: connection refused/ },
    {
      prepare: (cluster) => void (cluster.getPod('kv-2').isTerminating = true),
      says: /kv-2: .*(terminating|being deleted)/i,
    },
    {
      replicas: 5,
      prepare: (cluster) => [POD, 'kv-4'].forEach((pod) => cluster.loseNode(pod)),
      says: /wait until they are\. If .*#two-of-five-members-are-lost/,
    },
    { etcd: { prove: async () => new Map() }, says: /kv-0: serves no reads/ },
    {
      getStatus(cluster) {
        const entry = { pod: 'kv-2', time: new Date(cluster.nowMs).toISOString(), by: 'drain', reason: 'Spared' };
        return { disruptedPods: { [cluster.getPod('kv-2').uid]: entry } };
      },
      says: /kv-2: its deletion was allowed/,
    },
  ],
  learner: [{ prepare: (cluster) => void (cluster.addMember('kv-3').learner = true), says: /is a learner/ }],
  'too-few-voters': [{ replicas: 2, says: /etcd has 2 of the three voters/ }],
  'silent-leader': [
    {
      prepare(cluster) {
        cluster.leader = cluster.findMember()?.id ?? null;
        cluster.getPod().isOnLostNode = true;
      },
      says: /kv-1 is the leader, but does not answer/,
    },
  ],
  'corrupt-alarm': [{ prepare: (cluster) => void (cluster.hasCorruptAlarm = true), says: /CORRUPT alarm/ }],
  'last-copy': [
    {
      prepare: (cluster) => void (cluster.getDisk(cluster.getPod()).raftIndex = 900n),
      says: /had reached raft index 900/,
    },
    {
      prepare: (cluster) => void Object.assign(cluster.getDisk(cluster.getPod()), { clusterId: 'c2', raftIndex: 1n }),
      says: /is of cluster id c2[^]*#a-member-has-bootstrapped-its-own-cluster/,
    },
    { getStatus: (cluster) => recordVolume(cluster, { raftIndex: '900' }), says: /had reached raft index 900/ },
    { getStatus: (cluster) => recordVolume(cluster, { clusterId: 'c2' }), says: /is of cluster id c2/ },
  ],
  'not-recreated': [{ request: { pod: 'kv-3' }, says: /has no replica kv-3/ }],
  strategy: [
    { change: (spec) => void (spec.updateStrategy = { type: 'Recreate' }), says: /strategy is Recreate/ },
    {
      change: (spec) => void (spec.updateStrategy = { type: 'RollingUpdate', rollingUpdate: { partition: 1 } }),
      says: /partition 1/,
    },
  ],
  'which-container': [
    {
      change: ({ template }, container) =>
        void template.spec?.containers.push(Object.assign(structuredClone(container), { name: 'second' })),
      says: /which one of its containers/,
    },
  ],
  'start-script': [
    useScript('etcdctl member add "$HOSTNAME"; exec etcd'),
    useScript(
      'if [ -d /data ]; then exec etcd --initial-cluster-state=new; fi; exec etcd --initial-cluster-state=existing',
    ),
    useScript('exec /start.sh'),
    addInitContainer,
  ].map((change) => ({ change, says: /a script or an entrypoint decides/ })),
  'state-not-editable': [
    {
      change: useConfigFile,
      kubernetes: {
        readConfigMap: async () => ({ 'etcd.yaml': 'data-dir: /data/etcd\ninitial-cluster-state: ${STATE}\n' }),
      },
      says: /a config file or a mounted script/,
    },
    {
      change: useConfigFile,
      kubernetes: {
        readConfigMap: async () => ({ 'etcd.yaml': 'data-dir: /data/etcd\ninitial-cluster-state: new\n' }),
      },
      says: /a config file/,
    },
  ],
  'founds-cluster': [
    { change: (_spec, container) => void (container.args = ['--force-new-cluster']), says: /with --force-new-cluster/ },
    {
      start: 'Bitnami',
      change: (_spec, container) => setVariable(container, 'ETCD_START_FROM_SNAPSHOT', 'yes'),
      says: /FROM_SNAPSHOT/,
    },
    {
      change: (spec) =>
        spec.volumeClaimTemplates?.forEach(
          (claim) => (claim.spec = { dataSource: { kind: 'VolumeSnapshot', name: 'a' } }),
        ),
      says: /the dataSource of data/,
    },
  ],
  'hidden-setting': [
    {
      change: useScript('exec etcd --initial-cluster "$(cat /peers)"'),
      says: /does not show etcd's initial-cluster\./,
    },
    {
      change: useScript(
        'for i in 0 1 2; do PEERS="$PEERS,kv-$i=http://kv-$i.kv:2380"; done; exec etcd --initial-cluster $PEERS',
      ),
      says: /does not show etcd's initial-cluster\./,
    },
    {
      start: 'Bitnami',
      change: (_spec, container) =>
        ['ETCD_INITIAL_CLUSTER', 'ETCD_INITIAL_ADVERTISE_PEER_URLS'].forEach((name) =>
          setVariable(container, name, null),
        ),
      says: /initial-advertise-peer-urls/,
    },
  ],
  'peer-urls': [
    {
      change(_spec, container) {
        const entries = ['kv-0', 'kv-1', 'kv-2', 'kv-3'].map((pod) => `${pod}=${getPeerUrl(pod)}`);
        setVariable(container, 'ETCD_INITIAL_CLUSTER', entries.join());
        setVariable(container, 'ETCD_INITIAL_ADVERTISE_PEER_URLS', 'http://$(ETCD_NAME):2380');
      },
      says: /kv-3\.kv:2380, but/,
    },
    {
      change(_spec, container) {
        const entries = ['kv-0', 'kv-1', 'kv-2', 'kv-3'].map((pod) => `${pod}=${getPeerUrl(pod)},`);
        setVariable(container, 'ETCD_INITIAL_CLUSTER', entries.join(''));
      },
      says: /kv-3\.kv:2380, but/,
    },
    {
      change: (_spec, container) =>
        setVariable(container, 'ETCD_INITIAL_CLUSTER', `kv-0=${getPeerUrl('kv-0')},kv-1=${getPeerUrl('kv-1')}`),
      says: /the template has the peer URLs \S+ \S+, but/,
    },
    {
      change: (_spec, container) =>
        setVariable(container, 'ETCD_INITIAL_ADVERTISE_PEER_URLS', 'https://$(ETCD_NAME).kv:2380'),
      says: /https:\/\/kv-1\.kv:2380, but/,
    },
  ],
  'runs-elsewhere': [
    {
      prepare(cluster) {
        const [first, second] = [POD, 'kv-2'].map((pod) => cluster.getDisk(cluster.getPod(pod)));
        if (first && second) [first.member, second.member] = [second.member, first.member];
      },
      says: /runs in kv-2/,
    },
  ],
  'lower-pod-not-ready': [
    {
      change: (spec) => void (spec.podManagementPolicy = 'OrderedReady'),
      prepare: (cluster) => void cluster.unready.add('kv-0'),
      says: /kv-0 is not Ready/,
    },
  ],
  'unknown-directory': [
    { change: (_spec, container) => setVariable(container, 'ETCD_DATA_DIR', null), says: /unknown which volume/ },
  ],
  'other-volume': [
    { change: useVolume({ hostPath: { path: '/var/lib/etcd' } }), says: /is on hostPath/ },
    { change: (_spec, container) => setVariable(container, 'ETCD_DATA_DIR', '/elsewhere'), says: /is on no volume/ },
  ],
  'claim-not-recreated': [
    { change: useVolume({ persistentVolumeClaim: { claimName: 'shared' } }), says: /the PVC shared comes from no/ },
  ],
  'shared-claim': [
    {
      prepare: (cluster) => void cluster.unselectedPods.push(BACKUP_POD),
      says: /backup-1 also uses the PVC data-kv-1/,
    },
  ],
  'not-retainable': [{ retainVolume: deny }, { readPersistentVolume: deny }].map((kubernetes) => ({
    kubernetes,
    says: /can't be retained: persistentvolumes is forbidden[^]*--force/,
  })),
  'no-peer-name': [
    {
      change: usePeerTls,
      kubernetes: { readService: async () => ({ spec: { clusterIP: 'None' } }) },
      says: /\n {2}kubectl -n shop patch service kv -p '\{"spec":\{"publishNotReadyAddresses":true}}'\n/,
    },
  ],
  'claim-held': [
    {
      start: 'Bitnami',
      prepare: protect,
      says: /keep the PVC data-kv-1 for[^]*\n {2}kubectl -n shop label pvc data-kv-1 --overwrite etcd-guard.io\/runs=etcd\n/,
    },
  ],
  'claim-kept': [
    {
      start: 'Bitnami',
      prepare(cluster) {
        for (const claim of cluster.claims) claim.labels = { chart: 'etcd' };
        protectWithoutAnswers(cluster);
      },
      says: /keep the PVC data-kv-1 after[^]*\n {2}kubectl -n shop delete pvc data-kv-1 --dry-run=server\n/,
    },
  ],
  'no-storage-class': [
    {
      change: (spec) => spec.volumeClaimTemplates?.forEach((template) => (template.spec = { storageClassName: 'ssd' })),
      says: /new PVC data-kv-1, because the StorageClass ssd does not exist/,
    },
  ],
  'script-never-adds': [
    {
      start: 'Bitnami',
      change(_spec, container) {
        container.image = 'bitnami/etcd:3.5';
        setVariable(container, 'ETCD_ON_K8S', null);
      },
      says: /without ETCD_ON_K8S=yes[^]*#if-the-script-does-not-add-the-member/,
    },
    {
      start: 'Bitnami',
      change: (_spec, container) => setVariable(container, 'ETCD_ON_K8S', 'no'),
      says: /without ETCD_ON_K8S=yes/,
    },
    {
      start: 'old Bitnami',
      change: (_spec, container) => setVariable(container, 'ETCD_AUTO_TLS', 'true'),
      says: /with ETCD_AUTO_TLS=true/,
    },
  ],
  'named-directory': [
    { provisioner: 'directories by name', says: /\/storage\/shop\/data-kv-1 is named after the PVC[^]*--force/ },
    {
      provisioner: 'directories by name',
      prepare: (cluster) => cluster.removeMember(),
      says: /is named after the PVC/,
    },
  ],
  'named-directory-layout': [
    { provisioner: 'directories by name', storage: 'separate WAL', says: /--wal-dir is on another volume/ },
  ],
  'named-directory-not-retainable': [
    {
      provisioner: 'directories by name',
      kubernetes: { retainVolume: deny },
      request: { force: false },
      says: /--force alone is not enough/,
    },
    {
      provisioner: 'directories by name',
      kubernetes: { retainVolume: deny },
      says: /could delete the new member's data/,
    },
  ],
  'rollout-deletes-data': [
    { storage: 'emptyDir', prepare: outdatePods, says: /would then restart kv-0, kv-2,/ },
    {
      prepare(cluster) {
        outdatePods(cluster);
        for (const claim of cluster.claims) claim.isTerminating = claim.name === 'data-kv-2';
      },
      says: /would then restart kv-2,/,
    },
  ],
};

const ALL = Object.entries(CASES).flatMap(([kind, cases]) => cases.map((one) => ({ ...one, kind })));

test.each(ALL)(
  '$kind: refuses with $says and a next step, and changes nothing',
  async ({ kind, prepare, getStatus, says, ...rest }) => {
    const cluster = new SimulatedCluster(rest);
    prepare?.(cluster);
    const guard = buildGuard('kv', { status: getStatus?.(cluster) });
    const options = { ...rest, kubernetes: { listGuards: async () => [guard], ...rest.kubernetes } };
    const before = snapshot(cluster);
    // --force skips no other check.
    const request = {
      force: !['not-retainable', 'named-directory', 'no-storage-class'].includes(kind),
      ...options.request,
    };

    const { exitCode, output, changes } = await runCommand(cluster, { ...options, request });

    expect(output).toMatch(says);
    expect(output).toMatch(/\.\nNext: \w[^]*\nThis run has not changed etcd or its data\.$/);
    expect({ exitCode, changes }).toEqual({ exitCode: 1, changes: [] });
    expect(snapshot(cluster)).toEqual(before);
  },
);
