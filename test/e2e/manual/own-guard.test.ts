// Follows the manual's tasks for an etcd cluster with TLS and a password, whose Secrets auto-protect may not read.
// Each test starts where the one above it ends.
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import { readBlock, readShownOutput, type BlockId } from '../../harness/docs/blocks.ts';
import { readInlineCode } from '../../harness/docs/inline-code.ts';
import { AutoProtected } from '../../harness/installations/auto-protected.ts';
import { Checkout } from '../../harness/installations/checkout.ts';
import { findLoginEtcd } from '../../harness/programs/login-etcd.ts';
import { startDiscoverableEtcd } from '../../harness/workloads/discoverable-etcd.ts';
import type { StatefulEtcd } from '../../harness/workloads/stateful-etcd.ts';

const NAMES = { NAME: 'etcd', STATEFULSET: 'etcd', NS: 'default', NAMESPACE: 'default' };
const PASSWORD = `it's "$HOME" now`;
const POLL = { timeout: 120_000, interval: 1_000 };
const HEALTHY = ' 3/3 ';

let cluster: AutoProtected;
let db: StatefulEtcd;
let checkout: Checkout;

beforeAll(async () => {
  const controllers = ['statefulset'];
  cluster = await AutoProtected.start(inject('program'), { controllers });
  checkout = await Checkout.create(cluster.api, { program: inject('program') });
  db = await startDiscoverableEtcd(cluster.api, 121, {
    clientCertAuth: true,
    auth: { username: 'root', password: PASSWORD },
    args: ['--bcrypt-cost=4'],
    binaries: await findLoginEtcd(),
  });
  const { caFile, certFile, keyFile } = db.etcd.certificates ?? {};
  await checkout.paste(
    `kubectl create secret generic etcd-client --from-file={ca.crt=${caFile},tls.crt=${certFile},tls.key=${keyFile}}`,
  );
  await createRootSecret();
});

afterAll(async () => {
  await checkout?.remove();
  await db?.stop();
  await cluster?.stop();
});

function follow(id: BlockId, values: Readonly<Record<string, string>> = {}): Promise<string> {
  return checkout.paste(readBlock(id, { ...NAMES, ...values }));
}

async function createRootSecret(): Promise<void> {
  const secret = { metadata: { name: 'etcd-root' }, stringData: { password: PASSWORD } };
  await cluster.api.admin.create('/api/v1/namespaces/default/secrets', secret);
}

async function apply(manifest: string): Promise<void> {
  await checkout.write('manifest.yaml', manifest);
  await checkout.paste('kubectl apply -f manifest.yaml');
}

const followWithPlugin = (id: BlockId) => checkout.show(`kubectl ${readBlock(id)}`);
const listGuards = () => follow('docs/protect/protect-your-etcd.md:check');
const listNames = (kinds: string) => checkout.paste(`kubectl get ${kinds} -o name`);
const tryDeletion = (object: string) => checkout.show(`kubectl delete ${object} --dry-run=server`);

describe('an EtcdGuard that the reader writes', () => {
  test('selects the pods in its minimal form, and takes effect with or without the command for the label', async () => {
    await expect.poll(listGuards, POLL).toContain('NeedsSecrets');
    expect(await tryDeletion('pod etcd-0')).toContain('"etcd-0" deleted');
    await apply(readBlock('docs/reference/etcdguard.md:minimal'));
    await expect.poll(() => tryDeletion('pod etcd-0'), POLL).toContain('denied the request');
    await follow('docs/reference/etcdguard.md:label-namespace');
    expect(await tryDeletion('pod etcd-0')).toContain('denied the request');
  });

  test('reaches etcd with TLS and a password, once the Role exists', async () => {
    const { port } = db.etcd.member('etcd-0');
    await apply(readBlock('docs/reference/etcdguard.md:tls-and-password').replace('port: 2379', `port: ${port}`));
    await expect.poll(listGuards, POLL).toContain('NotAsked');
    await follow('docs/reference/etcdguard.md:grant-secrets');
    await expect.poll(listGuards, POLL).toContain(HEALTHY);
  });

  test('gets a password that has a space, quotes and a $', async () => {
    await checkout.paste(`kubectl delete secret etcd-root
      kubectl patch etcdguard etcd --type=merge -p '{"spec":{"members":{"auth":{"password":{"key":"gone"}}}}}'`);
    await expect.poll(listGuards, POLL).not.toContain(HEALTHY);
    await follow('docs/reference/etcdguard.md:store-password', {
      PASSWORD: PASSWORD.replaceAll("'", String.raw`'\''`),
    });
    await follow('docs/reference/etcdguard.md:grant-password');
    await follow('docs/reference/etcdguard.md:name-password');
    await expect.poll(listGuards, POLL).toContain(HEALTHY);
  });
});

describe('an EtcdGuard from the kubectl plugin', () => {
  beforeAll(async () => {
    await follow('docs/operate/remove-etcd.md:turn-off-protection');
    await checkout.paste(`kubectl delete etcdguards,roles,rolebindings --all
      kubectl label namespace default etcd-guard.io/protect-`);
    await createRootSecret();
  });

  test('is only printed at first', async () => {
    const output = await followWithPlugin('docs/protect/protect-your-etcd.md:print');
    expect(output).toContain('user root, password from Secret etcd-root');
    expect(output).toContain('tried from here: 3/3 healthy');
    expect(await listNames("etcdguards -l '!etcd-guard.io/made-by'")).toBe('');
  });

  test("protects the leader once it is applied, as the runbooks' dry runs show", async () => {
    await followWithPlugin('docs/protect/protect-your-etcd.md:apply');
    await expect.poll(listGuards, POLL).toContain(HEALTHY);
    const id = 'docs/reference/etcdguard.md:wait-in-force';
    expect(await follow(id)).toBe(readShownOutput(id));

    await db.etcd.moveLeader('etcd-0');
    const pods = { ...NAMES, LEADER: 'etcd-0', POD: 'etcd-1' };
    const tryAs = (alert: string) =>
      checkout.show(readInlineCode(`docs/runbooks/${alert}.md`, 'kubectl -n NS delete pod', pods));
    expect(await tryAs('EtcdGuardUnguardedPods')).toContain('etcd-0 leads');
    expect(await tryAs('EtcdGuardUnverifiable')).toContain('"etcd-1" deleted');
  });

  test('has deletion protection without a further step', async () => {
    await expect.poll(() => tryDeletion('etcdguard etcd'), POLL).toContain('has deletion protection');
  });
});

describe('the etcd cluster', () => {
  test('stops only once its EtcdGuard is suspended', async () => {
    const id = 'docs/operate/remove-etcd.md:scale-to-zero';
    await expect(follow(id)).rejects.toThrow('denied the request');
    await follow('docs/operate/remove-etcd.md:suspend');
    expect(await checkout.show(readBlock(id, NAMES))).toBe(readShownOutput(id));
    await expect.poll(() => listNames('pods'), POLL).toBe('');
  });

  test("keeps its namespace's label while it has an EtcdGuard", async () => {
    await checkout.show(readBlock('docs/operate/remove-etcd.md:remove-label', NAMES));
    expect(await listNames('namespaces -l etcd-guard.io/protect')).toBe('namespace/default');
  });

  test('is removed with its data, its EtcdGuard and the label', async () => {
    const claims = await follow('docs/operate/remove-etcd.md:list-pvcs');
    expect(claims.split(' ').sort().join(' ')).toBe(readShownOutput('docs/operate/remove-etcd.md:list-pvcs'));
    expect(await tryDeletion('pvc data-etcd-0')).toContain('has deletion protection');
    await follow('docs/operate/remove-etcd.md:turn-off-protection');
    await checkout.paste(readBlock('docs/operate/remove-etcd.md:delete-data', NAMES).replace('PVC...', claims));
    await follow('docs/operate/remove-etcd.md:delete-guard');
    await follow('docs/operate/remove-etcd.md:remove-label');
    expect(await listNames('etcdguards,pvc,statefulsets')).toBe('');
    expect(await listNames('namespaces -l etcd-guard.io/protect')).toBe('');
  });
});
