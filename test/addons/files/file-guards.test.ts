import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { formatProblem } from '../../../src/addons/files/document.ts';
import { loadGuardFiles, watchGuardFiles, type Fingerprints } from '../../../src/addons/files/file-guards.ts';
import { CertificateAuthority, type Certificate } from '../../harness/network/certificates.ts';

let folder: string;
let authority: CertificateAuthority;
let client: Certificate;
let other: Certificate;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'etcd-guard-files-'));
  authority = await CertificateAuthority.create();
  client = await authority.issue({ commonName: 'client' });
  other = await authority.issue({ commonName: 'other' });
});
afterAll(() => rm(folder, { recursive: true, force: true }));

async function writeGuardFile(name: string, content: string): Promise<string> {
  const path = join(folder, name);
  await writeFile(path, content);
  return path;
}

function guard(name: string, members: Readonly<Record<string, unknown>> = {}): string {
  return JSON.stringify({
    apiVersion: 'etcd-guard.io/v1alpha1',
    kind: 'EtcdGuard',
    metadata: { name },
    spec: { members: { addresses: { 'etcd-0': 'h' }, ...members } },
  });
}

async function listProblems(...files: readonly string[]): Promise<readonly string[]> {
  const { problems = [] } = await loadGuardFiles(files);
  return problems.map(formatProblem).map((text) => text.replaceAll(`${folder}/`, ''));
}

async function loadOne(path: string) {
  const { guards = [], problems } = await loadGuardFiles([path]);
  const [first] = guards;
  if (first === undefined) throw new Error(JSON.stringify(problems));
  return first;
}

describe('EtcdGuard files', () => {
  test('are read together, in the given order', async () => {
    const one = await writeGuardFile('one.yaml', `${guard('a')}\n---\n${guard('b')}`);
    const two = await writeGuardFile('two.yaml', guard('c'));
    const { guards = [] } = await loadGuardFiles([one, two]);
    expect(guards.map(({ document }) => document.metadata.name)).toEqual(['a', 'b', 'c']);
    expect(guards[0]?.settings).toEqual({ tls: null, auth: null });
  });

  test('may not define an EtcdGuard twice, in one file or in two', async () => {
    const one = await writeGuardFile('one.yaml', `---\n---\n${guard('a')}\n---\n${guard('a')}`);
    const two = await writeGuardFile('two.yaml', guard('a'));
    expect(await listProblems(one, two)).toEqual([
      'one.yaml: document 3: metadata.name: default/a is defined already, in one.yaml document 2',
      'two.yaml: document 1: metadata.name: default/a is defined already, in one.yaml document 3',
    ]);
  });

  test('report a missing file beside the problems of the others', async () => {
    const broken = await writeGuardFile('broken.yaml', 'kind: [');
    const missing = join(folder, 'missing.yaml');
    expect(await listProblems(missing, folder, broken)).toEqual([
      "missing.yaml: can't be read (ENOENT)",
      `${folder}: can't be read (EISDIR)`,
      expect.stringMatching(/^broken\.yaml: document 1: line 1, column/),
    ]);
  });
});

describe('files that an EtcdGuard names', () => {
  test('are read without the trailing newline of a user name or password', async () => {
    const path = await writeGuardFile(
      'auth.yaml',
      guard('a', {
        auth: {
          usernameFile: await writeGuardFile('username', 'root\n'),
          passwordFile: await writeGuardFile('password', ' hunter2 \r\n'),
        },
        tls: {
          caFile: await writeGuardFile('ca.crt', authority.cert),
          certFile: await writeGuardFile('tls.crt', client.cert),
          keyFile: await writeGuardFile('tls.key', client.key),
          serverName: '{pod}.etcd',
        },
      }),
    );
    expect((await loadOne(path)).settings).toEqual({
      auth: { username: 'root', password: ' hunter2 ' },
      tls: {
        ca: Buffer.from(authority.cert),
        cert: Buffer.from(client.cert),
        key: Buffer.from(client.key),
        serverName: '{pod}.etcd',
      },
    });
  });

  test('are each named if they can’t be read', async () => {
    const path = await writeGuardFile(
      'gone.yaml',
      `---\n---\n${guard('a', {
        auth: { usernameFile: join(folder, 'nobody'), passwordFile: folder },
        tls: { caFile: join(folder, 'no-ca') },
      })}`,
    );
    expect([...(await listProblems(path))].sort()).toEqual([
      `gone.yaml: document 2: spec.members.auth.passwordFile: can't read ${folder} (EISDIR)`,
      "gone.yaml: document 2: spec.members.auth.usernameFile: can't read nobody (ENOENT)",
      "gone.yaml: document 2: spec.members.tls.caFile: can't read no-ca (ENOENT)",
    ]);
  });

  test.each([
    ['a key of another certificate', () => ({ cert: client.cert, key: other.key })],
    ['a broken key', () => ({ cert: client.cert, key: 'hunter2' })],
    ['a broken certificate', () => ({ cert: 'hunter2', key: client.key })],
    ['a truncated key', () => ({ cert: client.cert, key: client.key.slice(0, client.key.length / 2) })],
    ['an empty key', () => ({ cert: client.cert, key: '' })],
    ['a broken CA', () => ({ ca: 'hunter2', ...client })],
    ['an empty CA', () => ({ ca: '', ...client })],
  ])('are rejected with %s, without quoting their content', async (_, made) => {
    const { ca = authority.cert, cert, key }: { ca?: string; cert: string; key: string } = made();
    const tls = {
      caFile: await writeGuardFile('ca.crt', ca),
      certFile: await writeGuardFile('tls.crt', cert),
      keyFile: await writeGuardFile('tls.key', key),
    };
    const problems = await listProblems(await writeGuardFile('tls.yaml', guard('a', { tls })));
    expect(problems).toEqual([expect.stringMatching(/^tls\.yaml: document 1: spec\.members\.tls: unusable/)]);
    const secret = client.key.split('\n')[1] ?? 'hunter2';
    expect(problems.join()).not.toContain('hunter2');
    expect(problems.join()).not.toContain(secret);
  });
});

describe('the connection settings', () => {
  test('change when the content of a named file does, but not with the port', async () => {
    const path = await writeGuardFile('key.yaml', guard('a', { tls: { caFile: join(folder, 'key-ca') } }));
    await writeGuardFile('key-ca', authority.cert);
    const first = await loadOne(path);
    await writeGuardFile('key.yaml', guard('a', { tls: { caFile: join(folder, 'key-ca') }, port: 1 }));
    expect((await loadOne(path)).settings).toEqual(first.settings);
    await writeGuardFile('key-ca', (await CertificateAuthority.create()).cert);
    expect((await loadOne(path)).settings).not.toEqual(first.settings);
  });

  test('distinguish TLS without files from no TLS', async () => {
    const plain = await loadOne(await writeGuardFile('plain.yaml', guard('a')));
    const tls = await loadOne(await writeGuardFile('tls-only.yaml', guard('a', { tls: {} })));
    expect(tls.settings).not.toEqual(plain.settings);
  });
});

test('a file that changes between its load and the start of the server is loaded again', async () => {
  const files = [await writeGuardFile('early.yaml', guard('first'))];
  const read: Fingerprints = new Map();
  await loadGuardFiles(files, read);
  await writeGuardFile('early.yaml', guard('second'));
  const { promise, resolve: onLoaded, reject: onBroken } = Promise.withResolvers();
  const following = watchGuardFiles(files, read, { onLoaded, onInvalid: onBroken });
  expect(await promise.finally(() => following.stop())).toMatchObject([{ document: { metadata: { name: 'second' } } }]);
});
