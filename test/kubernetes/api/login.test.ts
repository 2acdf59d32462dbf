import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { orApiError } from '../../../src/kubernetes/api/api.ts';
import { connectKubernetes } from '../../../src/kubernetes/api/client.ts';
import { untypedResource } from '../../../src/kubernetes/api/resources.ts';
import { captureOutput } from '../../cli/capture-output.ts';
import { CertificateAuthority } from '../../harness/network/certificates.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../../harness/processes/reaper.ts';
import { until } from '../../harness/processes/until.ts';
import { answerWith, FakeApiServer, object } from './fake-api-server.ts';

const MAPS = untypedResource('/api/v1', 'configmaps', 'default');
const MS = 3_000;
const PRINT_TOKEN = `echo '{"status":{"token":"secret"}}'`;
const authority = await CertificateAuthority.create();

let directory: TemporaryDirectory;
let server: FakeApiServer;

beforeEach(async () => {
  [directory, server] = await Promise.all([createTemporaryDirectory('login'), FakeApiServer.start(authority)]);
  server.handle = answerWith(200, object('a', 1));
});
afterEach(async () => {
  vi.useRealTimers();
  await Promise.all([server.stop(), directory.remove()]);
});

/** Connects as a command without a terminal does. */
async function connect(user: object, loginStreams = captureOutput().streams) {
  const access = await server.access(directory.path, user);
  const api = await connectKubernetes({ ...access, environment: process.env, loginStreams });
  onTestFinished(() => api.close());
  return api;
}

function buildPluginUser(script: string) {
  return { exec: { command: 'sh', args: ['-c', `cd "$0"; ${script}`, directory.path] } };
}

/** Starts a request whose plugin waits for `approve`. Only the test moves the clock. */
async function startSlowLogin(verb: 'get' | 'replace') {
  const api = await connect(buildPluginUser(`until [ -e approved ]; do sleep 0.05; done; ${PRINT_TOKEN}`));
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  const outcome = orApiError(
    verb === 'get' ? api.get(MAPS, 'a', MS) : api.replace(MAPS, object('a', 1), { timeoutMs: MS }),
  );
  await vi.advanceTimersByTimeAsync(0);
  return { outcome, approve: () => writeFile(join(directory.path, 'approved'), '') };
}

test('the time of a login does not count against a read', async () => {
  const { outcome, approve } = await startSlowLogin('get');
  await vi.advanceTimersByTimeAsync(20_000);
  await approve();
  expect(await outcome).toEqual(object('a', 1));
});

test('a read still times out after a slow login', async () => {
  const { outcome, approve } = await startSlowLogin('get');
  await vi.advanceTimersByTimeAsync(20_000);
  await Promise.all([new Promise((resolve) => (server.handle = resolve)), approve()]);
  await vi.advanceTimersByTimeAsync(MS);
  expect(await outcome).toMatchObject({ code: 'timeout' });
});

test('an update, which may hold a reservation, does not wait for a slow login', async () => {
  const { outcome } = await startSlowLogin('replace');
  await vi.advanceTimersByTimeAsync(MS);
  expect(await outcome).toMatchObject({ code: 'login' });
});

test('a plugin has a time limit without a terminal', async () => {
  const { outcome } = await startSlowLogin('get');
  await vi.advanceTimersByTimeAsync(30_000);
  expect(await outcome).toMatchObject({ code: 'login' });
});

test('closing the client ends its plugin', async () => {
  const api = await connect(
    buildPluginUser('trap "echo yes >ended; exit" TERM; echo yes >started; while [ -e started ]; do sleep 0.05; done'),
  );
  const login = api.logIn();
  await until('the plugin runs', () => readFile(join(directory.path, 'started')));
  api.close();
  await login;
  expect(await readFile(join(directory.path, 'ended'), 'utf8')).toBe('yes\n');
});

const WAITING_PLUGIN =
  'trap "echo yes >ended; exit" TERM; echo yes >started; while [ -e started ]; do sleep 0.05; done';

test.each(['a closed client', 'a signal', 'the time limit'])('%s ends the plugin', async (cause) => {
  const { streams, stop } = captureOutput();
  const api = await connect(buildPluginUser(WAITING_PLUGIN), streams);
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  void api.logIn();
  await vi.waitFor(() => readFile(join(directory.path, 'started')), 8_000);
  if (cause === 'a closed client') api.close();
  if (cause === 'a signal') stop.abort();
  if (cause === 'the time limit') await vi.advanceTimersByTimeAsync(30_000);
  vi.useRealTimers();
  await expect.poll(() => readFile(join(directory.path, 'ended'), 'utf8')).toBe('yes\n');
});

test('a plugin is looked up in our PATH, and runs with its own', async () => {
  const args = ['-c', `echo '{"status":{"token":"'$PATH'"}}'`];
  const api = await connect({ exec: { command: 'sh', args, env: [{ name: 'PATH', value: '/plugins' }] } });
  await api.get(MAPS, 'a', MS);
  expect(server.requests).toMatchObject([{ headers: { authorization: 'Bearer /plugins' } }]);
});

test('a login does not wait for a browser that keeps stdout open', async () => {
  const api = await connect(buildPluginUser(`while [ -e kubeconfig ]; do sleep 0.1; done & ${PRINT_TOKEN}`));
  expect(await api.get(MAPS, 'a', MS)).toEqual(object('a', 1));
});

test('a login does not wait for a browser that keeps stderr open', async () => {
  const api = await connect(buildPluginUser(`while [ -e kubeconfig ]; do sleep 0.1; done >/dev/null & ${PRINT_TOKEN}`));
  expect(await api.get(MAPS, 'a', 60_000)).toEqual(object('a', 1));
});

test.each([
  ['prints no JSON', 'printf', 's3cret'],
  ['prints a certificate without its key', 'printf', '{"status":{"clientCertificateData":"s3cret"}}'],
  ['prints a token with a line break', 'printf', JSON.stringify({ status: { token: 's3cret\n' } })],
  ['has a path that leads through a file', './kubeconfig/login', 's3cret'],
])('a plugin that %s fails as a login, and is not quoted', async (_, command, output) => {
  const api = await connect({ exec: { command, args: ['%s', output] } });
  await expect(api.get(MAPS, 'a', MS)).rejects.toMatchObject({
    code: 'login',
    message: expect.not.stringContaining('s3cret'),
  });
});

function buildOidcUser(expiresInSeconds: number) {
  const parts = [{ alg: 'RS256' }, { exp: Date.now() / 1_000 + expiresInSeconds }, 'signature'];
  const token = parts.map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
  const config = { 'id-token': token, 'refresh-token': 'once', 'client-id': 'kubectl', 'idp-issuer-url': server.url };
  return { 'auth-provider': { name: 'oidc', config } };
}

test('an expired OIDC token is named, and its successor is used once kubectl has saved it', async () => {
  const api = await connect(buildOidcUser(-60));
  await expect(api.get(MAPS, 'a', MS)).rejects.toMatchObject({
    code: 'login',
    message: expect.stringMatching(/expired.*kubectl/),
  });
  const renewed = buildOidcUser(3_600);
  await server.access(directory.path, renewed);
  await api.get(MAPS, 'a', 60_000);
  expect(server.requests).toMatchObject([
    { headers: { authorization: `Bearer ${renewed['auth-provider'].config['id-token']}` } },
  ]);
});

/** Returns a provider's settings with each kind of command that client-node would run. The commands create a file. */
function buildProviderCommands() {
  const file = join(directory.path, 'ran');
  return { 'cmd-path': 'touch', 'cmd-args': file, exec: { command: 'touch', args: [file] } };
}

test.each([
  ['gcp', /gke-gcloud-auth-plugin/],
  ['azure', /kubelogin/],
  ['exec', /credential plugin/],
  ['', /credential plugin/],
])('the auth provider %j is rejected before its command runs', async (name, advice) => {
  const connecting = connect({ 'auth-provider': { name, config: buildProviderCommands() } });
  const error = await orApiError(connecting.then((api) => api.get(MAPS, 'a', MS)));
  expect(await readdir(directory.path)).not.toContain('ran');
  expect(error).toMatchObject({ message: expect.stringContaining(`auth-provider '${name}'`) });
  expect(error).toMatchObject({ message: expect.stringMatching(advice) });
  expect(server.requests).toEqual([]);
});

test('the auth provider oidc sends its token, and runs no command', async () => {
  const { config } = buildOidcUser(3_600)['auth-provider'];
  const api = await connect({ 'auth-provider': { name: 'oidc', config: { ...config, ...buildProviderCommands() } } });
  await orApiError(api.get(MAPS, 'a', MS));
  expect(await readdir(directory.path)).not.toContain('ran');
  expect(server.requests).toMatchObject([{ headers: { authorization: `Bearer ${config['id-token']}` } }]);
});

test('--token replaces an auth provider that is not supported', async () => {
  const access = await server.access(directory.path, { 'auth-provider': { name: 'gcp' } });
  const api = await connectKubernetes({ ...access, overrides: { token: 'secret' } });
  onTestFinished(() => api.close());
  await api.get(MAPS, 'a', MS);
  expect(server.requests).toMatchObject([{ headers: { authorization: 'Bearer secret' } }]);
});
