// JSON patches that give the StatefulSet of deploy/etcd the peer settings of other common manifests.
import { MEMBERS } from '../driver/etcd.ts';
import { TLS_PORT } from './secured-etcd.ts';

const POD = '/spec/template/spec';
const ETCD = `${POD}/containers/0`;

function setVariable(index: number, name: string, value: string): object[] {
  return [
    { op: 'test', path: `${ETCD}/env/${index}/name`, value: name },
    { op: 'replace', path: `${ETCD}/env/${index}/value`, value },
  ];
}

const formatInitialCluster = (scheme: string, domain: string): string =>
  MEMBERS.map((member) => `${member}=${scheme}://${member}.${domain}:2380`).join(',');

const PEER_TLS_VARIABLES = {
  ETCD_PEER_CLIENT_CERT_AUTH: 'true',
  ETCD_PEER_TRUSTED_CA_FILE: '/etc/etcd/peer/ca.crt',
  ETCD_PEER_CERT_FILE: '/etc/etcd/peer/tls.crt',
  ETCD_PEER_KEY_FILE: '/etc/etcd/peer/tls.key',
};

/** Only the peers have TLS, because the writer has none. */
export const PEER_TLS = [
  ...setVariable(7, 'ETCD_LISTEN_PEER_URLS', 'https://0.0.0.0:2380'),
  ...setVariable(8, 'ETCD_INITIAL_ADVERTISE_PEER_URLS', 'https://$(ETCD_NAME).$(DOMAIN):2380'),
  ...setVariable(10, 'ETCD_INITIAL_CLUSTER', formatInitialCluster('https', '$(DOMAIN)')),
  ...Object.entries(PEER_TLS_VARIABLES).map(([name, value]) => ({
    op: 'add',
    path: `${ETCD}/env/-`,
    value: { name, value },
  })),
  { op: 'add', path: `${ETCD}/volumeMounts/-`, value: { name: 'peer-tls', mountPath: '/etc/etcd/peer' } },
  { op: 'add', path: `${POD}/volumes`, value: [{ name: 'peer-tls', secret: { secretName: 'etcd-peer-tls' } }] },
];

/** As in kcp's chart, the pod advertises its bare name, while initial-cluster has its name under the Service. */
export const SHORT_PEER_URL = setVariable(8, 'ETCD_INITIAL_ADVERTISE_PEER_URLS', 'http://$(ETCD_NAME):2380');

const readField = (name: string, fieldPath: string) => ({ name, valueFrom: { fieldRef: { fieldPath } } });

export const SERVICE_NAME = readField('SERVICE_NAME', "metadata.annotations['serviceName']");

const DOCUMENTED_VARIABLES = [
  readField('K8S_NAMESPACE', 'metadata.namespace'),
  readField('HOSTNAME', 'metadata.name'),
  SERVICE_NAME,
  { name: 'ETCDCTL_ENDPOINTS', value: '$(HOSTNAME).$(SERVICE_NAME):2379' },
  { name: 'URI_SCHEME', value: 'http' },
];

const DOCUMENTED_FLAGS = [
  '--name=$(HOSTNAME)',
  '--data-dir=/data',
  '--wal-dir=/data/wal',
  '--listen-client-urls=$(URI_SCHEME)://0.0.0.0:2379',
  '--advertise-client-urls=$(URI_SCHEME)://$(HOSTNAME).$(SERVICE_NAME):2379',
  '--listen-peer-urls=$(URI_SCHEME)://0.0.0.0:2380',
  '--initial-advertise-peer-urls=$(URI_SCHEME)://$(HOSTNAME).$(SERVICE_NAME):2380',
  '--listen-metrics-urls=http://0.0.0.0:2381',
  `--initial-cluster=${formatInitialCluster('$(URI_SCHEME)', '$(SERVICE_NAME)')}`,
  '--initial-cluster-token=etcd-$(K8S_NAMESPACE)',
  '--initial-cluster-state=new',
];

/** The settings of "Run etcd clusters as a Kubernetes StatefulSet" in etcd's documentation. */
export const DOCUMENTED_SETTINGS = [
  { op: 'replace', path: '/spec/template/metadata/annotations', value: { serviceName: 'etcd' } },
  { op: 'replace', path: `${ETCD}/command`, value: ['/usr/local/bin/etcd'] },
  { op: 'add', path: `${ETCD}/args`, value: DOCUMENTED_FLAGS },
  { op: 'replace', path: `${ETCD}/env`, value: DOCUMENTED_VARIABLES },
  { op: 'replace', path: `${ETCD}/volumeMounts/0/mountPath`, value: '/data' },
  { op: 'replace', path: `${ETCD}/readinessProbe/httpGet/path`, value: '/readyz' },
  { op: 'replace', path: `${ETCD}/livenessProbe/httpGet/path`, value: '/livez' },
];

const KAMAJI_DOMAIN = 'etcd.$(POD_NAMESPACE).svc';

const KAMAJI_COMMAND = [
  'etcd',
  '--name=$(POD_NAME)',
  '--data-dir=/var/run/etcd',
  // The writer has no TLS, so it gets a port of its own.
  `--listen-client-urls=https://0.0.0.0:${TLS_PORT},http://0.0.0.0:2379`,
  `--advertise-client-urls=https://$(POD_NAME).${KAMAJI_DOMAIN}:${TLS_PORT}`,
  '--client-cert-auth=true',
  '--trusted-ca-file=/etc/etcd/server/ca.crt',
  '--cert-file=/etc/etcd/server/tls.crt',
  '--key-file=/etc/etcd/server/tls.key',
  '--listen-peer-urls=https://0.0.0.0:2380',
  `--initial-advertise-peer-urls=https://$(POD_NAME).${KAMAJI_DOMAIN}:2380`,
  '--peer-client-cert-auth=true',
  '--peer-trusted-ca-file=/etc/etcd/peer/ca.crt',
  '--peer-cert-file=/etc/etcd/peer/tls.crt',
  '--peer-key-file=/etc/etcd/peer/tls.key',
  '--listen-metrics-urls=http://0.0.0.0:2381',
  `--initial-cluster=${formatInitialCluster('https', KAMAJI_DOMAIN)}`,
  '--initial-cluster-token=tenants',
  '--initial-cluster-state=new',
  '--snapshot-count=10000',
];

/** As in kamaji-etcd's chart: flags, client certificates, `OrderedReady`, and only a liveness probe. Needs the component `tls`. */
export const KAMAJI_SETTINGS = [
  { op: 'remove', path: '/spec/podManagementPolicy' },
  { op: 'replace', path: `${ETCD}/command`, value: KAMAJI_COMMAND },
  {
    op: 'replace',
    path: `${ETCD}/env`,
    value: [readField('POD_NAME', 'metadata.name'), readField('POD_NAMESPACE', 'metadata.namespace')],
  },
  { op: 'replace', path: `${ETCD}/ports/0/containerPort`, value: TLS_PORT },
  { op: 'replace', path: `${ETCD}/volumeMounts/0/mountPath`, value: '/var/run/etcd' },
  { op: 'remove', path: `${ETCD}/readinessProbe` },
  { op: 'remove', path: `${ETCD}/startupProbe` },
  {
    op: 'replace',
    path: `${ETCD}/livenessProbe`,
    value: { httpGet: { path: '/livez', port: 2381 }, initialDelaySeconds: 10, timeoutSeconds: 15 },
  },
];

const BITNAMI = '/opt/bitnami/etcd';

const BITNAMI_VARIABLES = {
  ETCD_NAME: '$(MY_POD_NAME)',
  ETCD_DATA_DIR: '/bitnami/etcd/data',
  ETCD_ROOT_PASSWORD_FILE: `${BITNAMI}/secrets/etcd-root-password`,
  ETCD_AUTH_TOKEN: `jwt,priv-key=${BITNAMI}/certs/token/jwt-token.pem,sign-method=RS256,ttl=10m`,
  ETCD_LISTEN_CLIENT_URLS: 'http://0.0.0.0:2379',
  ETCD_ADVERTISE_CLIENT_URLS: 'http://$(MY_POD_NAME).etcd.$(POD_NAMESPACE).svc:2379',
  ETCD_LISTEN_PEER_URLS: 'http://0.0.0.0:2380',
  ETCD_INITIAL_ADVERTISE_PEER_URLS: 'http://$(MY_POD_NAME).etcd.$(POD_NAMESPACE).svc:2380',
  ETCD_INITIAL_CLUSTER: formatInitialCluster('http', 'etcd.$(POD_NAMESPACE).svc'),
  // The chart sets neither. The probes of deploy/etcd use this port, and the writer logs in for each write.
  ETCD_LISTEN_METRICS_URLS: 'http://0.0.0.0:2381',
  ETCD_BCRYPT_COST: '4',
};

const BITNAMI_ENV = [
  readField('MY_POD_NAME', 'metadata.name'),
  readField('POD_NAMESPACE', 'metadata.namespace'),
  ...Object.entries(BITNAMI_VARIABLES).map(([name, value]) => ({ name, value })),
];

/**
 * As in Bitnami's chart: no command, only variables, a scratch volume, and files with root's password and the key for
 * tokens. Needs the Secrets `etcd` and `etcd-jwt-token`.
 */
export const BITNAMI_SETTINGS = [
  { op: 'remove', path: `${ETCD}/command` },
  { op: 'replace', path: `${ETCD}/env`, value: BITNAMI_ENV },
  {
    op: 'replace',
    path: `${ETCD}/volumeMounts`,
    value: [
      { name: 'scratch', mountPath: '/tmp', subPath: 'tmp' },
      { name: 'data', mountPath: '/bitnami/etcd' },
      { name: 'token', mountPath: `${BITNAMI}/certs/token/` },
      { name: 'password', mountPath: `${BITNAMI}/secrets` },
    ],
  },
  {
    op: 'add',
    path: `${POD}/volumes`,
    value: [
      { name: 'scratch', emptyDir: {} },
      { name: 'token', secret: { secretName: 'etcd-jwt-token' } },
      { name: 'password', projected: { sources: [{ secret: { name: 'etcd' } }] } },
    ],
  },
];

const METRICS_URLS = `${ETCD}/env/${BITNAMI_ENV.findIndex(({ name }) => name === 'ETCD_LISTEN_METRICS_URLS')}`;

/**
 * Follows BITNAMI_SETTINGS. As in the chart, only the client port serves the metrics and the probes, and etcd serves
 * that port only once it has joined a quorum. The chart's readiness probe is a script that checks the same as /health.
 */
export const BITNAMI_PROBES = [
  { op: 'remove', path: METRICS_URLS },
  { op: 'test', path: `${ETCD}/ports/2/name`, value: 'metrics' },
  { op: 'remove', path: `${ETCD}/ports/2` },
  { op: 'remove', path: `${ETCD}/startupProbe` },
  { op: 'replace', path: `${ETCD}/readinessProbe/httpGet`, value: { path: '/health', port: 2379 } },
  {
    op: 'replace',
    path: `${ETCD}/livenessProbe`,
    value: {
      httpGet: { path: '/livez', port: 2379 },
      initialDelaySeconds: 60,
      periodSeconds: 30,
      timeoutSeconds: 5,
      failureThreshold: 5,
    },
  },
];
