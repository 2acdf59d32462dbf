import { describe, expect, test } from 'vitest';
import { parsePodSnapshot } from '../../../src/pods/pod.ts';
import { getDataRetention, getVerifiedDataRetention } from '../../../src/kubernetes/members/data-retention.ts';

type Json = Readonly<Record<string, unknown>>;

const VOLUMES = [
  { name: 'claim', persistentVolumeClaim: { claimName: 'data-etcd-0' } },
  { name: 'host', hostPath: { path: '/data' } },
  { name: 'scratch', emptyDir: {} },
  { name: 'generic', ephemeral: { volumeClaimTemplate: {} } },
  { name: 'inline', csi: { driver: 'example.com' } },
  { name: 'tls', secret: { secretName: 'tls' } },
  { name: 'new', teleport: {} },
];

/** As `VOLUME:PATH`. */
function containerWithMounts(...mounts: readonly string[]): Json {
  const volumeMounts = mounts.map((mount) => {
    const [name, mountPath] = mount.split(':');
    return { name, mountPath };
  });
  return { volumeMounts };
}

function locateData(
  containers: readonly Json[],
  more: Json = {},
  locate: typeof getVerifiedDataRetention = getDataRetention,
) {
  const metadata = { name: 'etcd-0', namespace: 'shop', uid: 'u' };
  const named = containers.map((container, at) => ({ name: `c${at}`, ...container }));
  const spec = { nodeName: 'a', volumes: VOLUMES, containers: named, ...more };
  const pod = parsePodSnapshot({ metadata, spec });
  if (pod === null) throw new Error('no pod');
  return locate(pod, 2379);
}

const STAYS = { kind: 'retained' };
const ON_EMPTY_DIR = { kind: 'lost', where: 'on an emptyDir' };
const ON_NOTHING = { kind: 'lost', where: 'in its container, on no volume', inContainer: true };
const PORT = { ports: [{ containerPort: 2379 }] };

describe('the data of a pod', () => {
  test.each<[string, Json, unknown]>([
    [
      'an emptyDir below /var/run',
      { args: ['--data-dir=/var/run/etcd/default.etcd'], ...containerWithMounts('scratch:/var/run/etcd') },
      ON_EMPTY_DIR,
    ],
    ['no volume', { args: ['--data-dir=/var/lib/etcd'], ...containerWithMounts('tls:/tls') }, ON_NOTHING],
    [
      'a PVC, beside an emptyDir for config files',
      {
        env: [{ name: 'ETCD_DATA_DIR', value: '/bitnami/etcd/data' }],
        ...containerWithMounts('scratch:/opt/conf/', 'scratch:/tmp', 'claim:/bitnami/etcd'),
      },
      STAYS,
    ],
    [
      'a PVC mounted above it, beside an emptyDir elsewhere',
      {
        args: ['--data-dir', '/var/lib/data'],
        ...containerWithMounts('claim:/var/lib', 'scratch:/etc/etcd/clusterstate'),
      },
      STAYS,
    ],
    [
      'a hostPath',
      { args: ['--data-dir=/var/lib/etcd'], ...containerWithMounts('host:/var/lib/etcd') },
      { ...STAYS, onHostPath: true },
    ],
    [
      'an ephemeral volume',
      { args: ['--data-dir=/data'], ...containerWithMounts('generic:/data') },
      { kind: 'lost', where: 'on an ephemeral volume' },
    ],
    [
      'an inline CSI volume',
      { args: ['--data-dir=/data'], ...containerWithMounts('inline:/data') },
      { kind: 'lost', where: 'on an ephemeral volume' },
    ],
    [
      'the deepest of several mounts',
      { args: ['--data-dir=/a/b/c'], ...containerWithMounts('claim:/a', 'scratch:/a/b') },
      ON_EMPTY_DIR,
    ],
    [
      'no volume when a mount only shares its prefix',
      { args: ['--data-dir=/data-1'], ...containerWithMounts('claim:/data') },
      ON_NOTHING,
    ],
    [
      'a mount of the directory that etcd makes in it',
      { args: ['--data-dir=/data'], ...containerWithMounts('claim:/data/member') },
      STAYS,
    ],
    ['a volume mounted at the root', { args: ['--data-dir=/data'], ...containerWithMounts('claim:/') }, STAYS],
    [
      'an emptyDir when its WAL is there',
      { args: ['--data-dir=/data', '--wal-dir=/wal'], ...containerWithMounts('claim:/data', 'scratch:/wal') },
      ON_EMPTY_DIR,
    ],
    [
      'a hostPath when its WAL is there',
      { args: ['--data-dir=/data', '--wal-dir=/wal'], ...containerWithMounts('claim:/data', 'host:/wal') },
      { ...STAYS, onHostPath: true },
    ],
    [
      'an unknown type of volume',
      { args: ['--data-dir=/data'], ...containerWithMounts('new:/data') },
      { kind: 'unknown', why: 'it is on a volume of type teleport' },
    ],
  ])('is found on %s', (_what, container, expected) => {
    expect(locateData([container])).toEqual(expected);
  });

  test.each<[string, Json]>([
    ['a flag with one dash', { command: ['etcd', '-data-dir=/data'] }],
    ['a separate argument', { command: ['etcd'], args: ['--data-dir', '/data'] }],
    ['the last of two flags', { args: ['--data-dir=/other', '--data-dir=/data'] }],
    ['a flag that overrides a variable', { args: ['--data-dir=/data'], env: [{ name: 'ETCD_DATA_DIR', value: '/x' }] }],
    [
      'a shell script',
      {
        command: ['sh', '-c', 'exec etcd --name $HOSTNAME \\\n  --data-dir="/data" \\\n  --snapshot-count 5'],
      },
    ],
    [
      'a variable in a shell script',
      { args: ['-c', 'etcd --data-dir=${DIR}/etcd'], env: [{ name: 'DIR', value: '/data' }] },
    ],
    ['an export in a shell script', { args: ['-c', 'export ETCD_DATA_DIR=/data; exec etcd'] }],
    [
      'a variable that the kubelet expands',
      {
        args: ['--data-dir=$(DIR)/$(NAME)'],
        env: [
          { name: 'ROOT', value: '/data' },
          { name: 'DIR', value: '$(ROOT)' },
          { name: 'NAME', valueFrom: { fieldRef: { fieldPath: 'metadata.name' } } },
        ],
      },
    ],
    ['the working directory', { workingDir: '/data' }],
    ['a path relative to the working directory', { workingDir: '/data', args: ['--data-dir=etcd'] }],
    [
      'a path that ends in a value from a Secret',
      { args: ['--data-dir=/data/$(ID)'], env: [{ name: 'ID', valueFrom: { secretKeyRef: {} } }] },
    ],
  ])('is looked for where %s names it', (_what, container) => {
    expect(locateData([{ ...container, ...containerWithMounts('claim:/data', 'scratch:/x') }])).toEqual(STAYS);
    expect(locateData([{ ...container, ...containerWithMounts('scratch:/data', 'claim:/x') }])).toEqual(ON_EMPTY_DIR);
  });

  test('is located without expanding an escaped variable', () => {
    const env = [{ name: 'DIR', value: '/data' }];
    const container = {
      args: ['--data-dir=/x/$$(DIR)'],
      env,
      ...containerWithMounts('claim:/x', 'scratch:/data'),
    };
    expect(locateData([container])).toEqual(STAYS);
  });

  test.each<[string, Json, string]>([
    [
      'a value that the pod does not show',
      { args: ['--data-dir=$(DIR)'], envFrom: [{ configMapRef: { name: 'x' } }] },
      'its data directory depends on values that its pod spec does not show',
    ],
    [
      'the output of a command',
      { args: ['-c', 'etcd --data-dir=/$(hostname)/x'] },
      'its data directory depends on values that its pod spec does not show',
    ],
    [
      'a config file',
      { args: ['--config-file=/etc/etcd.yaml', '--data-dir=/data'] },
      'its config file /etc/etcd.yaml is not read',
    ],
    [
      'a config file named by a variable',
      { env: [{ name: 'ETCD_CONFIG_FILE', value: '/etc/etcd.yaml' }] },
      'its config file /etc/etcd.yaml is not read',
    ],
    ['an empty container spec', {}, "it names no data directory, and its image's default is not known"],
  ])('can’t be located from %s', (_what, container, why) => {
    expect(locateData([{ ...container, ...containerWithMounts('claim:/data') }])).toEqual({ kind: 'unknown', why });
  });
});

describe('data without a configured directory', () => {
  const ON_CLAIM = containerWithMounts('claim:/var/lib/etcd', 'scratch:/tmp');
  const UNKNOWN = {
    kind: 'unknown',
    why: "it names no data directory, and its image's default is not known",
  };

  test.each([
    'quay.io/coreos/etcd:v3.5.7',
    'gcr.io/etcd-development/etcd:v3.4.24',
    'registry.example:5000/etcd:v3.6.1-arm64',
    'registry.example/mirrored-coreos-etcd:v3.5.17',
    'quay.io/coreos/etcd:v3.5.17@sha256:0123',
    'etcd:v3.10.0',
    'registry.k8s.io/etcd:3.5.23-0',
    'registry.example/google_containers/etcd:3.6.5-0',
    'etcd:3.7.0-0',
  ])('is below /var/lib/etcd in %s', (image) => {
    expect(locateData([{ image, ...ON_CLAIM }])).toEqual(STAYS);
    expect(locateData([{ image, ...containerWithMounts('scratch:/var/lib/etcd', 'claim:/x') }])).toEqual(ON_EMPTY_DIR);
    expect(locateData([{ image, args: ['--data-dir=x'], ...ON_CLAIM }])).toEqual(STAYS);
  });

  test.each([
    'quay.io/coreos/etcd:v3.5.6',
    'gcr.io/etcd-development/etcd:v3.4.23',
    'etcd:v3.3.27',
    'registry.k8s.io/etcd:3.5.15-0',
    'etcd:3.4.27-0',
    'registry.example/google_containers/etcd:3.6.4-0',
  ])('is below the root in %s, on no volume, whatever is mounted elsewhere', (image) => {
    expect(locateData([{ image, ...ON_CLAIM }])).toEqual(ON_NOTHING);
    expect(locateData([{ image, workingDir: '/var/lib/etcd', ...ON_CLAIM }])).toEqual(STAYS);
    expect(locateData([{ image, ...containerWithMounts('claim:/default.etcd') }])).toEqual(STAYS);
  });

  test.each(['docker.io/bitnamilegacy/etcd:latest', 'registry.example/etcd:3.5.21-debian-12-r1'])(
    'is where Bitnami’s entrypoint puts it in %s',
    (image) => {
      expect(locateData([{ image, ...containerWithMounts('claim:/bitnami/etcd') }])).toEqual(STAYS);
      expect(locateData([{ image, ...ON_CLAIM }])).toEqual(ON_NOTHING);
      expect(locateData([{ image, command: ['etcd'], ...containerWithMounts('claim:/bitnami/etcd') }])).toEqual(
        UNKNOWN,
      );
    },
  );

  test('is located regardless of a sidecar with a Bitnami image', () => {
    const etcd = { image: 'etcd:v3.5.17', ...ON_CLAIM };
    const shell = { image: 'registry.example/os-shell:12-debian-12-r3' };
    expect(locateData([{ ...etcd, args: ['--data-dir=/var/lib/etcd'] }, shell])).toEqual(STAYS);
  });

  test('is located although args are deeply nested lists', () => {
    const nested: unknown = JSON.parse('['.repeat(100_000) + ']'.repeat(100_000));
    expect(locateData([{ image: 'etcd:v3.5.17', args: nested, ...ON_CLAIM }])).toEqual(STAYS);
  });

  test.each<[string, Json]>([
    ['no image', {}],
    ['a digest alone', { image: 'quay.io/coreos/etcd@sha256:0123' }],
    ['a tag without a version', { image: 'quay.io/coreos/etcd:latest' }],
    ['a third-party build', { image: 'registry.example/hardened-etcd:v3.5.17' }],
    ['a variant', { image: 'registry.example/etcd:v3.5.17-fips' }],
    [
      'an image whose script changes the directory',
      { image: 'etcd:v3.5.6', command: ['sh', '-c', 'cd /var/lib/etcd && exec etcd'] },
    ],
  ])('can’t be located from the image: %s', (_what, container) => {
    expect(locateData([{ ...container, ...ON_CLAIM }])).toEqual(UNKNOWN);
  });

  test('is where a sidecar’s --data-dir points, on a volume that both mount', () => {
    const etcd = { ...PORT, args: ['start-etcd'], ...containerWithMounts('claim:/var/etcd/data', 'tls:/tls') };
    const backup = { args: ['server', '--data-dir=/d/new.etcd'], ...containerWithMounts('claim:/d') };
    const unrelated = { args: ['--data-dir=/d'], ...containerWithMounts('host:/d') };
    expect(locateData([etcd, backup])).toEqual(STAYS);
    expect(locateData([etcd, unrelated])).toMatchObject({ kind: 'unknown' });
  });

  test.each([[['etcd', '--wal-dir=wal']], [['start-etcd', '--listen-client-urls=http://0.0.0.0:2379']]])(
    'is unknown despite a backup sidecar if the WAL may be elsewhere: %j',
    (args) => {
      const backup = { args: ['server', '--data-dir=/d/new.etcd'], ...containerWithMounts('claim:/d') };
      const etcd = { ...PORT, args, ...containerWithMounts('claim:/data', 'scratch:/tmp') };
      expect(locateData([etcd, backup])).toMatchObject({ kind: 'unknown' });
    },
  );

  test("is not in a sidecar that only has etcd's name", () => {
    const etcd = { args: ['--data-dir=/data'], ...containerWithMounts('claim:/data') };
    const defrag = { name: 'etcd-defrag', command: ['sh', '-c', 'defrag'], ...containerWithMounts('scratch:/tmp') };
    expect(locateData([etcd, defrag])).toEqual(STAYS);
  });

  test('is lost with the pod when no volume could hold it', () => {
    expect(locateData([containerWithMounts('tls:/tls', 'scratch:/tmp')])).toEqual(ON_NOTHING);
    expect(locateData([{}])).toEqual(ON_NOTHING);
  });
});

describe('locating the data among several containers', () => {
  const etcd = { args: ['--data-dir=/data'], ...containerWithMounts('claim:/data') };
  const other = { args: ['--data-dir=/data'], ...containerWithMounts('scratch:/data') };

  test('uses the container with the member’s port', () => {
    expect(locateData([{ ...etcd, ...PORT }, other])).toEqual(STAYS);
    expect(locateData([etcd, { ...other, ...PORT }])).toEqual(ON_EMPTY_DIR);
  });

  test('uses the container that names a data directory when none has the port', () => {
    expect(locateData([etcd, containerWithMounts('scratch:/logs')])).toEqual(STAYS);
  });

  test('assumes data loss when any of several candidates would lose it', () => {
    expect(locateData([etcd, other])).toEqual(ON_EMPTY_DIR);
  });

  test('considers a native sidecar, but not an ordinary init container', () => {
    const initContainers = [{ name: 'i', restartPolicy: 'Always', ...PORT, ...etcd }];
    expect(locateData([containerWithMounts('scratch:/tmp')], { initContainers })).toEqual(STAYS);
    const preparing = [{ name: 'i', ...PORT, ...other }];
    expect(locateData([etcd], { initContainers: preparing })).toEqual(STAYS);
  });
});

describe('the default data directory', () => {
  const image = 'etcd:v3.3.27';

  test.each([
    { env: [{ name: 'ETCD_NAME', value: 'store' }] },
    { command: ['etcd', '--name', 'store'] },
    { command: ['sh', '-c', 'NAME=store; exec etcd --name=$NAME'] },
  ])('is named after the member: %j', (named) => {
    expect(locateData([{ image, ...named, ...containerWithMounts('claim:/store.etcd') }])).toEqual(STAYS);
    expect(locateData([{ image, ...named, ...containerWithMounts('claim:/default.etcd') }]).kind).toBe('lost');
  });

  test('of a member with an unknown name is unknown only if the name could select a mount', () => {
    const unnamed = { workingDir: '/data', command: ['sh', '-c', 'exec etcd --name=$(cat /name)'] };
    expect(locateData([{ ...unnamed, ...containerWithMounts('claim:/data', 'tls:/data/tls') }])).toEqual(STAYS);
    expect(locateData([{ ...unnamed, ...containerWithMounts('claim:/data/default.etcd') }]).kind).toBe('unknown');
  });
});

const readOnly = (name: string) => ({ volumeMounts: [{ name, mountPath: '/mounted', readOnly: true }] });

describe('data in a directory that the pod does not show', () => {
  const CONFIG_FILE = { args: ['--config-file=/tls/etcd.yaml'] };

  test.each<[string, string, Json]>([
    ['lost', 'a config file and an emptyDir', { ...CONFIG_FILE, ...containerWithMounts('tls:/tls', 'scratch:/data') }],
    ['lost', 'a config file and a read-only hostPath', { ...CONFIG_FILE, ...readOnly('host') }],
    ['lost', 'an unknown image and a read-only hostPath', readOnly('host')],
    ['unknown', 'a config file and a PVC', { ...CONFIG_FILE, ...containerWithMounts('claim:/data') }],
    ['unknown', 'a config file and a read-only PVC', { ...CONFIG_FILE, ...readOnly('claim') }],
    [
      'unknown',
      'a config file and a volume of an unknown type',
      { ...CONFIG_FILE, ...containerWithMounts('new:/data') },
    ],
  ])('is %s with %s', (kind, _, container) => {
    expect(locateData([container], {}, getVerifiedDataRetention)).toMatchObject({ kind });
  });
});
