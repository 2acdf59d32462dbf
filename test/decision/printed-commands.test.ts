import { readFileSync } from 'node:fs';
import { execa } from 'execa';
import { describe, expect, test } from 'vitest';
import { getClusterView } from '../../src/decision/decide.ts';
import { formatEtcdctl } from '../../src/decision/messages/etcdctl.ts';
import { REPAIR_ANCHORS, REPLACEMENT_ANCHORS } from '../../src/decision/messages/repair-page.ts';
import { buildReplaceAdvice } from '../../src/decision/messages/replace-member.ts';
import type { Guard } from '../../src/decision/situation.ts';
import { guardSpec } from '../../src/kubernetes/guards/guard-resource-schema.ts';
import { getPodFacts, toLivePod } from '../../src/kubernetes/members/live-pod.ts';
import { getTemplateUpdate } from '../../src/kubernetes/members/stateful-set.ts';
import { parseStatefulSet } from '../../src/objects/kinds.ts';
import { parsePod } from '../../src/objects/pod.ts';
import { podObject } from '../fakes/kubernetes-objects.ts';
import { buildCluster } from './described-cluster.ts';
import { parse } from './dsl.ts';

const SPEC = guardSpec.parse({ selector: { matchLabels: { app: 'etcd' } } });
const LINK = ['replace it: see docs/members.md'];

const TLS = {
  ETCD_LISTEN_CLIENT_URLS: 'https://0.0.0.0:2379',
  ETCD_ADVERTISE_CLIENT_URLS: 'https://$(POD).etcd:2379',
  ETCD_TRUSTED_CA_FILE: '/tls/ca.crt',
  ETCD_CERT_FILE: '/tls/server.crt',
  ETCD_KEY_FILE: '/tls/server.key',
};

interface Setup {
  /** Variables of etcd's container, in addition to those of a plain etcd. */
  readonly env?: Readonly<Record<string, string>>;
  readonly container?: object;
  readonly guard?: Partial<Guard>;
  readonly ownerKind?: string;
  readonly statefulSet?: object | null;
  /** The claim's name, instead of one from a volumeClaimTemplate. `POD` stands for the pod's name. */
  readonly claim?: string;
  /** The state of etcd, in the words of dsl.ts. */
  readonly state?: string;
}

/** Returns the setup that the guard reads from such a pod. */
function readSetup(name: string, { env, container, ownerKind, claim }: Setup) {
  const variables = {
    POD: name,
    ETCD_DATA_DIR: '/data/etcd',
    ETCD_LISTEN_CLIENT_URLS: 'http://0.0.0.0:2379',
    ...env,
  };
  const etcd = {
    name: 'server',
    command: ['etcd'],
    env: Object.entries(variables).map(([key, value]) => ({ name: key, value })),
    volumeMounts: ['data', 'wal'].map((volume) => ({ name: volume, mountPath: `/${volume}` })),
    ...container,
  };
  const volumes = ['data', 'wal'].map((volume) => ({
    name: volume,
    persistentVolumeClaim: { claimName: claim?.replace('POD', name) ?? `${volume}-${name}` },
  }));
  const spec = { containers: [{ name: 'proxy' }, etcd], volumes };
  const options = { spec, owner: 'db', ...(ownerKind && { ownerKind }) };
  const pod = toLivePod(parsePod(podObject(name, options)));
  const setup = pod && getPodFacts(pod, SPEC).setup;
  if (!setup) throw new Error('it is no pod of etcd');
  return setup;
}

function buildSituation(setup: Setup) {
  const cluster = buildCluster(parse(`delete ${setup.state ?? 'voters=(a*,b,c)'} target=c`));
  const { guards, pods } = cluster.situation;
  return {
    ...cluster.situation,
    guards: guards.map((guard) => ({ ...guard, ...setup.guard })),
    pods: pods.map((pod) => ({ ...pod, setup: readSetup(pod.name, setup) })),
    answers: cluster.answers(cluster.leader),
  };
}

function withStrategy(updateStrategy: object) {
  return { spec: { updateStrategy } };
}

function adviseReplacing(setup: Setup) {
  const situation = buildSituation(setup);
  const view = getClusterView(situation);
  const member = view?.members.find(({ name }) => name === 'c');
  const statefulSet =
    setup.statefulSet === null
      ? null
      : parseStatefulSet({
          metadata: { name: 'db' },
          ...withStrategy({ rollingUpdate: { partition: 0 } }),
          ...setup.statefulSet,
        });
  const templateUpdate = statefulSet === null ? undefined : getTemplateUpdate(statefulSet);
  return buildReplaceAdvice('replace it', member, { situation, view, templateUpdate });
}

/** Prints each call with `|` between its arguments. A Secret's key holds its own address, and a blank. */
const KUBECTL = `kubectl() {
  if [ "$3 $4" = 'get secret' ]; then printf '%s %s' "$5" "$7" | base64; else (IFS='|'; echo "$*"); fi
}`;

/** Runs the command in a shell, and returns its calls of kubectl. */
async function paste(command = 'false'): Promise<readonly string[]> {
  const { stdout } = await execa('bash', ['-c', `${KUBECTL}\n${command}`]);
  return stdout.split('\n');
}

/** Returns the options that etcdctl receives. */
async function pasteEtcdctl(setup: Setup): Promise<readonly string[]> {
  const [call = ''] = await paste(formatEtcdctl(buildSituation(setup), 'a', 'alarm list'));
  const [, options] = /^-n\|default\|exec\|a\|-c\|server\|--\|etcdctl\|(.*)alarm\|list$/.exec(call) ?? [];
  return options?.split('|').slice(0, -1) ?? [call];
}

describe('etcdctl', () => {
  const ENDPOINT = '--endpoints=https://a.etcd:2379';
  const SERVER = ['--cert=/tls/server.crt', '--key=/tls/server.key'];

  test.each<[string, Setup, readonly string[]]>([
    ['a plain etcd', {}, []],
    ['another port', { env: { ETCD_LISTEN_CLIENT_URLS: 'http://[::]:4001' } }, ['--endpoints=http://127.0.0.1:4001']],
    [
      'no listener on loopback',
      {
        env: {
          ETCD_LISTEN_CLIENT_URLS: 'http://10.0.0.1:2379',
          ETCD_ADVERTISE_CLIENT_URLS: 'http://a:2379',
        },
      },
      ['--endpoints=http://a:2379'],
    ],
    ['TLS', { env: TLS }, [ENDPOINT, '--cacert=/tls/ca.crt', ...SERVER]],
    [
      'TLS with a plain listener on loopback',
      { env: { ...TLS, ETCD_LISTEN_CLIENT_URLS: 'https://10.0.0.1:2379,http://localhost:2379' } },
      [],
    ],
    [
      'one CA for clients and peers',
      {
        env: {
          ...TLS,
          ETCD_PEER_TRUSTED_CA_FILE: '/tls/ca.crt',
          ETCD_PEER_CERT_FILE: '/p.crt',
          ETCD_PEER_KEY_FILE: '/p.key',
        },
      },
      [ENDPOINT, '--cacert=/tls/ca.crt', '--cert=/p.crt', '--key=/p.key'],
    ],
    [
      'TLS without a trusted CA',
      { env: { ...TLS, ETCD_TRUSTED_CA_FILE: '' } },
      ['--endpoints=https://127.0.0.1:2379', '--insecure-transport=false', '--insecure-skip-tls-verify'],
    ],
    [
      'options that its variables already set',
      { env: { ...TLS, ETCDCTL_CACERT: '/ca', ETCDCTL_ENDPOINTS: 'a:2379' } },
      SERVER,
    ],
    [
      'TLS in a config file',
      { env: { ETCD_CONFIG_FILE: '/etcd.yaml' }, guard: { usesTls: true } },
      ['--endpoints=URL', '--cacert=FILE', '--cert=FILE', '--key=FILE'],
    ],
    [
      'a config file, and variables for etcdctl',
      { env: { ETCD_CONFIG_FILE: '/etcd.yaml', ETCDCTL_CACERT: '/ca' }, guard: { usesTls: true } },
      [],
    ],
    [
      'a path with shell metacharacters',
      { env: { ...TLS, ETCD_TRUSTED_CA_FILE: "/it's `id`; $HOME" } },
      [ENDPOINT, "--cacert=/it's `id`; $HOME", ...SERVER],
    ],
  ])('has the options for %s', async (_, setup, options) => {
    expect(await pasteEtcdctl(setup)).toEqual(options);
  });

  test('logs in with the Secret of the EtcdGuard, unless the container names a user', async () => {
    const password = { name: 'login', key: 'root.txt' };
    const guard = { login: { user: "o'brien", password } };
    expect(await pasteEtcdctl({ guard })).toEqual([String.raw`--user=o'brien:login jsonpath={.data.root\.txt}`]);
    expect(await pasteEtcdctl({ guard, env: { ETCDCTL_USER: 'root:x' } })).toEqual([]);
  });

  test('is not run in a stand-in', () => {
    const situation = buildSituation({ guard: { membersRunOnNodes: true } });
    expect(formatEtcdctl(situation, 'a', 'alarm list')).toBe('etcdctl alarm list');
  });
});

describe('the printed command that replaces a member', () => {
  const REMOVE = '-n|default|exec|a|-c|server|--|etcdctl|member|remove|c0';
  const CLAIM = '-n|default|delete|pvc|data-c|--wait=false';
  const ADD = '-n|default|exec|a|-c|server|--|etcdctl|member|add|c|--peer-urls=http://c:2380';
  const STATE = '-n|default|set|env|statefulset/db|-c|server|ETCD_INITIAL_CLUSTER_STATE=existing';
  const POD = '-n|default|delete|pod|c|--now|--ignore-not-found|--wait=false';
  const HOLD =
    '-n|default|patch|statefulset/db|-p|{"spec":{"updateStrategy":{"type":"OnDelete","rollingUpdate":null}}}';
  const BITNAMI = { image: 'bitnami/etcd:3.6.4', command: [] };
  const NEW = { ETCD_INITIAL_CLUSTER_STATE: 'new' };

  test.each<[string, Setup, readonly string[]]>([
    [
      'starts no rollout, and replaces the outdated pod before its PVC',
      { env: NEW },
      [HOLD, STATE, REMOVE, POD, CLAIM, POD, ADD],
    ],
    [
      'leaves the template alone when it already has the state existing',
      { container: { command: ['etcd', '--initial-cluster-state=existing'] } },
      [REMOVE, CLAIM, POD, ADD],
    ],
    [
      'needs no partition if the strategy has none',
      { statefulSet: withStrategy({ type: 'RollingUpdate' }) },
      [HOLD, STATE, REMOVE, POD, CLAIM, POD, ADD],
    ],
    [
      'deletes the PVC of the WAL, too',
      { env: { ETCD_WAL_DIR: '/wal/etcd' } },
      [HOLD, STATE, REMOVE, POD, CLAIM.replace('data-c', 'data-c|wal-c'), POD, ADD],
    ],
    ["leaves member add to Bitnami's script", { container: BITNAMI }, [REMOVE, CLAIM, POD]],
    [
      'recognises Bitnami’s script in a renamed image',
      { container: { image: 'mine', command: [] }, env: { ETCD_ON_K8S: 'yes' } },
      [REMOVE, CLAIM, POD],
    ],
    [
      'sets the state when an older Bitnami chart has one',
      { container: BITNAMI, env: NEW },
      [HOLD, STATE, REMOVE, CLAIM, POD],
    ],
  ])('%s', async (_, setup, calls) => {
    expect(await paste(adviseReplacing(setup)[1])).toEqual(calls);
  });

  test.each<[string, Setup]>([
    ['the state is a flag', { container: { command: ['etcd', '--initial-cluster-state=new'] } }],
    ['a config file has the settings', { env: { ETCD_CONFIG_FILE: '/etcd.yaml' } }],
    ['a script manages members', { container: { command: ['sh', '-c', 'etcdctl member add $POD; exec etcd'] } }],
    ['an unknown program starts etcd', { container: { command: ['/start.sh'] } }],
    ['its StatefulSet was not read', { statefulSet: null }],
    ['a partition keeps the old template', { statefulSet: withStrategy({ rollingUpdate: { partition: 3 } }) }],
    ['all pods would be recreated', { statefulSet: withStrategy({ type: 'Recreate' }) }],
    [
      'an operator owns the StatefulSet',
      {
        statefulSet: {
          metadata: {
            name: 'db',
            ownerReferences: [{ apiVersion: 'example.com/v1', kind: 'Etcd', name: 'db', uid: '1' }],
          },
        },
      },
    ],
    ['an operator owns the pod', { ownerKind: 'EtcdMember' }],
    ['the data is not on a PVC', { env: { ETCD_DATA_DIR: '/tmp/etcd' } }],
    ['all members share the PVC', { claim: 'shared' }],
    ['no volumeClaimTemplate would recreate the PVC', { claim: 'POD-data' }],
    ['another member is down', { state: 'voters=(a*,b,c,d,e) silent=(e)' }],
    ["another member's PVC is being deleted", { state: 'voters=(a*,b,c,d,e) losing=(e)' }],
  ])('is replaced by a link to the docs when %s', (_, setup) => {
    expect(adviseReplacing(setup)).toEqual(LINK);
  });

  test('says how to set the update strategy back, if it changes that', () => {
    expect(adviseReplacing({ env: NEW })[0]).toMatch(
      /OnDelete.*#resume-rolling-updates.*#update-the-chart-or-the-manifests/,
    );
    expect(adviseReplacing({ env: { ETCD_INITIAL_CLUSTER_STATE: 'existing' } })[0]).toBe('replace it');
  });

  test("says why Bitnami's image allows no pause", () => {
    expect(adviseReplacing({ container: BITNAMI })[0]).toMatch(/don't split the line.* old volume/);
  });

  test('deletes a PVC for the WAL that is mounted inside the data directory', () => {
    const volumeMounts = [
      { name: 'data', mountPath: '/data' },
      { name: 'wal', mountPath: '/data/etcd/member/wal' },
    ];
    const [, command] = adviseReplacing({ container: { volumeMounts } });
    expect(command).toContain(' delete pvc data-c wal-c ');
  });
});

test.each([
  ['docs/repair.md', REPAIR_ANCHORS],
  ['docs/members.md', REPLACEMENT_ANCHORS],
])('%s has each section that messages name', (path, named) => {
  const page = readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8');
  const anchors = page
    .match(/(?<=^##+ ).+/gm)
    ?.map((title) => title.toLowerCase().replaceAll("'", '').replaceAll(' ', '-'));
  const kept = page.match(/(?<=<a id=")[^"]+/g);
  expect([anchors, kept].flat()).toEqual(expect.arrayContaining([...named]));
});
