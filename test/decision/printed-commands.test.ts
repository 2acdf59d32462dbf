import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { execa } from 'execa';
import { describe, expect, onTestFinished, test } from 'vitest';
import { getClusterView } from '../../src/decision/decide.ts';
import { formatEtcdctl, formatShellNote } from '../../src/decision/messages/etcdctl.ts';
import { REPLACEMENT_ANCHORS } from '../../src/decision/messages/repair-page.ts';
import { buildReplaceAdvice } from '../../src/decision/messages/replace-command.ts';
import type { Guard } from '../../src/decision/situation.ts';
import { guardSpec } from '../../src/kubernetes/guards/guard-resource-schema.ts';
import { getPodFacts, toLivePod } from '../../src/kubernetes/members/live-pod.ts';
import { parsePod } from '../../src/objects/pod.ts';
import { podObject } from '../fakes/kubernetes-objects.ts';
import { buildCluster } from './described-cluster.ts';
import { parse } from './dsl.ts';

const SPEC = guardSpec.parse({ selector: { matchLabels: { app: 'etcd' } } });
const LINK = ['replace it: see docs/repair/members.md'];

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
  /** The state of etcd, in the words of dsl.ts. */
  readonly state?: string;
}

/** Returns the setup that the guard reads from such a pod. */
function readSetup(name: string, { env, container, ownerKind }: Setup) {
  const variables = {
    POD: name,
    ETCD_LISTEN_CLIENT_URLS: 'http://0.0.0.0:2379',
    ...env,
  };
  const etcd = {
    name: 'server',
    command: ['etcd'],
    env: Object.entries(variables).map(([key, value]) => ({ name: key, value })),
    ...container,
  };
  const spec = { containers: [{ name: 'proxy' }, etcd] };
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

function adviseReplacing(setup: Setup) {
  const situation = buildSituation(setup);
  return buildReplaceAdvice('replace it', 'c', { situation, view: getClusterView(situation) });
}

/** Prints each call with `|` between its arguments. */
const KUBECTL = `kubectl() { (IFS='|'; echo "$*"); }`;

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

const LOGIN = { user: "o'brien", password: { name: 'login', key: 'root.txt' } };
const PASSWORD = String.raw` hunter2 "it's" $HOME:%s\n `;

/** Serves the Secret of LOGIN, runs what `exec` is given, and prints the arguments of each call to standard error. */
const KUBECTL_WITH_POD = String.raw`kubectl() {
  echo "$*" >&2
  case "$*" in
    *'get secret login -o jsonpath={.data.root\.txt}') printf %s "$PASSWORD" | base64 ;;
    *'get secret login -o jsonpath={.data.user}') printf admin | base64 ;;
    *' exec -i '*) until [ "$1" = -- ]; do shift; done; shift; ETCDCTL_PASSWORD=stale "$@" ;;
  esac
}`;

/** Runs the command with an etcdctl that reports its login and its arguments. */
async function pasteWithPassword(command: string) {
  const directory = mkdtempSync(join(tmpdir(), 'etcd-guard-etcdctl-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const etcdctl = String.raw`printf '%s\n' "$ETCDCTL_USER$ETCDCTL_PASSWORD" "$@"`;
  writeFileSync(join(directory, 'etcdctl'), `#!/bin/sh\n${etcdctl}\n`, { mode: 0o755 });
  const env = { PASSWORD, PATH: directory + delimiter + process.env['PATH'] };
  const { stdout, stderr } = await execa('bash', ['-c', `${KUBECTL_WITH_POD}\n${command}`], { env });
  const [login, ...args] = stdout.split('\n');
  return { login, args, kubectlArgs: stderr };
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

  test('needs no shell if the container names a user', async () => {
    const setup = { guard: { login: LOGIN }, env: { ETCDCTL_USER: 'root:x' } };
    expect(await pasteEtcdctl(setup)).toEqual([]);
    expect(formatShellNote(buildSituation(setup), 'a')).toBe('');
  });

  test.each<[string, Setup, string]>([
    ['a user name', { guard: { login: LOGIN } }, "o'brien"],
    ['a user from a Secret', { guard: { login: { ...LOGIN, user: { name: 'login', key: 'user' } } } }, 'admin'],
    ['TLS', { guard: { login: LOGIN }, env: TLS }, "o'brien"],
  ])('gets the password, which is in no argument of kubectl, with %s', async (_, setup, user) => {
    const { login, args, kubectlArgs } = await pasteWithPassword(
      formatEtcdctl(buildSituation(setup), 'a', 'alarm list'),
    );
    expect(kubectlArgs).not.toContain('hunter2');
    expect(login).toBe(`${user}:${PASSWORD}`);
    expect(args).toEqual([...(await pasteEtcdctl({ ...setup, guard: {} })), 'alarm', 'list']);
  });

  test('is not run in a stand-in', () => {
    const situation = buildSituation({ guard: { membersRunOnNodes: true } });
    expect(formatEtcdctl(situation, 'a', 'alarm list')).toBe('etcdctl alarm list');
  });
});

describe('the command that replaces a member', () => {
  const COMMAND = 'etcd-guard replace c -n default';

  test.each<[string, Setup]>([
    ['a follower', {}],
    ['the leader', { state: 'voters=(a,b,c*)' }],
    ['a member that is down', { state: 'voters=(a*,b,c) silent=(c)' }],
    ['a member whose state is a flag', { container: { command: ['etcd', '--initial-cluster-state=new'] } }],
  ])('is printed for %s, with where it runs and how to install it', (_, setup) => {
    expect(adviseReplacing(setup)).toEqual([
      expect.stringMatching(/^replace it: run .*your own machine.*docs\/reference\/command-line\.md#install/),
      COMMAND,
    ]);
  });

  test.each(['b', 'c', 'a,b,c'])('follows a snapshot while the PVCs of %s are being deleted', (pods) => {
    expect(adviseReplacing({ state: `voters=(a*,b,c) losing=(${pods})` })).toEqual([
      expect.stringMatching(/save a snapshot .*, then run/),
      COMMAND,
    ]);
  });

  test.each<[string, Setup]>([
    ['no StatefulSet owns the pod', { ownerKind: 'ReplicaSet' }],
    ['the EtcdGuard comes from a file', { guard: { podsFrom: 'addresses' } }],
    ['the pod is a stand-in', { guard: { membersRunOnNodes: true } }],
    ['etcd has two voters', { state: 'voters=(a*,c)' }],
    ['etcd has a learner', { state: 'voters=(a*,b,c) learners=(d)' }],
    ['etcd has no leader', { state: 'voters=(a,b,c)' }],
    ['another member is down', { state: 'voters=(a*,b,c,d,e) silent=(e)' }],
  ])('gives way to a link to the docs when %s', (_, setup) => {
    expect(adviseReplacing(setup)).toEqual(LINK);
  });
});

test.each([['docs/repair/members.md', REPLACEMENT_ANCHORS]])(
  '%s has each section that messages name',
  (path, named) => {
    const page = readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8');
    const anchors = page
      .match(/(?<=^##+ ).+/gm)
      ?.map((title) => title.toLowerCase().replaceAll("'", '').replaceAll(' ', '-'));
    const kept = page.match(/(?<=<a id=")[^"]+/g);
    expect([anchors, kept].flat()).toEqual(expect.arrayContaining([...named]));
  },
);
