import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, expect, inject, test } from 'vitest';
import { stringify } from 'yaml';
import { CertificateAuthority } from '../harness/network/certificates.ts';
import { deleteReview, guardFile, startGuard } from '../harness/guard/guard-process.ts';
import { startSilentListener, type Listener } from '../harness/network/loopback.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';
import { until } from '../harness/processes/until.ts';
import { Random } from '../fuzz/random.ts';
import { RogueMember } from '../fuzz/rogue-member.ts';

/** Stands in every place that holds a secret, and nowhere else; each place has its own. */
const CANARY = /CANARY[A-Za-z0-9]*/g;

let directory: TemporaryDirectory;
let key: string;
let cert: string;
/** The part of a private key that nothing may show: its longest line. */
let keyLine: string;
let silent: Listener;
let rogue: RogueMember;

beforeAll(async () => {
  directory = await createTemporaryDirectory('canaries');
  const authority = await CertificateAuthority.create('canaries');
  ({ cert, key } = await authority.issue({ commonName: 'client' }));
  keyLine = key.split('\n')[1] ?? '';
  silent = await startSilentListener();
  rogue = await RogueMember.start();
});
afterAll(async () => {
  await silent.close();
  await rogue.close();
  await directory.remove();
});

async function writeSecret(name: string, content: string): Promise<string> {
  const path = join(directory.path, name);
  await writeFile(path, content);
  return path;
}

/** Every secret that stands in one of these texts. */
function findLeaks(...texts: readonly string[]): readonly string[] {
  const all = texts.join('\n');
  const whole = all.includes(keyLine) ? ['a private key'] : [];
  return [...new Set(all.match(CANARY) ?? []), ...whole];
}

async function runCli(...args: readonly string[]): Promise<string> {
  const { stdout, stderr } = await execa(process.execPath, [inject('program'), ...args], {
    reject: false,
    timeout: 60_000,
    env: { HOME: directory.path, KUBECONFIG: '' },
  });
  return `${stdout}\n${stderr}`;
}

test('the leak detector finds a planted password and a private key', () => {
  expect(findLeaks(`a CANARYpassword b ${key}`)).toEqual(['CANARYpassword', 'a private key']);
  expect(keyLine.length).toBeGreaterThan(40);
});

test('serve leaks no secret in its output, logs, metrics or answers, whatever fails', async () => {
  const members = {
    addresses: { 'etcd-0': rogue.address, 'etcd-1': silent.address, 'etcd-2': '127.0.0.1:1' },
    auth: {
      usernameFile: await writeSecret('username', 'root\n'),
      passwordFile: await writeSecret('password', 'CANARYpassword\n'),
    },
  };
  const tls = {
    caFile: await writeSecret('ca.crt', cert),
    certFile: await writeSecret('client.crt', cert),
    keyFile: await writeSecret('client.key', key),
  };
  const document = (name: string, more: object) => ({
    apiVersion: 'etcd-guard.io/v1alpha1',
    kind: 'EtcdGuard',
    metadata: { name, namespace: name },
    spec: { members: { ...members, ...more } },
  });
  const token = await writeSecret('token', 'CANARYmetricstoken\n');
  const guard = await startGuard({
    program: inject('program'),
    guards: guardFile(document('plain', {}), document('secured', { tls })),
    args: ['--log-level=debug', `--metrics-token-file=${token}`],
    env: { CANARY: 'CANARYenvironment', ETCDCTL_PASSWORD: 'CANARYetcdctl' },
  });
  const said: string[] = [];
  try {
    rogue.play(
      {
        id: 1n,
        leader: 1n,
        members: [{ id: 1n, name: 'etcd-0', address: rogue.address }],
        since36: true,
      },
      new Random(7),
      2,
    );
    for (let round = 0; round < 12; round += 1) {
      for (const namespace of ['plain', 'secured']) {
        const review = deleteReview(`etcd-${round % 3}`, { namespace });
        said.push(JSON.stringify(await guard.post(review, '?timeout=1s')));
      }
    }
    const countComplaints = (): number => guard.log.filter(({ msg }) => String(msg).includes('unusable')).length;
    // Files that hold what belongs elsewhere, or are broken. An empty password hides the faults of TLS files.
    for (const [name, content] of [
      ['client.key', `${key.slice(0, 90)}CANARYbrokenkey`],
      ['client.crt', key],
      ['password', ''],
      ['token', 'CANARY with blanks in it'],
    ] as const) {
      const before = countComplaints();
      await writeSecret(name, content);
      await until(`the broken ${name} is noticed`, () => countComplaints() > before);
    }
    const complaints = countComplaints();
    await writeFile(
      guard.guardsFile,
      stringify(document('plain', { auth: { password: 'CANARYinline' }, tls: { keyFile: key } })),
    );
    await until('the wrong guards are noticed', () => countComplaints() > complaints);
    for (const path of ['/metrics', '/', '/readyz', '/nothing', '/events', '/status.json']) {
      for (const headers of [{}, { authorization: 'Bearer CANARYmetricstoken' }]) {
        const controller = new AbortController();
        const response = await fetch(`${guard.url}${path}`, { headers, signal: controller.signal });
        const reader = response.body?.getReader();
        const first = await reader?.read();
        said.push(JSON.stringify([...response.headers]), Buffer.from(first?.value ?? []).toString());
        controller.abort();
      }
    }
    said.push(guard.process.output);
  } finally {
    await guard.stop();
  }
  expect(said.join('').length).toBeGreaterThan(10_000);
  expect(findLeaks(...said)).toEqual([]);
}, 240_000);

test('the commands leak no secret from a kubeconfig or a file', async () => {
  const kubeconfig = (user: object, server = `https://${silent.address}`) => ({
    apiVersion: 'v1',
    kind: 'Config',
    clusters: [
      {
        name: 'c',
        cluster: { server, 'certificate-authority-data': Buffer.from(cert).toString('base64') },
      },
    ],
    users: [{ name: 'u', user }],
    contexts: [{ name: 'x', context: { cluster: 'c', user: 'u' } }],
    'current-context': 'x',
  });
  const users: readonly object[] = [
    { token: 'CANARYtoken' },
    { token: 'CANARY\nbroken' },
    { username: 'u', password: 'CANARYbasic' },
    {
      'client-certificate-data': Buffer.from(cert).toString('base64'),
      'client-key-data': Buffer.from(`${key}CANARYkey`).toString('base64'),
    },
    {
      'client-certificate-data': Buffer.from('CANARYcert').toString('base64'),
      'client-key-data': 'CANARYnotbase64',
    },
    { tokenFile: await writeSecret('tokenfile', 'CANARYtokenfile') },
    {
      exec: {
        apiVersion: 'client.authentication.k8s.io/v1',
        command: '/bin/sh',
        args: ['-c', 'echo CANARYexecerr >/dev/null; echo \'{"status":{"token":"CANARYexec"}}\'; exit 3'],
        env: [{ name: 'T', value: 'CANARYenv' }],
      },
    },
    { token: { CANARYkeyofmap: 1 } },
  ];
  const said: string[] = [];
  for (const [nth, user] of users.entries()) {
    const server = `https://${nth % 2 === 0 ? 'user:CANARYurl@' : ''}127.0.0.1:1`;
    const file = await writeSecret(`kubeconfig-${nth}`, stringify(kubeconfig(user, server)));
    said.push(await runCli('status', `--kubeconfig=${file}`, '--via=direct'));
  }
  const broken = await writeSecret('broken-kubeconfig', `users: [CANARYbroken\n  - {token: "CANARYline\n`);
  said.push(await runCli('check', 'etcd-0', `--kubeconfig=${broken}`));
  const guards = await writeSecret(
    'guards-with-secrets.yaml',
    `spec: {members: {auth: {passwordFile: "CANARY\\nfile"}}}\n`,
  );
  said.push(await runCli('status', `--guards=${guards}`));
  const good = await writeSecret(
    'good-guards.json',
    JSON.stringify({
      apiVersion: 'etcd-guard.io/v1alpha1',
      kind: 'EtcdGuard',
      metadata: { name: 'etcd' },
      spec: { members: { addresses: { 'etcd-0': '127.0.0.1:1' } } },
    }),
  );
  for (const options of [
    [`--metrics-token-file=${await writeSecret('blanks', 'CANARY with blanks')}`],
    [`--client-ca=${await writeSecret('no-authority', key)}`],
    [`--metrics-tls-cert=${await writeSecret('no-certificate', key)}`, `--metrics-tls-key=${good}`],
  ]) {
    said.push(await runCli('serve', `--guards=${good}`, ...options));
  }
  expect(said.filter((text) => !text.includes('etcd-guard: '))).toEqual([]);
  expect(findLeaks(...said)).toEqual([]);
}, 240_000);
