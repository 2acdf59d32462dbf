import { afterAll, beforeAll, describe, expect, inject, onTestFinished, test } from 'vitest';
import { parseVolumeRecords } from '../../../src/kubernetes/guards/volume-records.ts';
import { fillIn, readBlock } from '../../harness/docs/blocks.ts';
import { listDenialCommands } from '../../harness/docs/denial-commands.ts';
import { RunbookShell } from '../../harness/docs/runbook-shell.ts';
import { addMember, readMemberList } from '../../harness/etcd/member-list.ts';
import { AutoProtected } from '../../harness/installations/auto-protected.ts';
import { allocateAddresses } from '../../harness/kubernetes/pod-processes.ts';
import { until } from '../../harness/processes/until.ts';
import { MISSING_IMAGE, TemplatedEtcd, type Template } from '../../harness/workloads/templated-etcd.ts';

// Follows denials to the end of their repairs, with the commands that they, explain and the manual print.

const POLL = { timeout: 90_000, interval: 300 };
const ONLY_MEMBER: Template = { replicas: 1, volumes: 'emptyDirs' };
const THREE_MEMBERS: Template = { replicas: 3, volumes: 'claims' };
const getAddress = allocateAddresses('127.0.114');

let cluster: AutoProtected;
let shell: RunbookShell;
/** The etcd cluster of the running test. */
let etcd: TemplatedEtcd;

beforeAll(async () => {
  const values = ['autoProtect.secrets=true', 'exclusiveLocks.enabled=true'];
  cluster = await AutoProtected.start(inject('program'), { values, controllers: ['statefulset'] });
  shell = await RunbookShell.open(cluster.api, { members: [] }, inject('program'));
}, 300_000);

afterAll(async () => {
  await shell?.close();
  await cluster?.stop();
});

async function run(command: string): Promise<string> {
  const { exitCode, stdout, stderr } = await shell.run(command, '');
  if (exitCode !== 0) throw new Error(`${command}: ${stderr}`);
  return stdout;
}

const kubectl = (args: string) => run(`kubectl -n ${etcd.namespace} ${args}`);
const withEndpoint = (command: string) => `ETCDCTL_ENDPOINTS=${etcd.getHost('etcd-0')}:2379 ${command}`;
const etcdctl = (...args: readonly string[]) => run(withEndpoint(`etcdctl ${args.join(' ')}`));
const readGuard = () =>
  cluster.api.admin.get(`/apis/etcd-guard.io/v1alpha1/namespaces/${etcd.namespace}/etcdguards/etcd`);
const waitForRollout = () => kubectl('rollout status statefulset/etcd');

async function waitForGuard(expected: object): Promise<void> {
  await expect.poll(readGuard, POLL).toMatchObject(expected);
}

async function countRemovedMembers(): Promise<number> {
  return Object.values(parseVolumeRecords(await readGuard())).filter(({ removed }) => removed).length;
}

/** Returns the denial of a dry run of `kubectl delete`, or an empty string. */
async function tryDelete(object: string): Promise<string> {
  const { exitCode, stderr } = await shell.run(`kubectl -n ${etcd.namespace} delete ${object} --dry-run=server`, '');
  return exitCode === 0 ? '' : stderr;
}

async function waitForDenial(object: string, text: string): Promise<string> {
  await expect.poll(() => tryDelete(object), POLL).toContain(text);
  return tryDelete(object);
}

function listPrintedCommands(denial: string): readonly string[] {
  return denial.match(/(?<=^ {2}).+/gm) ?? [];
}

/** Returns the command of `etcd-guard explain` that matches, with its placeholders filled in. */
function readInlineCommand(pattern: RegExp, values: Readonly<Record<string, string>> = {}): string {
  const command = listDenialCommands().find((one) => pattern.test(one));
  if (command === undefined) throw new Error(`no command matches ${pattern}`);
  return fillIn(command, { NS: etcd.namespace, NAME: 'etcd', NODE: etcd.namespace, ...values });
}

async function install(namespace: string, template: Template): Promise<void> {
  const installed = await TemplatedEtcd.prepare(cluster.api, namespace, getAddress);
  etcd = installed;
  onTestFinished(() => installed.stop());
  await etcd.apply(template);
  await waitForGuard({ status: { health: `${template.replicas}/${template.replicas}` } });
  // Reconcile every second instead of every 30.
  await kubectl('annotate etcdguard etcd etcd-guard.io/watch-until=2100-01-01T00:00:00Z');
  onTestFinished(async () => {
    await run(`kubectl -n ${namespace} annotate etcdguard etcd etcd-guard.io/watch-until-`);
  });
}

/** Gives up the running member's data, without which its rollout would wait, and rolls out an image that is missing. */
async function rollOutMissingImage(template: Template): Promise<void> {
  await kubectl('annotate pod etcd-0 etcd-guard.io/break-glass=disposable');
  await etcd.apply({ ...template, image: MISSING_IMAGE });
}

/** Waits until etcd-0 is another pod than before, and can't pull its image. Returns its uid. */
function waitForImagePullBackOff(earlierUid = ''): Promise<string> {
  return until('etcd-0 lacks its image', async () => {
    const pod = await cluster.api.admin.get(`/api/v1/namespaces/${etcd.namespace}/pods/etcd-0`);
    return (
      pod.metadata.uid !== earlierUid && JSON.stringify(pod.status).includes('ImagePullBackOff') && pod.metadata.uid
    );
  });
}

describe('an only member on an emptyDir whose new pod lacks its image', { timeout: 300_000 }, () => {
  test('holds up neither a drain nor the corrected rollout', async () => {
    await install('parallel', ONLY_MEMBER);
    await rollOutMissingImage(ONLY_MEMBER);
    const uid = await waitForImagePullBackOff();
    await run('kubectl drain parallel --delete-emptydir-data --timeout=30s');
    await run(readInlineCommand(/^kubectl uncordon/));
    expect(await run('kubectl get node parallel')).not.toContain('SchedulingDisabled');
    await waitForImagePullBackOff(uid);

    await etcd.apply(ONLY_MEMBER);
    await waitForRollout();
    expect(await etcdctl('put', 'key', 'value')).toBe('OK');
  });

  test('can be deleted by its user under OrderedReady', async () => {
    const template = { ...ONLY_MEMBER, podManagementPolicy: 'OrderedReady' } as const;
    await install('ordered', template);
    await rollOutMissingImage(template);
    await waitForImagePullBackOff();
    await etcd.apply(template);
    await kubectl('delete pod etcd-0 --wait=false --ignore-not-found');
    await waitForRollout();
    expect(await etcdctl('put', 'key', 'value')).toBe('OK');
  });

  test('stays after its init container has run, until the override', async () => {
    await install('restored', ONLY_MEMBER);
    await rollOutMissingImage({ ...ONLY_MEMBER, hasInitContainer: true });
    await waitForImagePullBackOff();
    // The harness runs no init containers.
    const initContainerStatuses = [{ name: 'restore', state: { terminated: { exitCode: 0, reason: 'Completed' } } }];
    await cluster.api.admin.patch('/api/v1/namespaces/restored/pods/etcd-0/status', {
      status: { initContainerStatuses },
    });
    const denial = await tryDelete('pod etcd-0');
    expect(denial).toContain('etcd has not started in etcd-0, but its volume may hold data');
    expect(denial).toContain('kubectl set image pod/etcd-0 -n restored etcd=IMAGE');
    expect(denial).not.toMatch(/\bport\b|\btls\b/i);

    await etcd.apply(ONLY_MEMBER);
    await expect.poll(() => tryDelete('pod etcd-0'), POLL).not.toContain('set image');
    const [describePod = '', override = ''] = listPrintedCommands(await tryDelete('pod etcd-0'));
    expect(await run(describePod)).toContain('ImagePullBackOff');
    await run(override);
    await waitForRollout();
    expect(await etcdctl('put', 'key', 'value')).toBe('OK');
  });
});

test('a rollout that adds client TLS ends with the printed commands, and is protected again', async () => {
  await install('tls', THREE_MEMBERS);
  await waitForGuard({ spec: { policy: { quorum: 'Enforce' } } });
  await etcdctl('put', 'key', 'value');
  await etcd.apply({ ...THREE_MEMBERS, hasClientTls: true });
  const denial = await waitForDenial('pod etcd-1', 'only some members serve TLS');
  const commands = listPrintedCommands(denial);
  expect(commands[0]).toBe(readInlineCommand(/"suspend":true/));

  for (const command of commands) await run(command);
  const protection = { spec: { suspend: false, members: { tls: {} } }, status: { health: '3/3' } };
  await waitForGuard(protection);
  const leader = String((await readGuard()).status?.['leader']);
  expect(await tryDelete(`pod ${leader}`)).toContain('Reason: LeaderProtected');
}, 300_000);

async function scaleToOne(template: Template): Promise<void> {
  for (const { id, name } of await readMemberList(etcdctl)) {
    const remove = withEndpoint(readInlineCommand(/^etcdctl member remove/, { ID: id }));
    const isRemoved = async () => {
      // etcd refuses this for a few seconds after a member has connected.
      await shell.run(remove, '');
      return (await readMemberList(etcdctl)).every((member) => member.id !== id);
    };
    if (name !== 'etcd-0') await until(`${name} is removed`, isRemoved);
  }
  await until('the scale-down is allowed', () => etcd.apply({ ...template, replicas: 1 }).then(() => true));
  await expect.poll(countRemovedMembers, POLL).toBe(2);
  await expect.poll(() => kubectl('get pods -o name'), POLL).toBe('pod/etcd-0');
}

test.each(['webhook', 'policy'])(
  'a member that was added again on its old PVC joins after both overrides: %s',
  async (denier) => {
    const template = { ...THREE_MEMBERS, updateStrategy: 'OnDelete' } as const;
    await install(`readded-${denier}`, template);
    // With deletion protection, the admission policy denies the PVC's deletion before the webhook is asked.
    if (denier === 'webhook') await run(readInlineCommand(/"deletionProtection":false/));
    await etcdctl('put', 'key', 'value');
    await scaleToOne(template);
    const member = { name: 'etcd-1', peerUrl: `http://${etcd.getHost('etcd-1')}:2380` };
    await until('etcd-1 is added', () => addMember(etcdctl, member));
    await etcd.apply({ ...template, replicas: 2, initialClusterState: 'existing' });
    await expect
      .poll(() => kubectl('get pod etcd-1 -o jsonpath={.status.containerStatuses}'), POLL)
      .toMatch(/waiting|terminated/);

    await expect.poll(async () => (await readGuard()).status?.['leader'], POLL).toBeUndefined();
    const ofClaim = await waitForDenial('pvc data-etcd-1', 'belongs to a removed member');
    await run(/kubectl annotate .*?-until=(?:"[^"]+"|\S+)/.exec(ofClaim)?.[0] ?? 'false');
    await run(readInlineCommand(/^kubectl delete pvc/, { PVC: 'data-etcd-1' }));

    const ofPod = await waitForDenial('pod etcd-1', 'belongs to a removed member');
    const [podOverride = ''] = listPrintedCommands(ofPod);
    await run(podOverride);
    await kubectl('delete pod etcd-1 --wait=false');

    await waitForGuard({ status: { health: '2/2' } });
    expect(await etcdctl('get', 'key', '--print-value-only')).toBe('value');
    for (const denial of [ofClaim, ofPod]) {
      expect(denial).toContain('The PVC and the pod each need the override');
      expect(denial).not.toMatch(/restore|the-quorum-is-lost/);
    }
  },
  300_000,
);

test("break-glass deletes a member's PVC, which stays Terminating until its pod is deleted", async () => {
  await install('overridden', THREE_MEMBERS);
  const names = { NS: etcd.namespace, PVC: 'data-etcd-2' };
  const readUid = () => kubectl('get pvc data-etcd-2 --ignore-not-found -o jsonpath={.metadata.uid}');
  const uid = await readUid();
  await waitForDenial('pvc data-etcd-2', 'Reason: DataInUse');
  await run(readBlock('docs/operate/overrides.md:break-glass', names).replace('pod POD', `pvc ${names.PVC}`));
  await run(readBlock('docs/operate/overrides.md:delete-overridden-pvc', names));
  expect(await kubectl('get pvc data-etcd-2')).toContain('Terminating');

  await run(readBlock('docs/operate/overrides.md:break-glass', { ...names, POD: 'etcd-2' }));
  await kubectl('delete pod etcd-2 --wait=false');
  await expect.poll(readUid, POLL).not.toBe(uid);
}, 300_000);

test('the out-of-service taint frees the pods of a node that is powered off', async () => {
  await install('powered-off', THREE_MEMBERS);
  await etcd.stop();
  expect(await tryDelete('pod etcd-0')).toContain('Reason: Unverifiable');
  await run(readInlineCommand(/out-of-service/));
  expect(await tryDelete('pod etcd-0')).toBe('');
}, 300_000);

test('deleting an ExclusiveLock ends its denials', async () => {
  await install('locked', { ...ONLY_MEMBER, volumes: 'claims' });
  await run('kubectl label namespace locked etcd-guard.io/lock=enabled');
  await cluster.api.apply({
    apiVersion: 'etcd-guard.io/v1alpha1',
    kind: 'ExclusiveLock',
    metadata: { name: 'repair', namespace: 'locked' },
    spec: { operations: ['DELETE'], selector: { matchLabels: { app: 'etcd' } } },
  });
  await waitForDenial('pod etcd-0', 'denied by ExclusiveLock');
  await run(readInlineCommand(/^kubectl delete exclusivelock/, { NAME: 'repair' }));
  await expect.poll(() => tryDelete('pod etcd-0'), POLL).toBe('');
}, 300_000);

test('the other commands of explain and docs/operate/refused.md do what their texts say', async () => {
  await install('refused', THREE_MEMBERS);
  await waitForGuard({ spec: { policy: { quorum: 'Enforce' } } });
  const readUid = (pod: string) => kubectl(`get pod ${pod} -o jsonpath={.metadata.uid}`);
  const leader = String((await readGuard()).status?.['leader']);
  const leaderUid = await readUid(leader);

  expect(await tryDelete(`pod ${leader}`)).toContain('Reason: LeaderProtected');
  await run(readBlock('docs/operate/refused.md:handoff-and-delete', { POD: leader, NS: 'refused' }));
  await expect.poll(() => readUid(leader), POLL).not.toBe(leaderUid);

  await run(readInlineCommand(/etcd-guard wait/, { POD: leader }));
  expect(await tryDelete(`pod ${leader}`)).toBe('');

  await run(readInlineCommand(/"suspend":true/));
  expect(await tryDelete('pvc data-etcd-0')).toContain('Reason: DeletionProtected');
  await run(readInlineCommand(/"deletionProtection":false/));
  await expect.poll(() => tryDelete('pvc data-etcd-0'), POLL).toBe('');

  await kubectl(`patch etcdguard etcd --type=merge -p '{"spec":{"suspend":false}}'`);
  await cluster.stopReplica();
  expect(await tryDelete('pod etcd-0')).toContain('failed calling webhook');
  await run(readInlineCommand(/validatingwebhookconfiguration/));
  await expect.poll(() => tryDelete(`pod ${leader}`), POLL).toBe('');
}, 300_000);
