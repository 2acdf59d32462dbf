// Follows the manual's tasks for an etcd cluster that auto-protect covers. Each test starts where the one above it ends.
import { afterAll, beforeAll, describe, expect, inject, onTestFinished, test } from 'vitest';
import { EXPLANATIONS } from '../../../src/cli/explain/reasons.ts';
import { readBlock, readShownOutput, fillIn, type BlockId } from '../../harness/docs/blocks.ts';
import { readInlineCode } from '../../harness/docs/inline-code.ts';
import { listRunbookCommands } from '../../harness/docs/runbook-commands.ts';
import { AutoProtected } from '../../harness/installations/auto-protected.ts';
import { Checkout } from '../../harness/installations/checkout.ts';
import { INSTALLATION } from '../../harness/operator/manifests.ts';
import { OperatedEtcd } from '../../harness/operator/operated-etcd.ts';
import { until } from '../../harness/processes/until.ts';
import { requireBinary } from '../../harness/programs/require-binary.ts';
import { startDiscoverableEtcd } from '../../harness/workloads/discoverable-etcd.ts';
import type { StatefulEtcd } from '../../harness/workloads/stateful-etcd.ts';

const GUARD = '/apis/etcd-guard.io/v1alpha1/namespaces/default/etcdguards/etcd';
const NAMES = { NAME: 'etcd', STATEFULSET: 'etcd', NS: 'default', REASON: 'incident 7' };
const CLAIMS = 'data-etcd-0 data-etcd-1 data-etcd-2';
const POLL = { timeout: 120_000, interval: 1_000 };
const DENIED = 'denied the request';

let cluster: AutoProtected;
let db: StatefulEtcd;
let checkout: Checkout;

beforeAll(async () => {
  requireBinary('jq');
  cluster = await AutoProtected.start(inject('program'), {
    controllers: ['statefulset', 'clusterrole-aggregation'],
    prepare: (api) => api.apply(...INSTALLATION),
  });
  checkout = await Checkout.create(cluster.api, { program: inject('program') });
  db = await startDiscoverableEtcd(cluster.api, 101);
  await waitUntilProtected();
});

afterAll(async () => {
  await checkout?.remove();
  await db?.stop();
  await cluster?.stop();
});

function follow(id: BlockId, values: Readonly<Record<string, string>> = {}): Promise<string> {
  return checkout.paste(readBlock(id, { ...NAMES, ...values }).replace('PVC...', CLAIMS));
}

const listGuards = () => checkout.paste('kubectl get etcdguards');
const listNames = (kinds: string) => checkout.paste(`kubectl get ${kinds} -o name`);
const tryDeletion = (object: string) => checkout.show(`kubectl delete ${object} --dry-run=server`);
const tryLeaderAs = (caller: string) => tryDeletion(`pod etcd-0 --as-group=system:masters ${caller}`);
const readGuard = () => cluster.api.admin.get(GUARD);
const patchGuard = (spec: object) => cluster.api.admin.patch(GUARD, { spec });

async function isProtected(): Promise<boolean> {
  const claims = await follow('docs/protect/deletion-protection.md:list-protected');
  return claims.includes(CLAIMS.replaceAll(' ', ', ')) && (await tryDeletion('pod etcd-0')).includes('etcd-0 leads');
}

/** Makes etcd-0 the leader, and waits until etcd-guard protects it and the PVCs. */
async function waitUntilProtected(): Promise<void> {
  await db.waitForRollout();
  await db.etcd.moveLeader('etcd-0');
  await until('etcd is protected', isProtected, { timeoutMs: POLL.timeout, intervalMs: POLL.interval });
}

/** Returns the minutes until the time in this annotation of the object. */
async function readMinutesLeft(path: string, annotation: string): Promise<number> {
  const { metadata } = await cluster.api.admin.get(path);
  return Math.ceil((Date.parse(metadata.annotations?.[annotation] ?? '') - Date.now()) / 60_000);
}

/** Returns the first command in the next steps of `etcd-guard explain` that begins with `start`. */
function readExplainedCommand(start: string, values: Readonly<Record<string, string>>): string {
  const command = EXPLANATIONS.flatMap(({ next }) => next.join('').split('`')).find((text) => text.startsWith(start));
  if (command === undefined) throw new Error(`explain prints no command that begins with ${start}`);
  return fillIn(command, values);
}

describe('everyday tasks', () => {
  test('the list of protected PVCs is the one that the page shows', async () => {
    const id = 'docs/protect/deletion-protection.md:list-protected';
    expect(await follow(id)).toBe(readShownOutput(id));
  });

  test("the RoleBinding lets a namespace's admin change an EtcdGuard", async () => {
    await checkout.paste('kubectl create rolebinding admin --clusterrole=admin --user=kim');
    const patch = () => checkout.show(`kubectl patch etcdguard etcd --as=kim --type=merge -p '{}'`);
    await expect.poll(patch, POLL).toContain('cannot patch');
    const user = readInlineCode('docs/operate/security.md', '--user', { USER: 'kim' });
    await checkout.paste(
      readBlock('docs/operate/security.md:roles')
        .replace('-n etcd ', '')
        .replace(/--group=\S+/, user),
    );
    await expect.poll(patch, POLL).toContain('patched');
  });

  test('the annotation for frequent checks lasts 15 minutes, and the columns follow a new leader', async () => {
    await follow('docs/operate/operating.md:watch');
    expect(await readMinutesLeft(GUARD, 'etcd-guard.io/watch-until')).toBe(15);
    await db.etcd.moveLeader('etcd-1');
    await expect.poll(listGuards, POLL).toMatch(/ etcd-1 +3\/3 /);
  });

  test("break-glass deletes the leader's pod, with the output that the page shows", async () => {
    expect(await tryDeletion('pod etcd-1')).toContain(DENIED);
    await follow('docs/operate/overrides.md:break-glass', { POD: 'etcd-1' });
    const id = 'docs/operate/overrides.md:delete-pod';
    const [warning = ''] = readShownOutput(id).split('\n');
    expect(await checkout.show(readBlock(id, { ...NAMES, POD: 'etcd-1' }))).toContain(
      `${warning}\npod "etcd-1" deleted`,
    );
    await waitUntilProtected();
  });

  test.each([
    ['pod', 'etcd-0', 'pods'],
    ['pvc', 'data-etcd-0', 'persistentvolumeclaims'],
  ])('break-glass on a %s that is not deleted expires, and the runbook removes it', async (kind, POD, resource) => {
    const forKind = (commands: string) => commands.replace('annotate pod', `annotate ${kind}`);
    await checkout.paste(forKind(readBlock('docs/operate/overrides.md:break-glass', { ...NAMES, POD })));
    expect(await tryDeletion(`${kind} ${POD}`)).not.toContain(DENIED);
    const path = `/api/v1/namespaces/default/${resource}/${POD}`;
    expect(await readMinutesLeft(path, 'etcd-guard.io/break-glass-until')).toBe(15);

    const [list = '', remove = ''] = listRunbookCommands('EtcdGuardBreakGlassUsed.md').slice(-2);
    expect(await checkout.paste(list)).toBe(`default/${POD}`);
    await checkout.paste(forKind(fillIn(remove, { ...NAMES, POD })));
    expect(await checkout.paste(list)).toBe('');
    expect(await tryDeletion(`${kind} ${POD}`)).toContain(DENIED);
  });

  test.each([
    ['pod', 'etcd-0', DENIED],
    // With the annotation, the PVC's webhook fails open, so the admission policy decides.
    ['pvc', 'data-etcd-0', 'Its break-glass is not active: it ended at 2020-01-01T00:00:00Z'],
  ])(
    'the override that explain prints works on a %s whose earlier override has expired',
    async (kind, name, denial) => {
      const expired = 'etcd-guard.io/break-glass=earlier etcd-guard.io/break-glass-until=2020-01-01T00:00:00Z';
      await checkout.paste(`kubectl annotate ${kind} ${name} ${expired}`);
      expect(await tryDeletion(`${kind} ${name}`)).toContain(denial);
      const names = { ...NAMES, POD: name, PVC: name };
      await checkout.paste(
        readExplainedCommand(
          `kubectl annotate ${kind} ${kind.toUpperCase()} -n NS --overwrite etcd-guard.io/break-glass=`,
          names,
        ),
      );
      expect(await tryDeletion(`${kind} ${name}`)).toContain(`"${name}" deleted`);

      const remove = readExplainedCommand('kubectl annotate pod POD -n NS etcd-guard.io/break-glass-', names);
      await checkout.paste(remove.replace('annotate pod', `annotate ${kind}`));
      expect(await tryDeletion(`${kind} ${name}`)).toContain(DENIED);
    },
  );

  test('a rollout that is held up at the leader finishes after the steps', async () => {
    const { handOff } = Object((await cluster.api.admin.get(GUARD)).spec?.['policy']);
    await patchGuard({ policy: { handOff: [] } });
    await db.etcd.moveLeader('etcd-2');
    await checkout.paste(
      readInlineCode('docs/runbooks/EtcdGuardInjectionIncomplete.md', 'kubectl -n NS rollout restart', NAMES),
    );
    await expect.poll(() => follow('docs/operate/operating.md:describe-rollout'), POLL).toMatch(/RolloutHeld .*etcd-2/);
    await patchGuard({ policy: { handOff } });
    await follow('docs/operate/operating.md:retry', { POD: 'etcd-0' });
    expect(await follow('docs/operate/operating.md:wait-for-rollout')).toContain('3 new pods have been updated');
    await waitUntilProtected();
  });
});

function labelTemplate(value: string | null): Promise<unknown> {
  const template = { metadata: { labels: { 'etcd-guard.io/protect': value } } };
  return cluster.api.admin.patch('/apis/apps/v1/namespaces/default/statefulsets/etcd', { spec: { template } });
}

describe('lifting the protection', () => {
  test('the exemption applies to the listed user and group, and to nobody else', async () => {
    await checkout.write('exempt.yaml', readBlock('docs/operate/overrides.md:exempt'));
    await checkout.paste('kubectl patch etcdguard etcd --type=merge --patch-file=exempt.yaml');
    expect(await tryLeaderAs('--as=system:serviceaccount:operators:etcd-operator')).toContain('"etcd-0" deleted');
    expect(await tryLeaderAs('--as=kim --as-group=etcd-admins')).toContain('"etcd-0" deleted');
    expect(await tryLeaderAs('--as=kim')).toContain(DENIED);
  });

  test("the namespace's label ends the protection, until it has its former value again", async () => {
    expect(await follow('docs/operate/overrides.md:show-label')).toContain('etcd-guard.io/protect=auto');
    await follow('docs/operate/overrides.md:disable-namespace');
    await expect.poll(() => listNames('etcdguards'), POLL).toBe('');
    expect(await tryDeletion('pod/etcd-0 pvc/data-etcd-0')).not.toContain(DENIED);
    await checkout.paste('kubectl label namespace default --overwrite etcd-guard.io/protect=auto');
    await waitUntilProtected();
  });

  test("the StatefulSet's label removes the EtcdGuard", async () => {
    await checkout.paste(readInlineCode('docs/protect/auto-protect.md', 'kubectl label statefulset', NAMES));
    await expect.poll(() => listNames('etcdguards'), POLL).toBe('');
    await checkout.paste('kubectl label statefulset etcd etcd-guard.io/protect-');
    await waitUntilProtected();
  });

  test("the pod template's label removes it too", async () => {
    await labelTemplate('disabled');
    await expect.poll(() => listNames('etcdguards'), POLL).toBe('');
    await db.waitForRollout();
    await labelTemplate(null);
    await waitUntilProtected();
  });
});

describe('stopping etcd', () => {
  test('needs no suspension with the policy that auto-protect writes', async () => {
    expect((await cluster.api.admin.get(GUARD)).spec).toMatchObject({ policy: { shutdown: 'Allow' } });
    const shown = await checkout.show(readBlock('docs/operate/remove-etcd.md:scale-to-zero', NAMES));
    expect(shown).toContain('(policy.shutdown: Allow): etcd stops.');
    await expect.poll(() => listNames('pods'), POLL).toBe('');
    await checkout.paste('kubectl scale statefulset etcd --replicas=3');
    await waitUntilProtected();
  });

  test('by mistake, with a StatefulSet that owns its PVCs, loses no PVC after the steps for the recovery', async () => {
    const retention = { spec: { persistentVolumeClaimRetentionPolicy: { whenDeleted: 'Delete' } } };
    await cluster.api.admin.patch('/apis/apps/v1/namespaces/default/statefulsets/etcd', retention);
    const readClaims = (field: string) => checkout.paste(`kubectl get pvc -o jsonpath='{.items[*].metadata.${field}}'`);
    await expect.poll(() => readClaims('ownerReferences[*].name'), POLL).toBe('etcd etcd etcd');
    const uids = await readClaims('uid');
    await checkout.paste('kubectl delete statefulset etcd');
    await expect.poll(() => listNames('pods'), POLL).toBe('');

    await db.apply();
    await expect.poll(listGuards, POLL).toContain('ClaimOwnerDeleted');
    await checkout.paste(readBlock('docs/operate/overrides.md:keep-pvcs', NAMES).replace('PVC...', CLAIMS));
    await expect.poll(listGuards, POLL).not.toContain('ClaimOwnerDeleted');
    await waitUntilProtected();
    expect(await readClaims('uid')).toBe(uids);
    expect(await readClaims('deletionTimestamp')).toBe('');
  });
});

describe("init's manifests", () => {
  test('replace the fields that the page lists, and keep the others', async () => {
    const kept = { exempt: ['kim'], maxRaftLag: 50, deletionProtection: true };
    const edits = { leader: 'HandOff', handOff: ['kim'], quorum: 'Warn', unknown: 'Deny', shutdown: 'Allow' };
    await patchGuard({ suspend: true, policy: { ...kept, ...edits } });
    await follow('docs/protect/protect-your-etcd.md:apply');

    await expect.poll(async () => (await readGuard()).metadata.labels, POLL).toBeUndefined();
    const { metadata, spec } = await readGuard();
    expect(metadata).not.toHaveProperty('ownerReferences');
    expect(spec?.['suspend']).toBe(true);
    expect(spec?.['policy']).toEqual({
      ...kept,
      leader: 'Deny',
      handOff: ['Evictions', 'Controllers', 'group:system:serviceaccounts'],
      quorum: 'Enforce',
      unknown: 'AllowUntilSeen',
      shutdown: 'Deny',
    });
    expect(await follow('docs/operate/overrides.md:show-label')).toContain('etcd-guard.io/protect=enabled');
  });
});

describe('removing etcd', () => {
  test('also removes an automatic EtcdGuard, without a command for it', async () => {
    await patchGuard({ suspend: false, policy: { deletionProtection: false } });
    await until('the EtcdGuard is deleted', () => checkout.paste('kubectl delete etcdguard etcd'));
    await waitUntilProtected();

    await follow('docs/operate/remove-etcd.md:scale-to-zero');
    await expect.poll(() => listNames('pods'), POLL).toBe('');
    await follow('docs/operate/remove-etcd.md:turn-off-protection');
    await follow('docs/operate/remove-etcd.md:delete-data');
    await expect.poll(() => listNames('etcdguards,pvc,statefulsets'), POLL).toBe('');
    await follow('docs/operate/remove-etcd.md:remove-label');
    expect(await follow('docs/operate/overrides.md:show-label')).not.toContain('etcd-guard.io/protect');
  });
});

test("the label on an operator's Service removes the EtcdGuard", async () => {
  const operated = await OperatedEtcd.start(cluster.api, 'operated', '127.0.47');
  onTestFinished(() => operated.stop());
  await operated.create('GarbageCollector');
  await expect.poll(listGuards, POLL).toMatch(/operated .* 3\/3 /);
  await checkout.paste(
    readInlineCode('docs/protect/auto-protect.md', 'kubectl label service', { ...NAMES, NAME: 'operated' }),
  );
  await expect.poll(() => listNames('etcdguards'), POLL).toBe('');
});
