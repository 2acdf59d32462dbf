// The objects of a chart for etcd, in each of the ways in which a cluster can be closed to etcd-guard.
import { join } from 'node:path';

export const ROOT_PASSWORD = 'sesame';
export const METRICS_PORT = 2381;

/** What stands between etcd-guard and the members. */
export type Barrier = 'a password' | 'a password and TLS' | 'client certificates' | 'a blocked port' | 'nothing';

export function hasPassword(barrier: Barrier): boolean {
  return barrier === 'a password' || barrier === 'a password and TLS';
}

export function hasTls(barrier: Barrier): boolean {
  return barrier === 'client certificates' || barrier === 'a password and TLS';
}

export interface ChartValues {
  readonly replicas: number;
  readonly state?: 'new' | 'existing';
  /** The directory with the etcd to run. By default, etcd comes from the PATH. */
  readonly binaries?: string;
  /** Also serves `/metrics` and `/health` over plain HTTP on a port of their own, as kamaji-etcd does. */
  readonly metricsUrl?: boolean;
  /** With a low value, a new member starts from a snapshot, as it does in any cluster that has run for long. */
  readonly snapshotCount?: number;
  readonly whenScaled?: 'Retain' | 'Delete';
  /** The data is on an emptyDir instead of a PVC. */
  readonly onEmptyDirs?: boolean;
  readonly extraObjects?: readonly object[];
}

export interface ChartTarget {
  readonly name: string;
  /** Without it, the pods need a scheduler. */
  readonly nodeName: string | undefined;
  readonly barrier: Barrier;
  /** The data of the Secret that has the release's name. */
  readonly secret: Readonly<Record<string, string>>;
}

const CLAIM_SPEC = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
const POD_NAME = { name: 'POD_NAME', valueFrom: { fieldRef: { fieldPath: 'metadata.name' } } };
const TLS_SETTINGS = { 'cert-file': '/pki/tls.crt', 'key-file': '/pki/tls.key' };
const CLIENT_CERTIFICATE_SETTINGS = { 'client-cert-auth': 'true', 'trusted-ca-file': '/pki/ca.crt' };

export function listPodNames(name: string, replicas: number): readonly string[] {
  return Array.from({ length: replicas }, (_, ordinal) => `${name}-${ordinal}`);
}

export function buildChartObjects(target: ChartTarget, values: ChartValues): readonly object[] {
  const { name, nodeName, barrier, secret } = target;
  const { replicas, whenScaled = 'Retain', onEmptyDirs = false, extraObjects = [] } = values;
  const metadata = { name };
  const labels = { 'app.kubernetes.io/name': 'etcd', 'app.kubernetes.io/instance': name };
  const podSpec = {
    nodeName,
    // A leader that stops together with its followers would try for seven seconds to transfer its leadership.
    terminationGracePeriodSeconds: 2,
    containers: [buildContainer(target, values)],
    volumes: [
      ...(hasTls(barrier) ? [{ name: 'pki', secret: { secretName: name } }] : []),
      ...(onEmptyDirs ? [{ name: 'data', emptyDir: {} }] : []),
    ],
  };
  const spec = {
    replicas,
    serviceName: name,
    podManagementPolicy: 'Parallel',
    persistentVolumeClaimRetentionPolicy: { whenScaled },
    selector: { matchLabels: labels },
    template: { metadata: { labels }, spec: podSpec },
    volumeClaimTemplates: onEmptyDirs ? [] : [{ metadata: { name: 'data' }, spec: CLAIM_SPEC }],
  };
  return [
    { apiVersion: 'v1', kind: 'Secret', metadata, stringData: secret },
    { apiVersion: 'v1', kind: 'Service', metadata, spec: { clusterIP: 'None', publishNotReadyAddresses: true } },
    { apiVersion: 'apps/v1', kind: 'StatefulSet', metadata, spec },
    ...extraObjects,
  ];
}

function listSettings({ name, barrier }: ChartTarget, values: ChartValues) {
  const { replicas, state = 'new', metricsUrl = false, snapshotCount } = values;
  const scheme = hasTls(barrier) ? 'https' : 'http';
  const peers = listPodNames(name, replicas).map((pod) => `${pod}=http://${pod}.${name}:2380`);
  return Object.entries({
    name: '$(POD_NAME)',
    'data-dir': '/volume/etcd',
    'listen-client-urls': `${scheme}://0.0.0.0:2379`,
    'advertise-client-urls': `${scheme}://$(POD_NAME).${name}:2379`,
    'listen-peer-urls': 'http://0.0.0.0:2380',
    'initial-advertise-peer-urls': `http://$(POD_NAME).${name}:2380`,
    'initial-cluster': peers.join(','),
    'initial-cluster-state': state,
    'bcrypt-cost': '4',
    ...(snapshotCount !== undefined && { 'snapshot-count': String(snapshotCount) }),
    ...(metricsUrl && { 'listen-metrics-urls': `http://0.0.0.0:${METRICS_PORT}` }),
    ...(hasTls(barrier) && TLS_SETTINGS),
    ...(barrier === 'client certificates' && CLIENT_CERTIFICATE_SETTINGS),
  });
}

/** With a password, etcd's settings are variables, as in Bitnami's chart. Otherwise they are flags, as in kamaji-etcd. */
function buildContainer(target: ChartTarget, values: ChartValues) {
  const { name, barrier } = target;
  const settings = listSettings(target, values);
  const container = {
    name: 'etcd',
    image: 'etcd:test',
    command: [join(values.binaries ?? '', 'etcd')],
    volumeMounts: [
      { name: 'data', mountPath: '/volume' },
      ...(hasTls(barrier) ? [{ name: 'pki', mountPath: '/pki' }] : []),
    ],
  };
  if (!hasPassword(barrier)) {
    return { ...container, env: [POD_NAME], args: settings.map(([flag, value]) => `--${flag}=${value}`) };
  }
  const variables = settings.map(([flag, value]) => ({
    name: `ETCD_${flag.toUpperCase().replaceAll('-', '_')}`,
    value,
  }));
  const password = { name: 'ETCD_ROOT_PASSWORD', valueFrom: { secretKeyRef: { name, key: 'password' } } };
  return { ...container, env: [POD_NAME, ...variables, password] };
}
