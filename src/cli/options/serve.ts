import { parseListenAddress, type ListenAddress } from '../../webhook/server/listen.ts';
import { MODES } from '../../webhook/admission/mode.ts';
import { LOG_LEVELS } from '../../telemetry/logger.ts';
import { defineOptions, type Arguments, type Command } from './arguments.ts';
import { parseGuardsConfig } from './kubernetes.ts';
import { OBJECT_NAME } from './object-names.ts';

const OPTIONAL_FEATURES = ['exclusive-locks', 'injection'] as const;
const LOG_FORMATS = ['json', 'pretty'] as const;

/**
 * An optional feature, enabled by the flag of the same name. A kustomize component sets the flag.
 */
export type OptionalFeatureName = (typeof OPTIONAL_FEATURES)[number];

const ON_OFF = ['on', 'off'] as const;

/** `etcd-guard serve` */
export const SERVE = {
  help: `Usage: etcd-guard serve [--guards FILE]... [options]

Runs the admission webhook. It serves AdmissionReviews over HTTPS at /validate. On a second port, it
serves /metrics, /healthz, /readyz and a status page over plain HTTP. It prints
{"msg":"listening",...} when both ports are open.

Examples:
  # Read EtcdGuards from a file, listen on free local ports, and generate a certificate
  etcd-guard serve --guards guards.yaml --listen 127.0.0.1:0 --metrics-listen 127.0.0.1:0

  # Read the EtcdGuards from the cluster in the kubeconfig
  etcd-guard serve --kubeconfig ~/.kube/config --tls-cert tls.crt --tls-key tls.key

OPTIONS

Exit codes: 0 stopped by a signal, 1 could not start, 2 wrong usage or invalid EtcdGuards.
`,
  options: defineOptions({
    '--guards FILE': [
      'read EtcdGuard documents from FILE instead of from Kubernetes; reloaded when the file changes',
      { repeatable: true },
    ],
    '--kubeconfig FILE':
      "the kubeconfig file (default: `KUBECONFIG`, then the pod's service account, then `~/.kube/config`). A process that you start by hand may take over writing the status of the EtcdGuards",
    '--mode MODE': [
      'enforce, or audit to allow every request and only report what would be denied',
      { choices: MODES, default: 'enforce' },
    ],
    '--listen HOST:PORT': ['the HTTPS address of the webhook; port 0 picks a free port', { default: '0.0.0.0:8443' }],
    '--metrics-listen HOST:PORT': [
      'the address for metrics, health checks and the status page, over plain HTTP',
      { default: '0.0.0.0:8080' },
    ],
    '--status-page on|off': ['serve the status page at `/` on the metrics port', { choices: ON_OFF, default: 'on' }],
    '--tls-cert FILE':
      'the serving certificate in PEM format; reloaded when it changes. Without this flag, etcd-guard generates a certificate, stores it in a Secret, renews it before it expires, and writes the caBundle of its webhooks. With `--guards`, a generated certificate is kept only in memory',
    '--tls-key FILE': 'the private key for `--tls-cert`; reloaded when it changes',
    '--certificate-secret NAME': [
      'the Secret for the generated certificate, shared by all replicas',
      { default: 'etcd-guard-tls' },
    ],
    '--webhook-configuration NAME': [
      'the webhook configuration whose caBundle etcd-guard writes; webhooks that name another Service are skipped',
      { default: 'etcd-guard' },
    ],
    '--service NAME': [
      'the Service to generate the certificate for: NAME.NAMESPACE.svc. The hosts of webhooks that have a URL are added',
      { default: 'etcd-guard' },
    ],
    '-n, --namespace NS':
      "the namespace of the certificate's Secret and of the Service (default: `POD_NAMESPACE`, then the namespace of the service account or kubeconfig, then etcd-guard). EtcdGuards are always read from all namespaces",
    '--client-ca FILE':
      'accept admission requests only with a client certificate signed by this CA (PEM format; reloaded when it changes). The API servers must be configured to present such a certificate',
    '--client-name NAME': ['accept only client certificates with this common name or DNS name', { repeatable: true }],
    '--metrics-tls-cert FILE': 'serve HTTPS on the metrics port with this certificate; reloaded when it changes',
    '--metrics-tls-key FILE': 'the private key for `--metrics-tls-cert`; reloaded when it changes',
    '--metrics-token-file FILE':
      'require this bearer token (reloaded when it changes) for everything on the metrics port except `/healthz` and `/readyz`',
    '--control-plane-cert FILE':
      "the client certificate for the etcd of this node's control plane; reloaded when it changes. Used by EtcdGuards with `members.tls.fromNode`",
    '--control-plane-key FILE': 'the private key for `--control-plane-cert`; reloaded when it changes',
    '--control-plane-ca FILE': "the CA of the control plane's etcd; reloaded when it changes",
    '--log-level LEVEL': ['debug, info, warn or error', { choices: LOG_LEVELS, default: 'info' }],
    '--log-format FORMAT': ['json or pretty (default: pretty on a terminal, else json)', { choices: LOG_FORMATS }],
    '--shutdown-delay DURATION': [
      'how long to keep serving after SIGTERM, while reporting not ready',
      { default: '5s' },
    ],
    '--exclusive-locks':
      'also enforce ExclusiveLocks, at `/lock`. Not available with `--guards`. The component exclusive-locks sets this flag',
    '--role-labels':
      "label each member's pod with etcd-guard.io/role (leader, follower or learner), for admission policies, which can't query etcd; requires the permission to patch pods",
    '--injection':
      'apply spec.inject to new pods, at `/mutate`, and maintain their readiness gates; requires the component injection (docs/protect/injection.md)',
    '--auto-protect': 'create an EtcdGuard for each etcd cluster that has none. The manifests set this flag by default',
    '--auto-protect-secrets':
      'let auto-protect read all Secrets to find certificates and passwords. No password is then sent to `members.addresses`. Requires the component auto-protect-secrets',
    '--auto-protect-deletion-protection':
      'keep deletion protection on in the EtcdGuards that auto-protect creates. Without this flag, auto-protect turns it off in them',
    '--auto-protect-limit NUMBER': [
      'the maximum number of EtcdGuards that auto-protect creates in one namespace',
      { default: '100' },
    ],
  }),
  parse(args) {
    const guards = parseGuardsConfig(args);
    /** Returns whether the flag is set. These flags cannot be combined with `--guards`. */
    const parseKubernetesOnlyFlag = (
      name: OptionalFeatureName | 'role-labels' | 'auto-protect' | 'auto-protect-secrets',
    ): boolean => {
      if (args.has(name) && guards.kind === 'files') {
        args.problems.push(`--guards and --${name} can't be used together`);
      }
      return args.has(name);
    };
    return {
      command: 'serve' as const,
      guards,
      mode: args.getChoice('mode', MODES),
      listen: parseListenOption(args, 'listen'),
      metricsListen: parseListenOption(args, 'metrics-listen'),
      /**
       * The files of the serving certificate. If null, a certificate is generated: in memory with guards from files,
       * otherwise stored in a Secret.
       */
      tls: parseTlsFiles(args, 'tls'),
      /** The CA and names required of client certificates. Null accepts all clients. */
      clients: parseClientAuth(args),
      /** The certificate files for the metrics port. Null means plain HTTP. */
      metricsTls: parseTlsFiles(args, 'metrics-tls'),
      /** If null, the metrics port requires no token. */
      metricsTokenFile: args.getValue('metrics-token-file'),
      /** The names of the objects involved in managing the generated certificate. */
      certificate: {
        secret: parseObjectName(args, 'certificate-secret') ?? '',
        service: parseObjectName(args, 'service') ?? '',
        /** The name of the ValidatingWebhookConfiguration. */
        configuration: parseObjectName(args, 'webhook-configuration') ?? '',
        /** The namespace of the Secret and the Service. Null means the namespace that etcd-guard runs in. */
        namespace: parseObjectName(args, 'namespace'),
      },
      /** The TLS files for this node's control-plane etcd. Null if they are not configured. */
      controlPlane: parseControlPlane(args),
      logLevel: args.getChoice('log-level', LOG_LEVELS),
      /** Null means pretty on a terminal and JSON otherwise. */
      logFormat: args.has('log-format') ? args.getChoice('log-format', LOG_FORMATS) : null,
      shutdownDelayMs: args.getDuration('shutdown-delay'),
      /** Whether members' pods are labelled with their role. */
      roleLabels: parseKubernetesOnlyFlag('role-labels'),
      /** The settings of auto-protect. Null if it is off. */
      autoProtect: parseAutoProtect(args, parseKubernetesOnlyFlag('auto-protect')),
      /**
       * Whether etcd-guard is permitted to read all Secrets. This can be true while auto-protect is off, because the
       * EtcdGuards that auto-protect created earlier still refer to their Secrets.
       */
      readsAllSecrets: parseKubernetesOnlyFlag('auto-protect-secrets'),
      /** Whether the status page is served at `/` on the metrics port. */
      statusPage: args.getChoice('status-page', ON_OFF) === 'on',
      /** The enabled optional features. Always empty with guards from files. */
      optionalFeatures: OPTIONAL_FEATURES.filter(parseKubernetesOnlyFlag),
    };
  },
} satisfies Command;

function parseAutoProtect(args: Arguments, isOn: boolean) {
  const limit = args.getValue('auto-protect-limit') ?? '';
  if (!/^[1-9]\d*$/.test(limit)) {
    args.problems.push(`--auto-protect-limit must be a number above 0 (found '${limit}')`);
  }
  const deletionProtection = args.has('auto-protect-deletion-protection');
  return isOn ? { limit: Number(limit), deletionProtection } : null;
}

function parseListenOption(args: Arguments, name: string): ListenAddress {
  const value = args.getValue(name) ?? '';
  const address = parseListenAddress(value);
  if (address !== null) return address;
  args.problems.push(`--${name} must be HOST:PORT (found '${value}')`);
  return { host: null, port: 0 };
}

function parseObjectName(args: Arguments, name: string): string | null {
  const value = args.getValue(name);
  if (value !== null && !OBJECT_NAME.test(value)) {
    args.problems.push(`--${name} must be the name of an object (found '${value}')`);
  }
  return value;
}

function parseTlsFiles(args: Arguments, prefix: 'tls' | 'metrics-tls') {
  const [certFile, keyFile] = parseOptionGroup(args, [`${prefix}-cert`, `${prefix}-key`]);
  return certFile !== undefined && keyFile !== undefined ? { certFile, keyFile } : null;
}

function parseControlPlane(args: Arguments) {
  const names = ['ca', 'cert', 'key'].map((name) => `control-plane-${name}`);
  const [caFile, certFile, keyFile] = parseOptionGroup(args, names);
  const isComplete = caFile !== undefined && certFile !== undefined && keyFile !== undefined;
  return isComplete ? { caFile, certFile, keyFile } : null;
}

/**
 * Returns the values of options that must be given together, or an empty list if any is missing.
 */
function parseOptionGroup(args: Arguments, names: readonly string[]): readonly string[] {
  const values = names.flatMap((name) => args.getValue(name) ?? []);
  if (values.length === names.length) return values;
  // An option given without a value has already been reported.
  if (values.length > 0 && !names.every((name) => args.has(name))) {
    const flags = names.map((name) => `--${name}`);
    args.problems.push(`${flags.join(flags.length > 2 ? ', ' : ' and ')} must be used together`);
  }
  return [];
}

function parseClientAuth(args: Arguments) {
  const caFile = args.getValue('client-ca');
  const names = args.getValues('client-name');
  if (caFile !== null) return { caFile, names };
  // Without --client-ca, --client-name would look like access control but enforce nothing.
  if (names.length > 0 && !args.has('client-ca')) {
    args.problems.push('--client-name needs --client-ca');
  }
  return null;
}
