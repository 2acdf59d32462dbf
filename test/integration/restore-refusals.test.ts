// What the restore does before it touches a pod. scripts/e2e-repairs.sh runs the rest on a whole cluster.
import { execa } from 'execa';
import { createHash } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { expect, inject, onTestFinished, test } from 'vitest';
import { ROOT } from '../deploy/manifests.ts';
import { createTemporaryDirectory } from '../harness/processes/reaper.ts';
import { buildPod, buildStatefulSet } from '../restore/objects.ts';

const DATABASE = Buffer.alloc(8192).fill('edda0ced', 16, 20, 'hex');
const SNAPSHOT = Buffer.concat([DATABASE, createHash('sha256').update(DATABASE).digest()]);
const COMMAND = [process.execPath, inject('program'), 'restore'];
const WRAPPER = join(ROOT, 'scripts/restore.sh');
const FROM = [...COMMAND, 'kv', '--from', 'kv-0'];

/** Answers reads from files, and grants the lock. It records any other call, and fails. */
const KUBECTL = `case "$*" in
  *'config view'*) printf 'production\\n%s\\nshop' "\${SERVER:-https://production.example}" ;;
  *'get --raw'*) [ -z "$RAW_ERROR" ] || { echo "$RAW_ERROR" >&2; exit 1; } ;;
  *'get statefulset'*) cat statefulset ;;
  *'get pods'*) cat pods ;;
  *'get pvc'*) echo '{"items":[]}' ;;
  *'patch statefulset'*) echo 2 ;;
  *) echo "$* $(cat)" >>changes; exit 1 ;;
esac`;

/** Goes in front of KUBECTL. The first ephemeral container fails, and has $LOG as its log. */
const FAILING_CONTAINER = String.raw`case "$*" in
  *' logs '*) echo "$LOG"; exit ;;
  *ephemeralcontainers*)
    name="$(sed 's/.*"ephemeralContainers":\[{"name":\("[^"]*"\).*/\1/')"
    status='{"name":'"$name"',"state":{"terminated":{"exitCode":1,"reason":"Error"}}}'
    sed 's/"status":{/&"ephemeralContainerStatuses":['"$status"'],/' pods >failed; mv failed pods; exit ;;
esac
`;

interface RunOptions {
  readonly kubectl?: string;
  readonly metadata?: object;
  readonly env?: Readonly<Record<string, string>>;
  /** The content of `my file`. */
  readonly file?: Buffer | string;
}

async function run([program = '', ...args]: readonly string[], options: RunOptions = {}) {
  const { kubectl = KUBECTL, metadata, env, file = '' } = options;
  const directory = await createTemporaryDirectory('restore');
  onTestFinished(() => directory.remove());
  const statefulset = JSON.stringify(buildStatefulSet({ replicas: 1 }, metadata));
  const pods = JSON.stringify({ items: [buildPod('kv-0')] });
  const files = { kubectl, changes: '', statefulset, pods, 'my file': file };
  for (const [name, content] of Object.entries(files)) await writeFile(join(directory.path, name), content);
  const { exitCode, all } = await execa(program, args, {
    cwd: directory.path,
    env: { KUBECTL: 'sh ./kubectl --as=sre', ...env },
    input: '',
    all: true,
    reject: false,
  });
  return { exitCode, said: all, changes: await readFile(join(directory.path, 'changes'), 'utf8') };
}

function refusal(exitCode: number, text: string) {
  const said: unknown = expect.stringContaining(text);
  return { exitCode, said, changes: '' };
}

test.each([
  [[], 'name a namespace and a StatefulSet'],
  [['', 'kv'], 'name a namespace and a StatefulSet'],
  [['ns', 'kv', '--form', 'kv-0'], "unknown option '--form'"],
  [['ns', 'kv', '--from', '--yes'], '--from needs a value'],
  [['ns', 'kv', '--snapshot='], '--snapshot needs a value'],
  [['ns', 'kv', '--save', 'new'], '--save needs --from'],
  [['ns', 'kv', '--from', 'kv-0', '--undo'], 'only one of'],
  [['ns', 'kv', '--user', 'admin'], '--user needs --password-file'],
])('the arguments %j of the script are wrong usage', async (args, text) => {
  expect(await run([WRAPPER, ...args])).toEqual(refusal(2, text));
});

test('the script passes on its arguments and variables, in any order', async () => {
  const args = ['--snapshot', 'my file', 'ns', '--yes', 'statefulset/kv', '--', '--data-dir', '/data'];
  const { said, changes } = await run([WRAPPER, ...args], { file: SNAPSHOT, env: { BUSYBOX_IMAGE: 'mirror/box' } });
  expect(said).toContain('StatefulSet ns/kv, context production');
  expect(changes).toMatch(/^--as=sre --context=production -n ns replace .*\/kv-0\/ephemeralcontainers.*mirror\/box/);
});

test("the command takes kubectl's spellings, and the namespace of the context", async () => {
  const { changes } = await run([...COMMAND, '--context', 'other', 'sts', 'kv', '--from=pod/kv-0']);
  expect(changes).toContain('--as=sre --context=other -n shop replace --raw /api/v1/namespaces/shop/pods/kv-0/');
});

test.each([
  ['drops', '', ['/k8s/clusters/c1/api/']],
  ['keeps', 'Error from server (NotFound): not found', ['/api/']],
  ['may drop', 'connection reset', []],
])("a raw request stays in its cluster if kubectl %s the server's path", async (_, error, paths) => {
  const { changes } = await run([WRAPPER, 'shop', 'kv', '--from', 'kv-0'], {
    env: { SERVER: 'https://rancher.example/k8s/clusters/c1', RAW_ERROR: error },
  });
  expect(changes.match(/(?<=--raw )\S*\/api\//g) ?? []).toEqual(paths);
});

test('each call names the context, so that a switch in another terminal changes nothing', async () => {
  const { changes } = await run(FROM);
  expect(changes).toContain('--as=sre --context=production -n shop replace');
});

test.each(['No space left on device', 'Disk quota exceeded', 'Quota exceeded'])(
  'a volume is full if the copy of busybox fails with "%s"',
  async (message) => {
    const options = { kubectl: FAILING_CONTAINER + KUBECTL, env: { LOG: `cp: write error: ${message}` } };
    expect(await run(FROM, options)).toEqual(refusal(1, 'the volume of kv-0 is full'));
  },
);

test('a missing kubectl is named', async () => {
  expect(await run(FROM, { env: { KUBECTL: 'no-kubectl' } })).toEqual(refusal(1, "no-kubectl can't be run"));
});

test.each([
  ['empty', '', 'not a database of etcd'],
  ['compressed', gzipSync(SNAPSHOT), 'unpack it'],
  ['cut short', SNAPSHOT.subarray(0, 5000), 'damaged or cut short'],
  ['an archive cut short', 'snap/'.padEnd(8192, '\0'), 'damaged or cut short'],
  ['damaged', Buffer.from(SNAPSHOT).fill(1, 100, 101), 'damaged or cut short'],
])('a snapshot that is %s is refused, even with --force', async (_, file, text) => {
  expect(await run([...COMMAND, 'kv', '--snapshot', 'my file', '--force', '--yes'], { file })).toEqual(
    refusal(1, text),
  );
});

test.each([
  [['--save', 'my file'], 'is not overwritten'],
  [['--save', 'no/folder'], "can't be saved in"],
  [['--password-file', 'my file'], 'has no password'],
  [['--password-file', 'missing'], "missing can't be read"],
])('the file of %j is refused', async (args, text) => {
  expect(await run([...FROM, ...args], { file: '\uFEFF\r\n' })).toEqual(refusal(1, text));
});

test.each([
  ['swap 1 kv-1', 'run the restore from kv-1 again'],
  ['undo 1 kv-0', 'Run --undo again'],
])('no other restore starts while "%s" is unfinished', async (state, text) => {
  expect(await run(FROM, { metadata: { annotations: { 'etcd-guard.io/restore': state } } })).toEqual(refusal(3, text));
});
