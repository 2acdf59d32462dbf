const selector = { matchLabels: { app: 'etcd' } };

/** Every field set, none to its default. */
export const FULL_SPEC = {
  selector: {
    matchLabels: { app: 'etcd' },
    matchExpressions: [
      { key: 'tier', operator: 'In', values: ['a', 'b'] },
      { key: 'track', operator: 'NotIn', values: ['canary'] },
      { key: 'app', operator: 'Exists' },
      { key: 'retired', operator: 'DoesNotExist', values: [] },
    ],
  },
  suspend: true,
  members: {
    port: 12_379,
    voters: 5,
    tls: { secretName: 'etcd-client-tls', serverName: '{pod}.etcd.default.svc' },
    auth: { secretName: 'etcd.auth' },
    addresses: { 'etcd-0': '10.1.2.3:2379', 'etcd-1': 'etcd-1.example.org', 'etcd-2': '[fd00::1]' },
  },
  policy: {
    leader: 'HandOff',
    handOff: ['Controllers', 'kate', 'group:etcd admins'],
    exempt: ['system:serviceaccount:etcd:operator', 'group:etcd admins'],
    quorum: 'Warn',
    unknown: 'Allow',
    maxRaftLag: 1,
  },
  inject: {
    files: [
      { configMap: 'hello', mountPath: '/etc/config', inInitContainers: true },
      { configMap: 'etcd.scripts', mountPath: '/opt/..x/.y', inInitContainers: false },
    ],
    readinessGate: true,
    terminationGracePeriodSeconds: 60,
  },
};

const AT = { name: 'etcd', key: 'tls.pem' };
const CA = { secret: AT };
const CA_UNUSED =
  'with insecureSkipVerify no CA is used: remove insecureSkipVerify, or remove ca and name a client certificate by cert and keySecret, not by secretName';

/** How real installations keep what it takes to reach them. */
export const VALID_MEMBERS: readonly { readonly name: string; readonly members: object }[] = [
  {
    name: 'a CA in one Secret and a client certificate in another',
    members: {
      tls: {
        ca: { secret: { name: 'ca-etcd', key: 'bundle.crt' } },
        cert: { secret: { name: 'etcd-client', key: 'tls.crt' } },
        keySecret: { name: 'etcd-client', key: 'tls.key' },
      },
    },
  },
  {
    name: 'a CA in a ConfigMap, and a password alone',
    members: {
      tls: { ca: { configMap: { name: 'etcd-ca', key: 'ca.crt' } }, insecureSkipVerify: false },
      auth: { password: { name: 'etcd', key: 'etcd-root-password' } },
    },
  },
  {
    name: 'certificates that members sign themselves, and a client certificate in a ConfigMap',
    members: {
      tls: {
        insecureSkipVerify: true,
        cert: { configMap: { name: 'etcd-client', key: 'cert.pem' } },
        keySecret: { name: 'etcd-client', key: 'key.pem' },
      },
      auth: { user: 'guard', password: AT },
    },
  },
  {
    name: "the system's CAs, and a user whose name is in a Secret",
    members: { tls: {}, auth: { username: AT, password: AT } },
  },
  {
    name: 'stand-ins with the certificates of their nodes',
    members: { runOn: 'Nodes', tls: { fromNode: true } },
  },
  { name: "another server's name", members: { tls: { serverName: '{pod}.etcd' } } },
];

/** What of a spec the API server and this program fill in. */
export const DEFAULT_SPEC = {
  members: {},
  policy: {
    leader: 'Deny',
    handOff: ['Evictions', 'Controllers'],
    quorum: 'Enforce',
    unknown: 'Deny',
    maxRaftLag: 1000,
  },
};

/** A spec that both the API server and etcd-guard must reject. */
export interface InvalidSpec {
  readonly name: string;
  readonly spec: object;
  /** The field as the API server names it. */
  readonly field: string;
  /** The problem as we name it. */
  readonly problem: string;
  /** Refused by a CEL rule. */
  readonly cel?: true;
}

function withPolicy(policy: object): object {
  return { selector, policy };
}

const NO_PATH = 'must be an absolute path without colons, . or .. segments, or a trailing slash';

function withFiles(...files: readonly object[]): object {
  return { selector, inject: { files } };
}

function withMembers(members: object): object {
  return { selector, members };
}

function withRequirement(requirement: object): object {
  return { selector: { matchExpressions: [requirement] } };
}

export const INVALID_SPECS: readonly InvalidSpec[] = [
  {
    name: 'no selector',
    spec: {},
    field: 'spec.selector',
    problem: 'spec.selector: is missing (object)',
  },
  {
    name: 'an empty selector',
    spec: { selector: {} },
    field: 'spec.selector',
    problem: 'spec.selector: must not be empty',
  },
  {
    name: 'no labels',
    spec: { selector: { matchLabels: {} } },
    field: 'spec.selector.matchLabels',
    problem: 'spec.selector.matchLabels: must not be empty',
  },
  {
    name: 'no requirements',
    spec: { selector: { matchExpressions: [] } },
    field: 'spec.selector.matchExpressions',
    problem: 'spec.selector.matchExpressions: must not be empty',
  },
  {
    name: 'a label that is a number',
    spec: { selector: { matchLabels: { app: 1 } } },
    field: 'spec.selector.matchLabels.app',
    problem: 'spec.selector.matchLabels.app: must be string (found 1)',
  },
  {
    name: 'an unknown operator',
    spec: withRequirement({ key: 'app', operator: 'Gt', values: ['1'] }),
    field: 'spec.selector.matchExpressions[0].operator',
    problem: 'spec.selector.matchExpressions[0].operator: must be In or NotIn or Exists or DoesNotExist (found "Gt")',
  },
  {
    name: 'In without values',
    spec: withRequirement({ key: 'app', operator: 'In' }),
    field: 'spec.selector.matchExpressions[0]',
    problem: 'spec.selector.matchExpressions[0].values: must not be empty for In',
    cel: true,
  },
  {
    name: 'NotIn without values',
    spec: withRequirement({ key: 'app', operator: 'NotIn', values: [] }),
    field: 'spec.selector.matchExpressions[0]',
    problem: 'spec.selector.matchExpressions[0].values: must not be empty for NotIn',
    cel: true,
  },
  {
    name: 'Exists with values',
    spec: withRequirement({ key: 'app', operator: 'Exists', values: ['etcd'] }),
    field: 'spec.selector.matchExpressions[0]',
    problem: 'spec.selector.matchExpressions[0].values: must be empty for Exists',
    cel: true,
  },
  {
    name: 'an invalid label value',
    spec: { selector: { matchLabels: { app: 'etcd cluster' } } },
    field: 'spec.selector.matchLabels.app',
    problem:
      'spec.selector.matchLabels.app: must be a label value: letters, digits, -, _ and ., beginning and ending with a letter or digit (found "etcd cluster")',
  },
  {
    name: 'a requirement with an invalid key',
    spec: withRequirement({ key: 'app name', operator: 'Exists' }),
    field: 'spec.selector.matchExpressions[0].key',
    problem:
      'spec.selector.matchExpressions[0].key: must be a label key: letters, digits, -, _ and ., at most 63; optionally prefixed by a DNS subdomain and / (found "app name")',
  },
  {
    name: 'a requirement with an invalid value',
    spec: withRequirement({ key: 'app', operator: 'In', values: ['etcd,web'] }),
    field: 'spec.selector.matchExpressions[0].values[0]',
    problem:
      'spec.selector.matchExpressions[0].values[0]: must be a label value: letters, digits, -, _ and ., beginning and ending with a letter or digit (found "etcd,web")',
  },
  {
    name: 'port 0',
    spec: withMembers({ port: 0 }),
    field: 'spec.members.port',
    problem: 'spec.members.port: must be at least 1 (found 0)',
  },
  {
    name: 'a port above 65535',
    spec: withMembers({ port: 65_536 }),
    field: 'spec.members.port',
    problem: 'spec.members.port: must be at most 65535 (found 65536)',
  },
  {
    name: 'a port by name',
    spec: withMembers({ port: 'client' }),
    field: 'spec.members.port',
    problem: 'spec.members.port: must be number (found "client")',
  },
  {
    name: 'a Secret with the usual keys and a CA besides',
    spec: withMembers({ tls: { secretName: 'tls', ca: CA } }),
    field: 'spec.members.tls',
    problem:
      'spec.members.tls: secretName stands for a Secret with ca.crt, tls.crt and tls.key: leave it out, or leave out ca, cert and keySecret',
    cel: true,
  },
  {
    name: 'a client certificate without its key',
    spec: withMembers({ tls: { ca: CA, cert: CA } }),
    field: 'spec.members.tls',
    problem: 'spec.members.tls: a client certificate needs both cert and keySecret: add the one that is missing',
    cel: true,
  },
  {
    name: 'a CA that is not to be used',
    spec: withMembers({ tls: { ca: CA, insecureSkipVerify: true } }),
    field: 'spec.members.tls',
    problem: `spec.members.tls: ${CA_UNUSED}`,
    cel: true,
  },
  {
    name: 'two places for the client certificate, one of them the node',
    spec: withMembers({ tls: { secretName: 'tls', fromNode: true } }),
    field: 'spec.members.tls',
    problem:
      'spec.members.tls: fromNode stands for the CA and the client certificate of the node: leave it out, or leave out secretName, ca, cert, keySecret and insecureSkipVerify',
    cel: true,
  },
  {
    name: 'a Secret with a CA that is not to be used',
    spec: withMembers({ tls: { secretName: 'tls', insecureSkipVerify: true } }),
    field: 'spec.members.tls',
    problem: `spec.members.tls: ${CA_UNUSED}`,
    cel: true,
  },
  {
    name: 'a CA in two places',
    spec: withMembers({ tls: { ca: { secret: AT, configMap: AT } } }),
    field: 'spec.members.tls.ca',
    problem: 'spec.members.tls.ca: name either secret or configMap',
    cel: true,
  },
  {
    name: 'a client certificate without a source',
    spec: withMembers({ tls: { cert: {}, keySecret: AT } }),
    field: 'spec.members.tls.cert',
    problem: 'spec.members.tls.cert: name either secret or configMap',
    cel: true,
  },
  {
    name: 'a CA without a key',
    spec: withMembers({ tls: { ca: { secret: { name: 'etcd-ca' } } } }),
    field: 'spec.members.tls.ca.secret.key',
    problem: 'spec.members.tls.ca.secret.key: is missing (string)',
  },
  {
    name: 'a path for a key',
    spec: withMembers({ tls: { ca: { configMap: { name: 'etcd-ca', key: 'pki/ca.crt' } } } }),
    field: 'spec.members.tls.ca.configMap.key',
    problem: 'spec.members.tls.ca.configMap.key: must be a key of its data: letters, digits, -, _ and .',
  },
  {
    name: 'a password in a Secret with the usual keys and another',
    spec: withMembers({ auth: { secretName: 'auth', password: AT } }),
    field: 'spec.members.auth',
    problem:
      'spec.members.auth: secretName stands for a Secret with username and password: leave it out, or leave out username, user and password',
    cel: true,
  },
  {
    name: 'a user without a password',
    spec: withMembers({ auth: { user: 'root' } }),
    field: 'spec.members.auth',
    problem: 'spec.members.auth: a password is missing: name its Secret and key in password',
    cel: true,
  },
  {
    name: 'two sources for the user name',
    spec: withMembers({ auth: { user: 'root', username: AT, password: AT } }),
    field: 'spec.members.auth',
    problem: 'spec.members.auth: username and user both name the user: leave one out',
    cel: true,
  },
  {
    name: 'a server name with another variable',
    spec: withMembers({ tls: { secretName: 'tls', serverName: '{name}.etcd' } }),
    field: 'spec.members.tls.serverName',
    problem: 'spec.members.tls.serverName: must be a host name; it may contain {pod}',
  },
  {
    name: 'a Secret with a namespace',
    spec: withMembers({ auth: { secretName: 'default/auth' } }),
    field: 'spec.members.auth.secretName',
    problem: 'spec.members.auth.secretName: must be a DNS subdomain: lower-case letters, digits, - and .',
  },
  {
    name: 'a URL for an address',
    spec: withMembers({ addresses: { 'etcd-0': 'http://etcd-0:2379' } }),
    field: 'spec.members.addresses.etcd-0',
    problem: 'spec.members.addresses.etcd-0: must be host:port or host, IPv6 in brackets (found "http://etcd-0:2379")',
  },
  {
    name: 'an address for an invalid pod name',
    spec: withMembers({ addresses: { 'Etcd 0': 'etcd-0:2379' } }),
    field: 'spec.members.addresses',
    problem: 'spec.members.addresses["Etcd 0"]: the key must be a DNS subdomain: lower-case letters, digits, - and .',
    cel: true,
  },
  {
    name: 'an unknown leader policy',
    spec: withPolicy({ leader: 'Refuse' }),
    field: 'spec.policy.leader',
    problem: 'spec.policy.leader: must be Deny or HandOff (found "Refuse")',
  },
  {
    name: 'an unknown quorum policy',
    spec: withPolicy({ quorum: 'enforce' }),
    field: 'spec.policy.quorum',
    problem: 'spec.policy.quorum: must be Enforce or Warn (found "enforce")',
  },
  {
    name: 'an unknown value of policy.unknown',
    spec: withPolicy({ unknown: true }),
    field: 'spec.policy.unknown',
    problem: 'spec.policy.unknown: must be Deny or Allow or AllowUntilSeen (found true)',
  },
  {
    name: 'a maxRaftLag of 0',
    spec: withPolicy({ maxRaftLag: 0 }),
    field: 'spec.policy.maxRaftLag',
    problem: 'spec.policy.maxRaftLag: must be at least 1 (found 0)',
  },
  {
    name: 'a file at a path that is not absolute',
    spec: withFiles({ configMap: 'hello', mountPath: 'etc/config' }),
    field: 'spec.inject.files[0].mountPath',
    problem: `spec.inject.files[0].mountPath: ${NO_PATH} (found "etc/config")`,
  },
  {
    name: 'a file at a path with a colon',
    spec: withFiles({ configMap: 'hello', mountPath: '/etc:config' }),
    field: 'spec.inject.files[0].mountPath',
    problem: `spec.inject.files[0].mountPath: ${NO_PATH} (found "/etc:config")`,
  },
  {
    name: 'a file at the root',
    spec: withFiles({ configMap: 'hello', mountPath: '/' }),
    field: 'spec.inject.files[0].mountPath',
    problem: `spec.inject.files[0].mountPath: ${NO_PATH} (found "/")`,
  },
  {
    name: 'a file at a path with ..',
    spec: withFiles({ configMap: 'hello', mountPath: '/etc/../config' }),
    field: 'spec.inject.files[0].mountPath',
    problem: `spec.inject.files[0].mountPath: ${NO_PATH} (found "/etc/../config")`,
  },
  {
    name: 'a file from an invalid ConfigMap name',
    spec: withFiles({ configMap: 'Hello', mountPath: '/etc/config' }),
    field: 'spec.inject.files[0].configMap',
    problem:
      'spec.inject.files[0].configMap: must be a DNS subdomain: lower-case letters, digits, - and . (found "Hello")',
  },
  {
    name: 'two files at one path',
    spec: withFiles({ configMap: 'one', mountPath: '/etc/config' }, { configMap: 'other', mountPath: '/etc/config' }),
    field: 'spec.inject.files[1]',
    problem: 'spec.inject.files[1].mountPath: must differ from the mountPath of every other file (found "/etc/config")',
  },
  {
    name: 'too many files',
    spec: withFiles(...Array.from({ length: 17 }, (_, at) => ({ configMap: 'hello', mountPath: `/etc/${at}` }))),
    field: 'spec.inject.files',
    problem: 'spec.inject.files: must have at most 16 entries',
  },
  {
    name: 'a grace period of 0',
    spec: { selector, inject: { terminationGracePeriodSeconds: 0 } },
    field: 'spec.inject.terminationGracePeriodSeconds',
    problem: 'spec.inject.terminationGracePeriodSeconds: must be at least 1 (found 0)',
  },
  {
    name: 'a blank caller in handOff',
    spec: withPolicy({ handOff: ['Evictions', '  '] }),
    field: 'spec.policy.handOff[1]',
    problem: 'spec.policy.handOff[1]: must not begin or end with whitespace (found "  ")',
  },
  {
    name: 'an empty caller in handOff',
    spec: withPolicy({ handOff: [''] }),
    field: 'spec.policy.handOff[0]',
    problem: 'spec.policy.handOff[0]: must not be empty (found "")',
  },
  {
    name: 'a group without a name',
    spec: withPolicy({ handOff: ['group:'] }),
    field: 'spec.policy.handOff[0]',
    problem: 'spec.policy.handOff[0]: needs the name of a group right after group: (found "group:")',
    cel: true,
  },
  {
    name: 'a misspelled Evictions',
    spec: withPolicy({ handOff: ['Eviction'] }),
    field: 'spec.policy.handOff[0]',
    problem:
      'spec.policy.handOff[0]: looks like a misspelled keyword: write Evictions or Controllers (found "Eviction")',
    cel: true,
  },
  {
    name: 'controllers in lower case',
    spec: withPolicy({ handOff: ['Evictions', 'controllers'] }),
    field: 'spec.policy.handOff[1]',
    problem:
      'spec.policy.handOff[1]: looks like a misspelled keyword: write Evictions or Controllers (found "controllers")',
    cel: true,
  },
  {
    name: 'an exemption of all evictions',
    spec: withPolicy({ exempt: ['kate', 'Evictions'] }),
    field: 'spec.policy.exempt[1]',
    problem: 'spec.policy.exempt[1]: is not a user: exempt callers by user name, or by group:NAME (found "Evictions")',
    cel: true,
  },
  {
    name: 'an exemption of a group without a name',
    spec: withPolicy({ exempt: ['group:'] }),
    field: 'spec.policy.exempt[0]',
    problem: 'spec.policy.exempt[0]: needs the name of a group right after group: (found "group:")',
    cel: true,
  },
  {
    name: 'a string instead of a list',
    spec: withPolicy({ handOff: 'Evictions' }),
    field: 'spec.policy.handOff',
    problem: 'spec.policy.handOff: must be array (found "Evictions")',
  },
  {
    name: 'null for a selector',
    spec: { selector: null },
    field: 'spec.selector',
    problem: 'spec.selector: must be object (found null)',
  },
];

/** Specs that no server refuses, but that select nothing: only we say so. */
export const UNMEETABLE_SPECS: readonly {
  readonly name: string;
  readonly spec: unknown;
  readonly problem: string;
}[] = [
  {
    name: 'an invalid label key',
    spec: { selector: { matchLabels: { 'app name': 'etcd' } } },
    problem:
      'spec.selector.matchLabels["app name"]: the key must be a label key: letters, digits, -, _ and ., at most 63; optionally prefixed by a DNS subdomain and /',
  },
  {
    name: 'two values for one label',
    spec: {
      selector: {
        matchLabels: { app: 'etcd' },
        matchExpressions: [{ key: 'app', operator: 'In', values: ['web', 'api'] }],
      },
    },
    problem: 'spec.selector: no pod can meet all of its requirements for the label app',
  },
  {
    name: 'a label that must be there and must not',
    spec: {
      selector: {
        matchExpressions: [
          { key: 'app', operator: 'Exists' },
          { key: 'app', operator: 'DoesNotExist' },
        ],
      },
    },
    problem: 'spec.selector: no pod can meet all of its requirements for the label app',
  },
  {
    name: 'a value that is excluded as well',
    spec: {
      selector: {
        matchLabels: { app: 'etcd' },
        matchExpressions: [{ key: 'app', operator: 'NotIn', values: ['etcd'] }],
      },
    },
    problem: 'spec.selector: no pod can meet all of its requirements for the label app',
  },
];
