import { execa } from 'execa';
import { spawn } from 'node:child_process';
import { createServer } from 'node:net';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { createInterface } from 'node:readline/promises';
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import { parse } from 'yaml';
import { z } from 'zod';
import packageJson from '../../package.json' with { type: 'json' };
import { leaderRefusal } from '../harness/guard/admission-webhook.ts';
import { CertificateAuthority } from '../harness/network/certificates.ts';
import { runProgram } from '../harness/guard/command-line.ts';
import { startEtcdCluster, type CommandResult, type EtcdCluster } from '../harness/etcd/etcd-cluster.ts';
import { guardFile, guardFor } from '../harness/guard/guard-process.ts';
import { findFreePort, startSilentListener } from '../harness/network/loopback.ts';
import { ManagedProcess } from '../harness/processes/managed-process.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';
import { until } from '../harness/processes/until.ts';

function runEtcdGuard(...args: readonly string[]): Promise<CommandResult> {
  return runProgram(args);
}

let directory: TemporaryDirectory;

beforeAll(async () => {
  directory = await createTemporaryDirectory('command-line-test');
});

afterAll(() => directory.remove());

async function writeTempFile(name: string, content: string | Buffer): Promise<string> {
  const path = join(directory.path, name);
  await writeFile(path, content);
  return path;
}

const itemsSchema = z.object({
  items: z.tuple([
    z.object({
      status: z.object({
        healthyVoters: z.number(),
        members: z.array(z.looseObject({ pod: z.string() })),
      }),
    }),
  ]),
});

/** A guard of pods that nobody answers for. */
const NOBODY = {
  apiVersion: 'etcd-guard.io/v1alpha1',
  kind: 'EtcdGuard',
  metadata: { name: 'nobody', namespace: 'default' },
  spec: { members: { addresses: { 'etcd-0': '127.0.0.1:1', 'etcd-1': '127.0.0.1:1' } } },
};

/** A file with that guard, which lets go what it can't judge. */
function writeAllowingFile(): Promise<string> {
  const spec = { ...NOBODY.spec, policy: { unknown: 'Allow' } };
  return writeTempFile('allowing.yaml', guardFile({ ...NOBODY, spec }));
}

describe('usage', () => {
  test('repeats a wrong argument without its control characters', async () => {
    const { exitCode, stderr } = await runEtcdGuard('status', '--context', 'a', '--\u001B[2J\u202Eb');
    expect(exitCode).toBe(2);
    expect(stderr).toContain("etcd-guard: unknown option '-- [2J b'\n");
  });

  test('prints its version', async () => {
    expect(await runEtcdGuard('--version')).toStrictEqual({
      exitCode: 0,
      stdout: `etcd-guard ${packageJson.version}\n`,
      stderr: '',
    });
  });

  test.each([
    ['help serve', /^Usage: etcd-guard serve/],
    ['explain quorumatrisk', /^QuorumAtRisk: /],
  ])('prints %s', async (line, printed) => {
    const { exitCode, stdout, stderr } = await runEtcdGuard(...line.split(' '));
    expect({ exitCode, stderr }).toStrictEqual({ exitCode: 0, stderr: '' });
    expect(stdout).toMatch(printed);
  });

  test.each<[string, string[], string]>([
    [
      'an unknown command',
      ['restart'],
      "etcd-guard: unknown command 'restart'; the commands are init, serve, status, check, wait, handoff, replace, restore, explain, completion\nTry: etcd-guard --help\n",
    ],
    [
      'several problems at once',
      ['serve', '--listen=nowhere', '--tls-cert=a', '--log-level=loud', '--frobnicate', 'word'],
      [
        "etcd-guard: unknown option '--frobnicate'",
        "etcd-guard: unexpected argument 'word'",
        "etcd-guard: --listen must be HOST:PORT (found 'nowhere')",
        'etcd-guard: --tls-cert and --tls-key must be used together',
        "etcd-guard: --log-level must be one of debug, info, warn, error (found 'loud')",
        'Try: etcd-guard serve --help\n',
      ].join('\n'),
    ],
  ])('refuses %s with exit code 2', async (_, args, stderr) => {
    expect(await runEtcdGuard(...args)).toStrictEqual({ exitCode: 2, stdout: '', stderr });
  });
});

describe('guard files', () => {
  const WRONG = `
apiVersion: etcd-guard.io/v1alpha1
kind: EtcdGuard
metadata: {name: Etcd_1, namespace: default}
spec:
  members:
    port: 70000
    addresses: {etcd-0: "not an address"}
    tls: {certFile: client.crt}
  policy: {quorum: Maybe, leeway: 1}
---
apiVersion: v1
kind: Pod
metadata: {name: pod}
spec: {}
`;

  test.each(['serve', 'status'])('%s names every problem with its path', async (command) => {
    const file = await writeTempFile('wrong.yaml', WRONG);
    const absent = join(directory.path, 'absent.yaml');
    const result = await runEtcdGuard(command, `--guards=${file}`, `--guards=${absent}`);
    expect(result).toMatchObject({ exitCode: 2, stdout: '' });
    expect(result.stderr.trimEnd().split('\n')).toStrictEqual([
      `etcd-guard: ${file}: document 1: metadata.name: must be a DNS subdomain: lower-case letters, digits, - and . (found "Etcd_1")`,
      `etcd-guard: ${file}: document 1: spec.members.port: must be at most 65535 (found 70000)`,
      `etcd-guard: ${file}: document 1: spec.members.tls: certFile and keyFile must be set together`,
      `etcd-guard: ${file}: document 1: spec.members.addresses.etcd-0: must be host:port or host, IPv6 in brackets (found "not an address")`,
      `etcd-guard: ${file}: document 1: spec.policy.quorum: must be Enforce or Warn (found "Maybe")`,
      `etcd-guard: ${file}: document 1: spec.policy.leeway: unknown field`,
      `etcd-guard: ${file}: document 2: apiVersion: must be etcd-guard.io/v1alpha1 (found "v1")`,
      `etcd-guard: ${file}: document 2: kind: must be EtcdGuard (found "Pod")`,
      `etcd-guard: ${file}: document 2: spec.members: is missing (object)`,
      `etcd-guard: ${absent}: can't be read (ENOENT)`,
    ]);
  });
});

describe('serve', () => {
  test('keeps running when nobody reads its log, and exits on SIGTERM', async () => {
    const file = await writeTempFile('unread.yaml', guardFile(NOBODY));
    const certificate = await (
      await CertificateAuthority.create('unread')
    ).issueFiles(directory.path, 'unread', { commonName: 'etcd-guard', names: ['127.0.0.1'] });
    const options = [
      `--guards=${file}`,
      '--listen=127.0.0.1:0',
      '--metrics-listen=127.0.0.1:0',
      '--shutdown-delay=0s',
      // So that all that it logs is read before nobody reads.
      `--tls-cert=${certificate.certFile}`,
      `--tls-key=${certificate.keyFile}`,
    ];
    const serving = spawn(process.execPath, [inject('program'), 'serve', ...options], {
      stdio: ['ignore', 'pipe', 'ignore'],
      timeout: 30_000,
      killSignal: 'SIGKILL',
    });
    const ended = once(serving, 'exit');
    const http = await until('it listens', async () => {
      for await (const line of createInterface({ input: serving.stdout })) {
        const at = /"http":"([^"]+)","msg":"listening"/.exec(line)?.[1];
        if (at !== undefined) return at;
      }
      return undefined;
    });
    serving.stdout.destroy();
    expect((await fetch(`http://${http}/healthz`)).status).toBe(200);
    serving.kill('SIGTERM');
    expect(await ended).toStrictEqual([0, null]);
  });

  test('exits with 1 when its port is taken, and names it', async () => {
    const server = createServer().listen(await findFreePort(), '127.0.0.1');
    await once(server, 'listening');
    const address = server.address();
    const port = typeof address === 'object' ? address?.port : undefined;
    const guards = await writeTempFile('nobody.yaml', guardFile(NOBODY));
    const args = ['serve', `--guards=${guards}`, `--listen=127.0.0.1:${port}`];
    const { exitCode, stderr } = await runEtcdGuard(...args, '--metrics-listen=127.0.0.1:0');
    expect({ exitCode, stderr }).toStrictEqual({
      exitCode: 1,
      stderr: `etcd-guard: 127.0.0.1:${port} is already in use by another process\n`,
    });
    server.close();
  });

  test('exits with 1 without its certificate', async () => {
    const guards = await writeTempFile('nobody.yaml', guardFile(NOBODY));
    const absent = join(directory.path, 'absent');
    const result = await runEtcdGuard(
      'serve',
      `--guards=${guards}`,
      `--tls-cert=${absent}.crt`,
      `--tls-key=${absent}.key`,
      '--listen=127.0.0.1:0',
      '--metrics-listen=127.0.0.1:0',
    );
    expect(result).toMatchObject({ exitCode: 1, stdout: '' });
    expect(result.stderr).toMatch(new RegExp(`^etcd-guard: ${absent}\\.(crt|key) can't be read: .*ENOENT.*\n$`));
  });
});

describe('against a real cluster', () => {
  let cluster: EtcdCluster;
  let guards: string;

  beforeAll(async () => {
    cluster = await startEtcdCluster();
    // Two documents here, and more in another file.
    const other = { ...NOBODY, metadata: { name: 'other', namespace: 'elsewhere' } };
    guards = await writeTempFile('guards.yaml', guardFile(guardFor(cluster), other));
  });

  afterAll(() => cluster.stop());

  async function readRoles() {
    const leader = await cluster.waitForLeader();
    const followers = await cluster.listFollowers();
    const { term } = (await cluster.readStatus(leader.name)) ?? {};
    return { leader, followers, term: Number(term) };
  }

  describe('check', () => {
    test('prints what a delete of the leader would get, and exits with 1', async () => {
      const { leader, followers, term } = await readRoles();
      const result = await runEtcdGuard('check', leader.name, `--guards=${guards}`, '-o', 'yaml');
      expect(result).toMatchObject({ exitCode: 1, stderr: '' });
      expect(result.stdout).toMatch(/^pod: /);
      expect(parse(result.stdout)).toStrictEqual({
        pod: leader.name,
        namespace: 'default',
        guard: 'etcd',
        operation: 'delete',
        decision: 'deny',
        reason: 'LeaderProtected',
        message: leaderRefusal(leader, term, followers),
        warnings: [],
        leader: leader.id,
        term,
        healthy: 3,
        voters: 3,
        quorum: 2,
      });
    });

    test('allows a follower', async () => {
      const { leader, followers, term } = await readRoles();
      const { name = '', id } = followers[0] ?? {};
      const result = await runEtcdGuard('check', name, `--guards=${guards}`, '-o', 'json');
      expect(result).toMatchObject({ exitCode: 0, stderr: '' });
      expect(JSON.parse(result.stdout)).toStrictEqual({
        pod: name,
        namespace: 'default',
        guard: 'etcd',
        operation: 'delete',
        decision: 'allow',
        reason: 'Spared',
        message: `${name} follows in etcd cluster default/etcd, and 2 healthy voters would be left without it (member ${id}, term ${term}; 3/3 voters healthy, quorum 2).`,
        warnings: [
          `Don't delete another member of etcd cluster default/etcd until ${name} is healthy again: 2 healthy voters remain, the minimum.`,
        ],
        leader: leader.id,
        term,
        healthy: 3,
        voters: 3,
        quorum: 2,
      });
    });

    test('says that an eviction of the leader would move leadership, and does not', async () => {
      const { leader, followers } = await readRoles();
      const result = await runEtcdGuard('check', leader.name, '--eviction', `--guards=${guards}`);
      expect(result).toMatchObject({ exitCode: 0, stderr: '' });
      expect(result.stdout).toMatch(/^allow \(Spared\): .*\n {2}leader: .*\n( {2}.*\n)+Warning: /);
      expect(result.stdout).toContain(`\n  without ${leader.name}: `);
      const names = followers.map(({ name }) => name).join('|');
      expect(result.stdout).toMatch(
        new RegExp(
          `^Warning: Leadership of etcd cluster default/etcd would be moved from ${leader.name} to (${names}) first\\.$`,
          'm',
        ),
      );
      expect((await cluster.waitForLeader()).id).toBe(leader.id);
    });

    test('keeps its exit code when its output pipe is closed', async () => {
      const { leader } = await readRoles();
      const command = `"$0" "$1" check "$2" "--guards=$3" | true; echo "\${PIPESTATUS[0]}"`;
      const words = [process.execPath, inject('program'), leader.name, guards];
      const result = await execa('bash', ['-c', command, ...words], { reject: false });
      expect({ stdout: result.stdout, stderr: result.stderr }).toStrictEqual({
        stdout: '1',
        stderr: '',
      });
    });

    test('reports NotGuarded for a pod that no EtcdGuard names', async () => {
      const args = ['check', 'web-0', '-n', 'shop', `--guards=${guards}`, '-o', 'json'];
      const result = await runEtcdGuard(...args);
      expect(result).toMatchObject({ exitCode: 0, stderr: '' });
      expect(JSON.parse(result.stdout)).toStrictEqual({
        pod: 'web-0',
        namespace: 'shop',
        guard: null,
        operation: 'delete',
        decision: 'allow',
        reason: 'NotGuarded',
        message: expect.stringMatching(
          /^No EtcdGuard names a pod web-0 in namespace shop, so it is not protected\. Pods that are named: .*etcd-0/,
        ),
        warnings: [],
        leader: null,
        term: null,
        healthy: null,
        voters: null,
        quorum: null,
      });
    });

    test('exits with 3 if etcd can’t be judged, even if the policy allows the deletion', async () => {
      const result = await runEtcdGuard('check', 'etcd-0', `--guards=${await writeAllowingFile()}`, '-o', 'json');
      expect(result).toMatchObject({ exitCode: 3, stderr: '' });
      expect(JSON.parse(result.stdout)).toMatchObject({
        decision: 'allow',
        reason: 'Unverifiable',
        leader: null,
        voters: null,
      });
    });
  });

  describe('status', () => {
    const CONDITION_TIME = expect.stringMatching(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d/) as unknown;

    test('prints the cluster, and what each pod would get, as JSON', async () => {
      const { leader } = await readRoles();
      const result = await runEtcdGuard('status', `--guards=${guards}`, '-o', 'json');
      expect(result).toMatchObject({ exitCode: 0, stderr: '' });
      expect(JSON.parse(result.stdout)).toStrictEqual({
        items: [
          {
            apiVersion: 'etcd-guard.io/v1alpha1',
            kind: 'EtcdGuard',
            metadata: { name: 'etcd', namespace: 'default' },
            spec: {
              members: {
                port: cluster.members[0]?.port,
                addresses: Object.fromEntries(cluster.members.map(({ name, address }) => [name, address])),
              },
              policy: {
                leader: 'Deny',
                handOff: ['Evictions', 'Controllers'],
                quorum: 'Enforce',
                unknown: 'Deny',
                maxRaftLag: 1000,
              },
            },
            status: {
              leader: leader.name,
              voters: 3,
              expectedVoters: null,
              healthyVoters: 3,
              health: '3/3',
              quorum: 2,
              disruptionsAllowed: 1,
              reason: null,
              members: expect.toSatisfy((members: readonly { readonly pod: string }[]) => members.length === 3),
              conditions: [
                {
                  type: 'Reachable',
                  status: 'True',
                  reason: 'QuorumAnswers',
                  message: 'a quorum of voters agrees on the member list',
                  lastTransitionTime: CONDITION_TIME,
                },
                {
                  type: 'Healthy',
                  status: 'True',
                  reason: 'AllVotersHealthy',
                  message: 'a leader is confirmed and all voters are healthy',
                  lastTransitionTime: CONDITION_TIME,
                },
                {
                  type: 'Accepted',
                  status: 'True',
                  reason: 'Accepted',
                  message: 'protects 3 pods',
                  lastTransitionTime: CONDITION_TIME,
                },
                {
                  type: 'Resilient',
                  status: 'True',
                  reason: 'LossTolerated',
                  message: 'there are enough voters to lose one, and no learner is behind',
                  lastTransitionTime: CONDITION_TIME,
                },
              ],
              lastCheckTime: CONDITION_TIME,
              quorumSeenTime: null,
              mode: null,
            },
            pods: cluster.members.map(({ name }) => ({
              pod: name,
              decision: name === leader.name ? 'deny' : 'allow',
              reason: name === leader.name ? 'LeaderProtected' : 'Spared',
              message: expect.stringContaining(name),
            })),
          },
        ],
      });
      const [{ status }] = itemsSchema.parse(JSON.parse(result.stdout)).items;
      const { members } = status;
      expect(members.toSorted((a, b) => a.pod.localeCompare(b.pod))).toStrictEqual(
        cluster.members.map(({ name, id }) => ({
          pod: name,
          name,
          id,
          role: id === leader.id ? 'Leader' : 'Follower',
          health: 'Healthy',
          lag: 0,
        })),
      );
    });

    test('prints tables by default', async () => {
      const { leader } = await readRoles();
      const result = await runEtcdGuard('status', 'etcd', `--guards=${guards}`);
      expect(result).toMatchObject({ exitCode: 0, stderr: '' });
      const rows = cluster.members.map(({ name }) =>
        name === leader.name
          ? `${name}  Leader    Healthy  0    deny (LeaderProtected)`
          : `${name}  Follower  Healthy  0    allow (Spared)`,
      );
      expect(result.stdout).toBe(
        [
          'GUARD         LEADER  HEALTHY  QUORUM  DISRUPTIONS ALLOWED',
          `default/etcd  ${leader.name}  3/3      2       1`,
          '',
          'POD     ROLE      HEALTH   LAG  DELETE NOW',
          ...rows,
          '',
        ].join('\n'),
      );
    });

    test('exits with 3 if one of several clusters can’t be judged', async () => {
      const all = await runEtcdGuard('status', '-A', `--guards=${guards}`);
      expect(all).toMatchObject({ exitCode: 3, stderr: '' });
      expect(all.stdout).toContain('default/etcd');
      expect(all.stdout).toMatch(/elsewhere\/other +\? +\? +\? +0 +NoAgreedMemberList\n/);
    });

    test('is not blocked by a member that never answers', async () => {
      const silent = await startSilentListener();
      const [first] = cluster.members;
      const addresses = { [first?.name ?? '']: silent.address };
      const file = await writeTempFile('silent.yaml', guardFile(guardFor(cluster, { addresses })));
      const result = await runEtcdGuard('status', `--guards=${file}`, '-o', 'json');
      expect(result.stderr).toBe('');
      const [{ status }] = itemsSchema.parse(JSON.parse(result.stdout)).items;
      expect(status.healthyVoters).toBe(2);
      await silent.close();
    });

    test('-o name prints names that kubectl accepts', async () => {
      expect(await runEtcdGuard('status', `--guards=${guards}`, '-o', 'name')).toStrictEqual({
        exitCode: 0,
        stdout: 'etcdguard.etcd-guard.io/etcd\n',
        stderr: '',
      });
    });

    test('--watch prints changes line by line, and exits quietly when its output is closed', async () => {
      const { leader, followers } = await readRoles();
      const args = [inject('program'), 'status', '--watch', `--guards=${guards}`];
      const watching = spawn(process.execPath, args, { timeout: 60_000, killSignal: 'SIGKILL' });
      const ended = once(watching, 'exit');
      let output = '';
      for (const stream of [watching.stdout, watching.stderr]) {
        stream.on('data', (chunk: Buffer) => (output += chunk.toString()));
      }
      await until('the table', () => output.includes('DELETE NOW'));
      const next = followers[0]?.name ?? '';
      await cluster.moveLeader(next);
      const change = `default/etcd: leader ${next} (was ${leader.name})`;
      await until(change, () => output.includes(change));
      watching.stdout.destroy();
      // Only a write tells that the reader has gone.
      await cluster.moveLeader(leader.name);
      expect(await ended).toStrictEqual([0, null]);
      // No terminal: nothing that would clear one, and no table again.
      expect(output).not.toContain('\u001B');
      expect(output.split('DELETE NOW')).toHaveLength(2);
      expect(output).not.toMatch(/EPIPE|etcd-guard: /);
    });
  });

  describe('handoff', () => {
    test('moves leadership to the healthy follower while the other one hangs', async () => {
      const { leader, followers } = await readRoles();
      const [hanging = '', fit] = followers.map(({ name }) => name);
      cluster.pauseMember(hanging);
      // Two of three are a quorum.
      const moved = await runEtcdGuard('handoff', '--yes', `--guards=${guards}`);
      cluster.resumeMember(hanging);
      expect(moved).toStrictEqual({
        exitCode: 0,
        stdout: `default/etcd: leadership moved from ${leader.name} to ${fit}\n`,
        stderr: '',
      });
      await cluster.waitHealthy();
    });
  });

  describe('wait', () => {
    test('returns as soon as leadership has moved away from the pod', async () => {
      const {
        leader: { name },
        followers,
      } = await readRoles();
      const args = ['wait', name, '--for=deletable', '--timeout=1m', `--guards=${guards}`];
      const waiting = await ManagedProcess.start(process.execPath, [inject('program'), ...args]);
      await waiting.waitForOutput(/waiting: deny \(LeaderProtected\): .*\n/);
      await cluster.moveLeader(followers[0]?.name ?? '');
      await expect(waiting.exit).resolves.toStrictEqual({ code: 0, signal: null });
      expect(waiting.output).toMatch(new RegExp(`\nallow \\(Spared\\): ${name} follows in .*\n$`));
    });

    test('has an example in its help that gets past the leader', async () => {
      const { stdout: help } = await runEtcdGuard('wait', '--help');
      const [loop = ''] = /^ +for pod in .*?done$/ms.exec(help) ?? [];
      // The last --timeout wins, so a loop that is stuck ends before the test does.
      const script = `etcd-guard() { "$NODE" "$PROGRAM" "$@" --guards="$GUARDS" --timeout=15s >&2; }
        kubectl() { echo "$3"; }
        ${loop}`;
      const env = { NODE: process.execPath, PROGRAM: inject('program'), GUARDS: guards };
      const { stdout } = await execa('bash', ['-c', script], { env, lines: true });
      expect(stdout).toEqual(['etcd-0', 'etcd-1', 'etcd-2']);
    });

    test('says once what it waits for, does not count Unverifiable as deletable, and exits with 1 on timeout', async () => {
      const args = ['wait', 'etcd-0', `--guards=${await writeAllowingFile()}`, '--for=deletable'];
      const result = await runEtcdGuard(...args, '--timeout=3s');
      expect(result).toMatchObject({ exitCode: 1, stdout: '' });
      expect(result.stderr).toMatch(
        /^etcd-guard: waiting: allow \(Unverifiable\): [^\n]+\netcd-guard: etcd-0 was not deletable within 3 s\n$/,
      );
    });

    test('exits at once and quietly on Ctrl-C', async () => {
      const { leader } = await readRoles();
      const args = ['wait', leader.name, `--guards=${guards}`, '--for=deletable', '--timeout=10m'];
      const waiting = await ManagedProcess.start(process.execPath, [inject('program'), ...args]);
      await waiting.waitForOutput(/waiting: .*\n/);
      await expect(waiting.kill('SIGINT')).resolves.toStrictEqual({ code: 130, signal: null });
      expect(waiting.output.trimEnd().split('\n')).toHaveLength(1);
    });
  });
});
