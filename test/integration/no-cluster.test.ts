import { execa } from 'execa';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { ROOT } from '../deploy/manifests.ts';
import { findFreePort } from '../harness/network/loopback.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';
import { findCurrentKubectl } from '../harness/programs/current-kubectl.ts';
import { findHelmBinary } from '../harness/programs/helm.ts';
import { requireBinary } from '../harness/programs/require-binary.ts';

const [kubectl, helm] = await Promise.all([findCurrentKubectl(), findHelmBinary()]);
requireBinary('openssl');

let scratch: TemporaryDirectory;
let server: string;
let requests: string[];

/** Stands in for whatever listens on localhost:8080. */
const fallback = createServer((request, response) => {
  requests.push(request.url ?? '');
  response.writeHead(404).end();
});

beforeEach(async () => {
  requests = [];
  scratch = await createTemporaryDirectory('no-cluster');
  const port = await findFreePort();
  server = `http://127.0.0.1:${port}`;
  await once(fallback.listen(port, '127.0.0.1'), 'listening');
  const wrapper = `#!/bin/sh\nKUBERNETES_MASTER="\${KUBERNETES_MASTER:-${server}}" exec '${kubectl}' "$@"\n`;
  await writeFile(join(scratch.path, 'kubectl'), wrapper, { mode: 0o755 });
});

afterEach(async () => {
  await once(fallback.close(), 'close');
  await scratch.remove();
});

/** Runs a script with an empty kubeconfig, and a real kubectl whose default server is `fallback`. */
function runScript(command: string, kubectlFlags = '') {
  const [script = '', ...args] = command.split(' ');
  const env = {
    PATH: process.env['PATH'] ?? '',
    HOME: scratch.path,
    KUBECONFIG: '/dev/null',
    KUBECTL: `${join(scratch.path, 'kubectl')} ${kubectlFlags}`,
  };
  return execa(join(ROOT, script), args, { cwd: scratch.path, env, extendEnv: false, reject: false });
}

const COMMANDS = [
  'scripts/uninstall.sh',
  'scripts/webhook-certs.sh --secret etcd-guard-tls certificates',
  'scripts/patch-ca-bundle.sh',
  'deploy/etcd/components/tls/make-certificates.sh certificates',
];

test.each(COMMANDS)('%s contacts nothing if the kubeconfig is empty, and says so', async (command) => {
  const { exitCode, stderr } = await runScript(command);
  expect(requests).toEqual([]);
  expect(exitCode).toBe(1);
  expect(stderr).toContain('the-kubeconfig-selects-no-cluster');
});

test.each(COMMANDS)('%s needs no kubeconfig if KUBECTL names the server', async (command) => {
  await runScript(command, `--server=${server}`);
  expect(requests).not.toEqual([]);
});

test.each([
  ['kubectl', kubectl, ['get', 'namespaces']],
  ['Helm', helm, ['list']],
])('in a test that configures no cluster, %s fails without a request', async (_, program, args) => {
  // Checked first, because without the variable the program would contact localhost:8080.
  expect(process.env['KUBERNETES_MASTER']).toBeDefined();
  const env = { KUBECONFIG: '/dev/null', KUBERNETES_SERVICE_HOST: '' };
  const { stderr } = await execa(program, args, { env, reject: false });
  expect(stderr).toContain('host must be a URL or a host:port pair');
});
