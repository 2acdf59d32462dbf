/** Random installations of etcd, each with an accident, and the truth about their data. Uses none of etcd-guard's rules. */
import * as fc from 'fast-check';
import type { Container, EnvVar } from '../../src/objects/pod.ts';
import * as objects from '../fakes/kubernetes-objects.ts';
import { PVC, SET, type Step } from './steps.ts';
import type { GuardedStatefulSet } from './guarded-stateful-set.ts';

/** Start scripts on a ConfigMap that compute the data directory or the config file's path, or write that file. */
const UNRESOLVED_SOURCES = ['computedDirectory', 'computedFile', 'generatedFile'] as const;

/** How a script gets the data directory from a variable. */
const VARIABLES = [
  'literal',
  'assigned',
  'exported',
  'env',
  'default',
  'emptyEnv',
  'assignedDefault',
  'branch',
  'secret',
  'sourced',
] as const;

/** The first choice of each trait is the plainest. One that is repeated is more likely. */
const TRAITS = {
  accident: ['crash', 'crash', 'lostNode', 'lostNode', 'outOfService', 'sidecarsCrash', 'idle'],
  /** With `idle`, what has replaced etcd's command. */
  idleCommand: ['sleep infinity', 'tail -f /dev/null', 'sh'],
  size: [3, 3, 1, 5],
  firstOrdinal: [0, 4],
  data: ['pvc', 'pvc', 'pvc', 'pvc', 'pvc', 'nfs', 'hostPath', 'emptyDir', 'ephemeral', 'container'],
  walOnEmptyDir: [false, false, false, false, false, true],
  /** What gives etcd its options. With `image`, flags give all but the data directory. */
  source: [
    'flags',
    'env',
    'keyRef',
    'envFrom',
    'prefix',
    'secret',
    'file',
    'secretFile',
    'script',
    'script',
    'scriptFile',
    'scriptFile',
    ...UNRESOLVED_SOURCES,
    'launcher',
    'image',
  ],
  /** The pod's `workingDir` is the mount of its data. Applies to the start scripts on a ConfigMap that can't be resolved. */
  workingDir: [false, true, true],
  /** Applies to `script` and `scriptFile`. A value that the shell does not use names another PVC. */
  variable: VARIABLES,
  /** A source that etcd ranks lower names another volume. */
  decoy: [null, null, 'spare', 'tmp'],
  /** Where `envFrom` has a Secret that holds only a password. */
  password: [null, null, 'first', 'last'],
  image: ['quay.io/coreos/etcd:v3.5.21', 'example.com/etcd:latest'],
  portOn: ['etcd', 'etcd', null, null, 'proxy'],
  proxy: [null, null, 'container', 'native'],
  backup: [false, false, true],
  tmp: [false, true],
  spare: [false, false, true],
  claim: ['plain', 'plain', 'ofSet', 'ofDeletedSet', 'ofDeletedSet', 'ofDeletedSet', 'ofPod', 'terminating'],
  protection: ['on', 'on', 'on', 'on', 'off', 'unrecorded', 'removed', 'breakGlass', 'exempt', 'exemptGroup'],
  owner: ['StatefulSet', 'EtcdCluster', null],
  areConfigMapsGone: [false, false, false, false, false, true],
  /** The phase of a pod with the members' labels that `helm test` has left. */
  testPod: [null, null, 'Succeeded', 'Failed', 'Running'],
  testPodHasOwnLabel: [false, true],
  /** Another etcd, whose StatefulSet has the name of the last pod, or only begins with the same name. */
  neighbour: [null, null, 'likePod', 'likeSet'],
} as const;

export type Installation = { readonly [Trait in keyof typeof TRAITS]: (typeof TRAITS)[Trait][number] };

export const PLAIN: Installation = {
  accident: 'crash',
  idleCommand: 'sleep infinity',
  size: 3,
  firstOrdinal: 0,
  data: 'pvc',
  walOnEmptyDir: false,
  source: 'flags',
  workingDir: false,
  variable: 'literal',
  decoy: null,
  password: null,
  image: TRAITS.image[0],
  portOn: 'etcd',
  proxy: null,
  backup: false,
  tmp: false,
  spare: false,
  claim: 'plain',
  protection: 'on',
  owner: 'StatefulSet',
  areConfigMapsGone: false,
  testPod: null,
  testPodHasOwnLabel: false,
  neighbour: null,
};

export const installations: fc.Arbitrary<Installation> = fc
  .record(Object.fromEntries(Object.entries(TRAITS).map(([trait, all]) => [trait, fc.constantFrom<unknown>(...all)])))
  .map((traits) => ({ ...PLAIN, ...traits }));

/** Lists the traits that differ from the plainest installation. */
export function listTraits(it: Installation): readonly (readonly [string, unknown])[] {
  const plain = new Map(Object.entries(PLAIN));
  return Object.entries(it).filter(([trait, value]) => value !== plain.get(trait));
}

/** The truth: the next pod of a member would find its data. */
export function outlivesPod(it: Installation): boolean {
  if (it.walOnEmptyDir) return false;
  if (it.data === 'hostPath') return it.accident !== 'lostNode';
  if (it.data !== 'pvc') return it.data === 'nfs';
  return it.claim === 'ofDeletedSet' ? it.protection === 'on' : ['plain', 'ofSet'].includes(it.claim);
}

export const isUnresolved = (it: Installation) => UNRESOLVED_SOURCES.some((source) => source === it.source);
export const usesVariable = (it: Installation) =>
  ['script', 'scriptFile'].includes(it.source) && it.variable !== 'literal';
/** The idle command has replaced the one that had etcd's options. */
export const hasLostOptions = (it: Installation) =>
  it.accident === 'idle' && !['env', 'keyRef', 'envFrom', 'prefix', 'secret'].includes(it.source);
export const mountsTmp = (it: Installation) => it.tmp || it.walOnEmptyDir || it.decoy === 'tmp';
export const mountsSpare = (it: Installation) => it.spare || it.decoy === 'spare' || usesVariable(it);

/** The last pod, which each accident strikes. */
export const getTarget = ({ firstOrdinal, size }: Installation) => `etcd-${firstOrdinal + size - 1}`;

export const READY = { conditions: [{ type: 'Ready', status: 'True' }] };

export const getNeighbour = (it: Installation) => (it.neighbour === 'likePod' ? getTarget(it) : 'etcd-events');

export function listPods(set: string, { size, firstOrdinal }: Pick<Installation, 'size' | 'firstOrdinal'>): string[] {
  return Array.from({ length: size }, (_, index) => `${set}-${firstOrdinal + index}`);
}

const listPeers = (set: string, pods: readonly string[]) =>
  pods.map((pod) => `${pod}=http://${pod}.${set}:2380`).join();
const getLabels = (set: string, pod: string) => ({ app: set, 'statefulset.kubernetes.io/pod-name': pod });
const getMountPath = ({ source }: Installation) => (source === 'image' ? '/var/lib/etcd' : '/data');
const from = (name: string) => ({ configMapRef: { name } });

/** Returns the start of a script, the value of its `--data-dir`, and the container's `env`. */
function useVariable({ variable }: Installation): readonly [string, string, EnvVar[]] {
  const [real, unused] = ['/data/default.etcd', '/spare/etcd'];
  const ways: Record<Installation['variable'], ReturnType<typeof useVariable>> = {
    literal: ['', real, []],
    assigned: [`DIR=${real}`, '"$DIR"', [{ name: 'DIR', value: unused }]],
    exported: ['export ROOT=/data && export DIR="$ROOT/default.etcd" &&', '$DIR', []],
    env: ['', `"\${DIR:-${unused}}"`, [{ name: 'DIR', value: real }]],
    default: ['', `"\${DIR-${real}}"`, []],
    emptyEnv: ['', `"\${DIR:-${real}}"`, [{ name: 'DIR', value: '' }]],
    assignedDefault: [`: "\${DIR:=${unused}}"`, '"$DIR"', [{ name: 'DIR', value: real }]],
    branch: [`DIR=${unused}\nif [ -d /data ]; then DIR=${real}; fi`, '"$DIR"', []],
    secret: [
      '',
      `"\${DIR:-${unused}}"`,
      [{ name: 'DIR', valueFrom: { secretKeyRef: { name: 'options', key: 'DIR' } } }],
    ],
    sourced: [`DIR=${unused}\n. /secret/env`, '"$DIR"', []],
  };
  return ways[variable];
}

/** Returns how the container gets its options, and the data of the ConfigMap `options`. */
function configure(it: Installation): readonly [Partial<Container>, Record<string, string>?] {
  const options = Object.entries({
    'listen-client-urls': 'http://0.0.0.0:2379',
    'initial-cluster': listPeers('etcd', listPods('etcd', it)),
    ...(it.source !== 'image' && { 'data-dir': '/data/default.etcd' }),
    ...(it.walOnEmptyDir && { 'wal-dir': '/tmp/wal' }),
  });
  const flags = options.map(([name, value]) => `--${name}=${value}`);
  const toVariables = (prefix: string) =>
    Object.fromEntries(options.map(([name, value]) => [prefix + name.toUpperCase().replaceAll('-', '_'), value]));
  const variables = toVariables('ETCD_');
  const keyRefs = Object.keys(variables).map((key) => ({
    name: key,
    valueFrom: { configMapKeyRef: { name: 'options', key } },
  }));
  const withDirectory = (value: string) =>
    flags.map((flag) => (flag.startsWith('--data-dir') ? `--data-dir ${value}` : flag));
  const [preamble, directory, env] = useVariable(it);
  const script = `set -e\n${preamble}\nexec etcd ${withDirectory(directory).join(' \\\n  ')}\n`;
  const file = options.map((pair) => pair.join(': ')).join('\n');
  const startBy = (...lines: readonly string[]): ReturnType<typeof configure> => [
    { command: ['sh', '/options/start.sh'], ...(it.workingDir && { workingDir: '/data' }) },
    { 'start.sh': lines.join('\n'), template: file },
  ];
  const ways: Record<Installation['source'], ReturnType<typeof configure>> = {
    flags: [{ command: ['etcd', ...flags] }],
    image: [{ command: ['etcd', ...flags] }],
    env: [{ env: Object.entries(variables).map(([name, value]) => ({ name, value })) }],
    keyRef: [{ env: keyRefs }, variables],
    envFrom: [{ envFrom: [from('options')] }, variables],
    prefix: [{ envFrom: [{ ...from('options'), prefix: 'ETCD_' }] }, toVariables('')],
    secret: [{ envFrom: [{ secretRef: { name: 'options' } }] }],
    file: [{ command: ['etcd', '--config-file=/options/file'] }, { file }],
    secretFile: [{ command: ['etcd', '--config-file=/secret/file'] }],
    script: [{ command: ['sh', '-c', script], env }],
    scriptFile: [{ command: ['sh', '/options/start.sh'], env }, { 'start.sh': script }],
    computedDirectory: startBy('dir=$(find-data)', `exec etcd ${withDirectory('"$dir"').join(' ')}`),
    computedFile: startBy('conf=$(mktemp)', 'render /options/template >"$conf"', 'exec etcd --config-file "$conf"'),
    generatedFile: startBy('render /options/template >/data/etcd.yaml', 'exec etcd --config-file=/data/etcd.yaml'),
    launcher: [{ command: ['/launcher'] }],
  };
  return ways[it.source];
}

function buildEnvFrom(it: Installation) {
  const password = { secretRef: { name: 'password' } };
  return [
    ...(it.password === 'first' ? [password] : []),
    // Nothing ranks below the image's default, and nothing overrides the decoy once the options are gone.
    ...(it.decoy !== null && it.source !== 'image' && !hasLostOptions(it) ? [from('decoy')] : []),
    ...(configure(it)[0].envFrom ?? []),
    ...(it.password === 'last' ? [password] : []),
  ];
}

function getIdleCommand({ idleCommand }: Installation): string[] {
  return idleCommand === 'sh' ? ['sh', '-c', 'while true; do sleep 60; done'] : idleCommand.split(' ');
}

function buildContainers(it: Installation) {
  const ports = (name: string) => (it.portOn === name ? [{ containerPort: 2379 }] : []);
  const data = it.data === 'container' ? [] : [{ name: 'data', mountPath: getMountPath(it) }];
  const others = ['options', 'secret', ...(mountsTmp(it) ? ['tmp'] : []), ...(mountsSpare(it) ? ['spare'] : [])];
  const volumeMounts = [...data, ...others.map((name) => ({ name, mountPath: `/${name}` }))];
  const etcd = {
    name: 'etcd',
    image: it.image,
    ...configure(it)[0],
    ...(it.accident === 'idle' && { command: getIdleCommand(it) }),
    envFrom: buildEnvFrom(it),
    ports: ports('etcd'),
    volumeMounts,
  };
  const proxy = {
    name: 'proxy',
    image: 'proxy',
    ports: ports('proxy'),
    volumeMounts: [{ name: 'tmp', mountPath: '/run' }],
  };
  const backup = {
    name: 'backup',
    command: ['backup', `--data-dir=${getMountPath(it)}/default.etcd`],
    envFrom: [{ secretRef: { name: 'bucket' } }],
    volumeMounts: data,
  };
  return {
    containers: [...(it.proxy === 'container' ? [proxy] : []), etcd, ...(it.backup ? [backup] : [])],
    initContainers: it.proxy === 'native' ? [{ ...proxy, restartPolicy: 'Always' }] : [],
  };
}

function buildPod(it: Installation, pod: string, isStruck: boolean) {
  const data = {
    pvc: { persistentVolumeClaim: { claimName: `data-${pod}` } },
    nfs: { nfs: { server: 'files', path: `/${pod}` } },
    hostPath: { hostPath: { path: `/srv/${pod}` } },
    emptyDir: { emptyDir: {} },
    ephemeral: { ephemeral: {} },
    container: { emptyDir: {} },
  }[it.data];
  const volumes = [
    { name: 'data', ...data },
    { name: 'tmp', emptyDir: {} },
    { name: 'spare', persistentVolumeClaim: { claimName: 'spare' } },
    { name: 'options', configMap: { name: 'options' } },
    { name: 'secret', secret: { secretName: 'options' } },
  ];
  const { containers, initContainers } = buildContainers(it);
  const toStatus = ({ name }: { name: string }) => {
    // A proxy that declares the port is left running: without it the member serves nobody.
    const hasCrashed =
      name === 'etcd' ? it.accident === 'crash' : it.accident === 'sidecarsCrash' && it.portOn !== name;
    return { name, state: hasCrashed ? { waiting: { reason: 'CrashLoopBackOff' } } : { running: {} } };
  };
  const object = objects.podObject(pod, {
    labels: getLabels('etcd', pod),
    spec: {
      nodeName: isStruck ? 'struck' : 'other',
      hostname: pod,
      subdomain: 'etcd',
      volumes,
      containers,
      initContainers,
    },
    status: { containerStatuses: containers.map(toStatus), initContainerStatuses: initContainers.map(toStatus) },
  });
  const owner = it.owner === 'StatefulSet' ? SET : { ...SET, apiVersion: 'example.com/v1', kind: it.owner };
  return {
    ...object,
    metadata: { ...object.metadata, ownerReferences: it.owner ? [{ ...owner, controller: true }] : [] },
  };
}

function putTestPod({ api }: GuardedStatefulSet, { testPod: phase, testPodHasOwnLabel, image }: Installation): void {
  const containers = [{ name: 'test', image, command: ['etcdctl', '--endpoints=etcd:2379', 'endpoint', 'health'] }];
  const state = phase === 'Running' ? { running: {} } : { terminated: { exitCode: phase === 'Failed' ? 1 : 0 } };
  api.put(
    objects.podObject('etcd-test', {
      labels: { app: 'etcd', ...(testPodHasOwnLabel && { component: 'test' }) },
      spec: { containers, restartPolicy: 'Never' },
      status: { phase, containerStatuses: [{ name: 'test', state }] },
    }),
  );
}

function putNeighbour({ api }: GuardedStatefulSet, name: string): void {
  const pods = listPods(name, PLAIN);
  const { containers } = objects.claimingSpec('');
  const flags = ['--listen-client-urls=http://0.0.0.0:2379', `--initial-cluster=${listPeers(name, pods)}`];
  const spec = { containers: containers.map((container) => ({ ...container, args: [...container.args, ...flags] })) };
  const template = { metadata: { labels: { app: name } }, spec };
  api.put({
    ...objects.statefulSetObject(name, pods.length),
    spec: { replicas: pods.length, selector: { matchLabels: { app: name } }, template },
  });
  for (const [index, pod] of pods.entries()) {
    const podSpec = { ...objects.claimingSpec(pod), ...spec, hostname: pod, subdomain: name };
    api.put(
      objects.podObject(pod, {
        owner: name,
        labels: getLabels(name, pod),
        ip: `10.0.1.${index}`,
        spec: podSpec,
        status: READY,
      }),
    );
  }
}

function putBystanders(guarded: GuardedStatefulSet, it: Installation): void {
  if (it.testPod !== null) putTestPod(guarded, it);
  if (it.neighbour !== null) putNeighbour(guarded, getNeighbour(it));
}

function putClaim({ api }: GuardedStatefulSet, { claim, protection }: Installation, pod: string): void {
  const name = `data-${pod}`;
  const deletedSet = { ...SET, uid: 'uid-of-deleted-set' };
  const ownPod = { apiVersion: 'v1', kind: 'Pod', name: pod, uid: `uid-of-${pod}` };
  const metadata = {
    plain: {},
    ofSet: { ownerReferences: [SET] },
    ofDeletedSet: { ownerReferences: [deletedSet] },
    ofPod: { ownerReferences: [ownPod] },
    terminating: { ownerReferences: [deletedSet], deletionTimestamp: '2026-03-04T05:06:07Z' },
  }[claim];
  const annotations = protection === 'breakGlass' ? { 'etcd-guard.io/break-glass': 'give it up' } : {};
  api.merge(PVC, name, { metadata: { ...metadata, annotations } });
  if (protection !== 'removed' && protection !== 'unrecorded') return;
  const record = protection === 'removed' ? { removed: true } : null;
  api.merge('EtcdGuard', 'etcd', { status: { volumes: { [`uid-of-${name}`]: record } } });
}

function buildPolicy({ protection, size, accident }: Installation) {
  const exempt = [
    ...(protection === 'exempt' ? ['system:serviceaccount:kube-system:generic-garbage-collector'] : []),
    ...(protection === 'exemptGroup' ? ['group:system:serviceaccounts:kube-system'] : []),
  ];
  const quorum = size === 1 && accident === 'crash' ? 'Warn' : 'Enforce';
  return { shutdown: 'Allow', deletionProtection: protection === 'off' ? false : null, exempt, quorum };
}

/** Sets up the installation after its accident. With `sidecarsCrash` etcd runs on, out of etcd-guard's reach. */
export function install(traits: Partial<Installation>): Step {
  const it = { ...PLAIN, ...traits };
  return (guarded) => {
    const pods = guarded.resize(it.size, it.firstOrdinal);
    const { api, etcd } = guarded;
    const isNodeLost = it.accident === 'lostNode' || it.accident === 'outOfService';
    const struck = isNodeLost ? pods.slice(Math.floor(it.size / 2)) : pods;
    for (const pod of pods) {
      api.put(buildPod(it, pod, struck.includes(pod)));
      putClaim(guarded, it, pod);
    }
    for (const pod of struck) etcd.stop(pod);
    putBystanders(guarded, it);
    api.put(objects.claimObject('spare'));
    api.put(objects.nodeObject('struck', { ready: !isNodeLost, outOfService: it.accident === 'outOfService' }));
    api.merge('EtcdGuard', 'etcd', { spec: { policy: buildPolicy(it) } });
    if (it.areConfigMapsGone) return;
    const configMaps = { options: configure(it)[1], decoy: { ETCD_DATA_DIR: `/${it.decoy}/etcd` } };
    for (const [name, data] of Object.entries(configMaps))
      api.put({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name, namespace: 'default' }, data });
  };
}

/** Starts every member again, except the target. */
export function bringOthersBack(it: Installation): Step {
  return ({ api, etcd }) => {
    for (const { pod } of etcd.members.filter((member) => member.pod !== getTarget(it))) {
      api.put(buildPod(it, pod, false));
      etcd.start(pod);
    }
  };
}
