// kubectl and etcd-guard read the same kubeconfig, and must send the same credentials.
import { execa } from 'execa';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { connectKubernetes } from '../../src/kubernetes/api/client.ts';
import { CertificateAuthority } from '../harness/network/certificates.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';
import { findCurrentKubectl } from '../harness/programs/current-kubectl.ts';
import { answerWith, FakeApiServer } from '../kubernetes/api/fake-api-server.ts';

const PLUGIN = 'apiVersion: client.authentication.k8s.io/v1beta1, command: ./plugin';
const SCRIPT = `#!/bin/sh
printf '{"kind":"ExecCredential","apiVersion":"client.authentication.k8s.io/v1beta1","status":{"token":"(%s)(%s)"}}' "\${TENANT-unset}" "$*"`;

interface Parts {
  readonly cluster?: string;
  readonly user?: string;
  /** Another entry in each of the three lists. */
  readonly entry?: string;
  /** Lines after the selected user. */
  readonly end?: string;
}

let directory: TemporaryDirectory;
let server: FakeApiServer;
let kubectl: string;

beforeAll(async () => {
  const authority = await CertificateAuthority.create();
  [directory, server] = await Promise.all([createTemporaryDirectory('kubeconfig'), FakeApiServer.start(authority)]);
  kubectl = await findCurrentKubectl();
  server.handle = answerWith(200, { minor: '34' });
  await writeFile(join(directory.path, 'ca.crt'), authority.cert);
  await writeFile(join(directory.path, 'plugin'), SCRIPT, { mode: 0o755 });
});
afterAll(() => Promise.all([server.stop(), directory.remove()]));

function format({
  cluster = 'certificate-authority: ca.crt',
  user = 'token: own',
  entry = '',
  end = '',
}: Parts): string {
  return `shared: [&first {token: first}, &second {token: second}, &plugin {${PLUGIN}, args: [shared]}]
current-context: main
clusters:
- {name: main, cluster: {server: "${server.url}", ${cluster}}}
${entry}
contexts:
- {name: main, context: {cluster: main, user: me}}
${entry}
users:
${entry}
- {name: me, user: {${user}}}
${end}
`;
}

/** Returns the different credentials since the last call. A wrapper of kubectl may first ask for the server's version. */
function takeAuthorizations(): readonly (string | undefined)[] {
  return [...new Set(server.requests.splice(0).map(({ headers }) => headers.authorization))];
}

const MANY_USERS = Array.from({ length: 200 }, (_, index) => `- {name: user-${index}, user: {exec: *plugin}}`);

test.each<[string, Parts, token: string]>([
  ['a merge key', { user: '<<: *first' }, 'first'],
  ['a key after a merge', { user: 'exec: {<<: *plugin, args: [own]}' }, '(unset)(own)'],
  ['a key before a merge', { user: 'token: own, <<: *first' }, 'first'],
  ['a merge of a list', { user: '<<: [*first, *second]' }, 'first'],
  ['two merges', { user: '<<: *first, <<: *second' }, 'second'],
  ['a merge within a merge', { user: '<<: {<<: *second}' }, 'second'],
  ['a merge in another user', { end: '- {name: other, user: {exec: {<<: *plugin}}}' }, 'own'],
  ['hundreds of aliases', { end: MANY_USERS.join('\n') }, 'own'],
  ['a variable without a value', { user: `exec: {${PLUGIN}, env: [{name: TENANT}]}` }, '()()'],
  ['a null variable in another user', { end: '- {name: other, user: {exec: {env: [{name: A, value: }]}}}' }, 'own'],
  ['a null argument', { user: `exec: {${PLUGIN}, args: [a, null, b]}` }, '(unset)(a  b)'],
  ['null groups and extras', { end: '- {name: other, user: {as-groups: [null], as-user-extra: {a: }}}' }, 'own'],
  ['entries with only a name', { entry: '- name: other' }, 'own'],
  ['empty entries', { entry: '-' }, 'own'],
  ['a repeated key', { user: 'token: first, token: last' }, 'last'],
  ['a second document', { end: '---\ncurrent-context: other' }, 'own'],
  ['a binary value', { user: `token: !!binary ${btoa('own')}` }, 'own'],
  ['yes for true', { cluster: 'insecure-skip-tls-verify: yes' }, 'own'],
])('a kubeconfig with %s is read as kubectl reads it', async (_, parts, token) => {
  const file = join(directory.path, 'config');
  await writeFile(file, format(parts));
  server.requests.length = 0;
  await execa(kubectl, ['--kubeconfig', file, 'get', '--raw=/version'], { input: '' });
  expect(takeAuthorizations()).toEqual([`Bearer ${token}`]);
  const api = await connectKubernetes({ kind: 'kubeconfig', files: [file], environment: process.env });
  onTestFinished(() => api.close());
  await api.readMinorVersion(60_000);
  expect(takeAuthorizations()).toEqual([`Bearer ${token}`]);
});
