// Commands whose kubeconfig names no cluster. kubectl would then send its requests to localhost:8080.
import { execa } from 'execa';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, inject, onTestFinished, test } from 'vitest';
import { readContext } from '../../src/repair/io/context.ts';
import { ROOT } from '../deploy/manifests.ts';
import { runProgram } from '../harness/guard/command-line.ts';
import { createTemporaryDirectory } from '../harness/processes/reaper.ts';
import { findCurrentKubectl } from '../harness/programs/current-kubectl.ts';

const HINT = 'give --kubeconfig FILE or set KUBECONFIG';
const CONTEXT = 'contexts: [{name: shop, context: {cluster: prod}}]\n';
const CURRENT = `current-context: shop\n${CONTEXT}`;
const NO_CURRENT = `${CONTEXT}clusters: [{name: prod, cluster: {server: 'https://prod.invalid'}}]`;
const CHOOSE = 'it has no current-context; its contexts are shop. Run kubectl config use-context NAME';

/** Lets the real kubectl read the kubeconfig. It records any other call, and fails without a request. */
const KUBECTL = `case " $* " in
  *' config '*) KUBECONFIG="$(dirname "$0")/config" exec '${await findCurrentKubectl()}' "$@" ;;
  *) echo "$*" >>"$(dirname "$0")/requests"; exit 1 ;;
esac`;

/** With null, there is no kubeconfig. */
async function prepare(kubeconfig: string | null) {
  const directory = await createTemporaryDirectory('kubeconfig');
  onTestFinished(() => directory.remove());
  const files = { kubectl: KUBECTL, requests: '', ...(kubeconfig !== null && { config: kubeconfig }) };
  for (const [name, content] of Object.entries(files)) await writeFile(join(directory.path, name), content);
  return directory.path;
}

async function restore([program = '', ...args]: readonly string[], kubeconfig: string | null, flags = '') {
  const directory = await prepare(kubeconfig);
  const env = { KUBECTL: `sh ${directory}/kubectl ${flags}`, KUBERNETES_SERVICE_HOST: '', KUBERNETES_MASTER: '' };
  const { exitCode, stdout, stderr } = await execa(program, args, { env, input: '', reject: false });
  return { exitCode, stdout, stderr, requests: await readFile(join(directory, 'requests'), 'utf8') };
}

function stopped(why: string) {
  const stderr: unknown = expect.stringContaining(`etcd-guard: can't use kubectl's kubeconfig: ${why}\n`);
  return { exitCode: 1, stdout: '', stderr, requests: '' };
}

describe('restore', () => {
  const COMMAND = [process.execPath, inject('program'), 'restore', 'kv'];

  test.each([
    ['no kubeconfig', null, `it has no contexts at all; ${HINT}`],
    ['an empty kubeconfig', '', `it has no contexts at all; ${HINT}`],
    ['no current context', NO_CURRENT, `${CHOOSE}, or pass --context NAME`],
    ['a context whose cluster is missing', CURRENT, 'cannot locate cluster prod'],
    [
      'a cluster without a server',
      `${CURRENT}clusters: [{name: prod, cluster: {}}]`,
      `its context 'shop' has no server; ${HINT}`,
    ],
  ])('stops before its first request with %s', async (_, kubeconfig, why) => {
    expect(await restore(COMMAND, kubeconfig)).toEqual(stopped(why));
  });

  test('stops before its first request in scripts/restore.sh too', async () => {
    const script = [join(ROOT, 'scripts/restore.sh'), 'shop', 'kv'];
    expect(await restore(script, '')).toEqual(stopped(`it has no contexts at all; ${HINT}`));
  });

  test('needs no current context with --context', async () => {
    expect(await restore([...COMMAND, '--context=shop'], NO_CURRENT)).toMatchObject({
      stdout: 'StatefulSet default/kv, context shop (https://prod.invalid)',
      requests: expect.stringContaining('--context=shop -n default get statefulset kv'),
    });
  });

  test('needs no kubeconfig if KUBECTL names the server', async () => {
    expect(await restore(COMMAND, null, '--server=https://prod.invalid')).toMatchObject({
      stdout: "StatefulSet default/kv, no context (the server from kubectl's flags or environment)",
      requests: expect.stringContaining('--server=https://prod.invalid -n default get statefulset kv'),
    });
  });
});

describe('restore in a pod', () => {
  const POD = { KUBERNETES_SERVICE_HOST: '10.96.0.1', KUBERNETES_SERVICE_PORT: '443' };

  async function readInPod(flags: readonly string[], { hasToken = true } = {}) {
    const directory = await prepare(null);
    if (hasToken) await writeFile(join(directory, 'token'), 'token');
    return readContext(['sh', `${directory}/kubectl`, ...flags], POD, new AbortController().signal, directory);
  }

  test.each([[[]], [['--request-timeout=0']], [['--cache-dir=cache']]])(
    'needs no kubeconfig with %j',
    async (flags) => {
      expect(await readInPod(flags)).toEqual({ name: '', server: '', namespace: '' });
    },
  );

  test.each(['--as', '--request-timeout'])('stops if %s makes kubectl ignore the service account', async (flag) => {
    await expect(readInPod([`${flag}=5`])).rejects.toThrow(`with ${flag}, kubectl ignores this pod's service account`);
  });

  test('stops if the pod has no token', async () => {
    await expect(readInPod([], { hasToken: false })).rejects.toThrow('it has no contexts at all');
  });
});

describe('the advice names only options that the command has:', () => {
  const WITH_GUARDS = 'give --kubeconfig FILE, set KUBECONFIG, or use --guards FILE';

  test.each([
    ['status', '', `it has no contexts at all; ${WITH_GUARDS}`],
    ['init', '', `it has no contexts at all; ${HINT}`],
    ['init', null, `there is no such file; ${HINT}`],
    ['init', NO_CURRENT, `${CHOOSE}, or pass --context NAME`],
    ['serve', NO_CURRENT, CHOOSE],
  ])('%s with %j', async (command, kubeconfig, why) => {
    const KUBECONFIG = join(await prepare(kubeconfig), 'config');
    expect(await runProgram([command], { KUBECONFIG })).toMatchObject({
      exitCode: 2,
      stderr: `etcd-guard: can't use the kubeconfig ${KUBECONFIG}: ${why}\n`,
    });
  });
});
