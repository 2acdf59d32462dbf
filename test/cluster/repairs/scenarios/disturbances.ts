// What gets in the way of a restore.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { defer, getScope } from '../../driver/scope.ts';
import { Terminal } from '../../driver/terminal.ts';
import { waitUntil } from '../../driver/wait.ts';
import { grant } from '../access.ts';
import { crash, LACKS_UNSAVED, runInData } from '../damage.ts';
import type { RepairedEtcd } from '../etcd.ts';
import { deletePodAfter } from '../faults.ts';
import { install } from '../install.ts';
import { awaitKeys, writeKeys } from '../keys.ts';
import { DONE, forceFrom, forceSnapshot, Restore, UNCHANGED } from '../restore.ts';
import type { Scenario } from '../scenario.ts';
import { RARE_COMMITS } from '../variant.ts';

/** Returns the URL of a server that closes each connection at once. */
async function startBrokenServer(): Promise<string> {
  const server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
  defer(() => server.close());
  await once(server, 'listening');
  const address = server.address();
  assert.ok(address !== null && typeof address === 'object');
  return `https://127.0.0.1:${address.port}`;
}

export const context: Scenario = {
  name: 'context',
  summary: 'the current context is switched during a restore',
  keeps: ['first'],
  async run({ etcd, terminal, restore }) {
    const kubectl = 'kubectl --kubeconfig=kubeconfig';
    // It has credentials, and the directory is kept after a failure.
    defer(() => rmSync(join(terminal.directory, 'kubeconfig'), { force: true }));
    await terminal.paste('umask 077; kubectl config view --minify --flatten >kubeconfig');
    await install(etcd);
    const switchContext = async (): Promise<void> => {
      await terminal.paste(`${kubectl} config set-cluster other --server=${await startBrokenServer()}`);
      await terminal.paste(`${kubectl} config set-context other --cluster=other`);
      await terminal.paste(`${kubectl} config use-context other`);
    };
    const options = { env: { KUBECTL: kubectl }, atQuestion: switchContext };
    await restore.expect(DONE, /Restored/, ['--from', 'etcd-0', '--force'], options);
  },
};

export const colleague: Scenario = {
  name: 'colleague',
  summary: 'somebody else runs the listing, and the same command, during a restore',
  keeps: ['first'],
  async run({ etcd, restore, settings }) {
    const other = new Restore(etcd, new Terminal({ cwd: join(getScope().directory, 'colleague') }), settings.checkout);
    const atQuestion = async (): Promise<void> => {
      await other.expect(DONE, /has the most data/, []);
      await other.expectRefusal(/another run is at work/, forceFrom('etcd-0'));
    };
    await install(etcd);
    await restore.expect(DONE, /Restored/, ['--from', 'etcd-0', '--force'], { atQuestion });
  },
};

export const deleted: Scenario = {
  name: 'deleted',
  summary: 'a pod is deleted while the restore waits for it',
  keeps: ['first'],
  async run({ etcd, restore }) {
    await install(etcd);
    await etcd.breakGlass('pod', 'etcd-2');
    await restore.expect(UNCHANGED, /etcd-2 was deleted/, forceFrom('etcd-0'), {
      env: { RESTORE_TIMEOUT: '120' },
      fault: deletePodAfter('*/etcd-2/ephemeralcontainers*', etcd.namespace, 'etcd-2'),
    });
  },
};

async function awaitLongestBackOff(etcd: RepairedEtcd, pod: string): Promise<void> {
  const isInLongest = (): boolean | undefined =>
    etcd.pods
      .get(pod)
      ?.status?.containerStatuses?.some(({ state }) => state?.waiting?.message?.includes('back-off 5m'));
  await waitUntil(`${pod} is in the longest back-off`, isInLongest, { timeoutMs: 900_000 });
}

export const crashing: Scenario = {
  name: 'crashing',
  summary: "two members sit in the kubelet's longest back-off",
  keeps: ['first'],
  async run({ etcd, restore }) {
    const readUid = async (): Promise<string | undefined> => (await etcd.readPod('etcd-2')).metadata?.uid;
    await install(etcd, { sidecar: true });
    await crash(etcd, 'etcd-1');
    await crash(etcd, 'etcd-2');
    const uid = await readUid();
    // At the question, so that the back-off can't end by itself while the restore prepares.
    const atQuestion = (): Promise<void> => awaitLongestBackOff(etcd, 'etcd-2');
    await restore.expect(DONE, /Restored/, ['--from', 'etcd-0'], { atQuestion });
    assert.notEqual(await readUid(), uid, "the restore has waited out the kubelet's back-off");
  },
};

/** The verbs that docs/reference/restore.md requires for each resource. */
const LEAST_PERMISSIONS = [
  ['statefulsets', 'get,patch'],
  ['pods', 'get,list,patch'],
  ['pods/exec', 'create'],
  ['pods/ephemeralcontainers', 'update'],
  ['pvc', 'list'],
] as const;

export const silent: Scenario = {
  name: 'silent',
  summary: 'a member hangs, and the user may not create a temporary pod',
  keeps: ['first', 'unsaved'],
  async run({ etcd, restore }) {
    const asOnCall = { env: { KUBECTL: 'kubectl --as=on-call' } };
    await install(etcd, { sidecar: true, env: RARE_COMMITS, withoutProbes: ['livenessProbe'] });
    for (const [index, [resource, verbs]] of LEAST_PERMISSIONS.entries()) {
      await grant(etcd, `restore-${index}`, [`--verb=${verbs}`, `--resource=${resource}`], '--user=on-call');
    }
    await writeKeys(etcd, 'unsaved');
    await awaitKeys(etcd, 'etcd-1', 'unsaved');

    await runInData(etcd, 'etcd-1', `kill -STOP $(pidof etcd); ${LACKS_UNSAVED}`);
    await restore.expect(DONE, /Saved/, ['--from', 'etcd-1', '--save', 'saved.db'], asOnCall);
    await runInData(etcd, 'etcd-1', 'kill -CONT $(pidof etcd)');
    await writeKeys(etcd, 'later');
    await restore.expect(DONE, /Restored/, forceSnapshot('saved.db'), asOnCall);
  },
};
