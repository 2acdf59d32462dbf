import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { loadGuardFiles } from '../../../src/addons/files/file-guards.ts';
import { CertificateAuthority, type Certificate } from '../../harness/network/certificates.ts';
import { SAVED } from '../../text/saved.ts';

const GUARD = `# für pässword
apiVersion: etcd-guard.io/v1alpha1
kind: EtcdGuard
metadata: {name: etcd}
spec:
  members:
    addresses: {etcd-0: 'h:1'}
    tls: {caFile: DIR/ca.crt, certFile: DIR/tls.crt, keyFile: DIR/tls.key}
    auth: {usernameFile: DIR/username, passwordFile: DIR/password}
`;

let directory: string;
let authority: CertificateAuthority;
let pair: Certificate;

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'etcd-guard-'));
  authority = await CertificateAuthority.create();
  pair = await authority.issue({ commonName: 'client' });
});
afterAll(() => rm(directory, { recursive: true }));

function getPath(name: string): string {
  return join(directory, name);
}

function splitLines(pem: unknown): readonly string[] {
  return String(pem).trim().split(/\r?\n/);
}

describe.each(Object.entries(SAVED))('files saved as %s', (_, save) => {
  beforeAll(async () => {
    const files = {
      'guards.yaml': GUARD.replaceAll('DIR', directory),
      'ca.crt': authority.cert,
      'tls.crt': pair.cert,
      'tls.key': pair.key,
      username: 'root\n',
      password: 'pässword €\n',
    };
    for (const [name, text] of Object.entries(files)) await writeFile(getPath(name), save(text));
  });

  test('are read correctly: EtcdGuard, certificates, user name and password', async () => {
    const { guards = [], problems } = await loadGuardFiles([getPath('guards.yaml')]);
    expect(problems).toBeUndefined();
    expect(guards[0]?.settings.auth).toEqual({ username: 'root', password: 'pässword €' });
    expect(splitLines(guards[0]?.settings.tls?.ca)).toEqual(splitLines(authority.cert));
    expect(splitLines(guards[0]?.settings.tls?.key)).toEqual(splitLines(pair.key));
  });
});

test.each([
  ['Latin-1', Buffer.from('pässword', 'latin1')],
  ['UTF-16 without a byte-order mark', Buffer.from('password', 'utf16le')],
])('rejects a password file in %s', async (_, content) => {
  const guards = join(directory, 'guards.yaml');
  await writeFile(guards, GUARD.replaceAll('DIR', directory));
  await writeFile(join(directory, 'password'), content);
  const { problems = [] } = await loadGuardFiles([guards]);
  expect(problems.map(({ path, message }) => `${path}: ${message}`)).toEqual([
    'spec.members.auth.passwordFile: the file is not in UTF-8: save it as UTF-8',
  ]);
});

test('rejects an EtcdGuard file in UTF-16 without a byte-order mark, and says why', async () => {
  await writeFile(getPath('unmarked.yaml'), Buffer.from(GUARD, 'utf16le'));
  const { problems = [] } = await loadGuardFiles([getPath('unmarked.yaml')]);
  expect(problems[0]?.message).toContain('save the file as UTF-8');
});
