// The user has the kuberc that Kubernetes recommends. Standard input is empty, which declines each prompt.
import { execa } from 'execa';
import { mkdir, writeFile } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import { RestoreKubectl } from '../../src/restore/io/kubectl.ts';
import { ROOT } from '../deploy/manifests.ts';
import { readBlock } from '../harness/docs/blocks.ts';
import { runInShell } from '../harness/docs/shell.ts';
import { waitForCrds } from '../harness/kubernetes/crds.ts';
import { startKubeApiserver, type KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';
import { requireBinary } from '../harness/programs/require-binary.ts';

const KUBERC = `apiVersion: kubectl.config.k8s.io/v1beta1
kind: Preference
defaults:
  - command: apply
    options: [{ name: server-side, default: 'true' }]
  - command: delete
    options: [{ name: interactive, default: 'true' }]
`;
const STORY = 'root=$PWD kubectl=(kubectl); . scripts/lib/cluster-story.sh';
const LIST_INSTALLED = 'kubectl get validatingwebhookconfigurations,clusterroles,crds,namespaces -o name';

let api: KubeApiserver;
let home: TemporaryDirectory;
/** The directories of the two versions of kubectl. */
let binaries: { readonly current: string; readonly oldest: string };

beforeAll(async () => {
  requireBinary('openssl');
  binaries = { current: await findPinnedBinaries(), oldest: await findPinnedBinaries('--oldest') };
  api = await startKubeApiserver();
  await api.startControllerManager(['namespace', 'serviceaccount']);
  home = await createTemporaryDirectory('kuberc');
  await mkdir(join(home.path, '.kube'));
  await writeFile(join(home.path, '.kube/kuberc'), KUBERC);
});

afterAll(async () => {
  await api?.stop();
  await home?.remove();
});

/** The kubectl in KUBEBUILDER_ASSETS may be too old to read a kuberc. */
async function findPinnedBinaries(...flags: readonly string[]): Promise<string> {
  return (await execa(join(ROOT, 'scripts/kubernetes.sh'), flags, { env: { KUBEBUILDER_ASSETS: '' } })).stdout;
}

function getEnvironment() {
  const PATH = [binaries.current, process.env['PATH']].join(delimiter);
  return { PATH, HOME: home.path, KUBECONFIG: api.kubeconfig };
}

/** Runs commands in the user's shell, and throws if one fails. */
async function paste(commands: string): Promise<string> {
  const options = { cwd: ROOT, extendEnv: false, env: getEnvironment(), input: '' };
  return (await runInShell(commands, options)).stdout;
}

const install = () => paste('kubectl apply -k deploy/webhook --force-conflicts');
const readReplaceCa = () => readBlock('docs/operate/certificates.md:replace-ca', { DIRECTORY: 'deploy/webhook' });
const readReplicas = () => paste('kubectl get deployment etcd-guard -n etcd-guard -o jsonpath={.spec.replicas}');
const exists = async (object: string) => (await paste(`kubectl get ${object} --ignore-not-found`)) !== '';

describe.each(['current', 'oldest'] as const)('with the %s kubectl', (version) => {
  const run = (commands: string) => paste(`PATH="${binaries[version]}:$PATH"; ${commands}`);

  test('uninstall.sh removes etcd-guard', async () => {
    await install();
    await run('scripts/uninstall.sh');
    expect(await paste(LIST_INSTALLED)).not.toContain('etcd-guard');
  });

  test("the minikube demo's steps overwrite and delete an object", async () => {
    await run(`${STORY}
      kubectl create configmap ${version} --from-literal=key=old
      kubectl create configmap ${version} --from-literal=key=new --dry-run=client -o yaml | story_run apply -f -
      story_run delete configmap ${version}`);
    expect(await exists(`configmap/${version}`)).toBe(false);
  });

  test('the restore deletes pods', async () => {
    const program = join(binaries[version], 'kubectl');
    const command = ['env', '-u', 'KUBERC', `HOME=${home.path}`, program, `--kubeconfig=${api.kubeconfig}`];
    const context = { name: '', server: api.server, namespace: 'default' };
    const kubectl = new RestoreKubectl({ command, context, statefulSet: 'etcd', signal: new AbortController().signal });
    await paste(`kubectl run ${version}-0 --image=none; kubectl run ${version}-scratch --image=none`);
    await kubectl.sendRaw('delete', `pods/${version}-0`, { apiVersion: 'v1', kind: 'DeleteOptions' });
    await kubectl.delete(['pod', `${version}-scratch`]);
    expect(await exists(`pod ${version}-0 ${version}-scratch`)).toBe(false);
  });

  test.each([
    ['webhook-certs.sh', 'serving', 'scripts/webhook-certs.sh -n default --secret serving'],
    ['make-certificates.sh', 'etcd-peer-tls', 'NAMESPACE=default deploy/etcd/components/tls/make-certificates.sh'],
  ])('%s overwrites a Secret that another tool has written', async (_, secret, script) => {
    await run(`kubectl create secret generic ${secret} --type=kubernetes.io/tls --from-literal=tls.{crt,key}=old
      ${script} ~/${secret}`);
    const certificate = await paste(String.raw`kubectl get secret ${secret} -o jsonpath='{.data.tls\.crt}'`);
    await api.admin.delete(`/api/v1/namespaces/default/secrets/${secret}`);
    expect(atob(certificate)).toContain('BEGIN CERTIFICATE');
  });

  test('webhook-certs.sh deletes a request that it may not approve', async () => {
    await paste(`kubectl create clusterrole ${version} --verb=create,get,list,watch,delete --resource=csr
      kubectl create clusterrolebinding ${version} --clusterrole=${version} --user=${version}`);
    const script = 'scripts/webhook-certs.sh --signer example.com/signer --ca /dev/null ~/signed';
    await expect(run(`KUBECTL='kubectl --as=${version}' ${script}`)).rejects.toThrow("can't be approved");
    expect(await exists('csr')).toBe(false);
  });
});

/** Runs the script with a kubectl that has this branch of a `case` for its arguments. */
async function uninstallWith(branch: string): Promise<string> {
  await install();
  await writeFile(join(home.path, 'kubectl'), `case "$*" in ${branch} ;; *) exec kubectl "$@" ;; esac`);
  return paste('KUBERC=off KUBECTL="sh $HOME/kubectl" scripts/uninstall.sh');
}

describe('uninstall.sh', () => {
  test('keeps the replicas if the webhook configuration has outlived its deletion', async () => {
    await expect(uninstallWith('"delete validatingwebhook"*) exit 0')).rejects.toThrow('k8s.io/etcd-guard');
    expect(await exists('deployment/etcd-guard -n etcd-guard')).toBe(true);
  });

  test('fails if an object is created again while it runs', async () => {
    const branch = '"delete crd exclusivelocks"*) kubectl create namespace etcd-guard >/dev/null';
    await expect(uninstallWith(branch)).rejects.toThrow('namespace/etcd-guard');
  });

  test('fails if it may not look for admission policies', async () => {
    await expect(uninstallWith('*admissionpolicy*) echo Forbidden >&2; exit 1')).rejects.toThrow('admissionpolicy');
  });
});

describe('pasted commands', () => {
  test('keep the CA and the replicas if the deletion of the webhooks is declined', async () => {
    await install();
    await expect(paste(readReplaceCa())).rejects.toMatchObject({
      stdout: expect.stringMatching(/deletion is cancelled$/),
    });
    expect(await readReplicas()).toBe('2');
  });

  test('bring etcd-guard back after replacing its CA', async () => {
    await paste(`KUBERC=off kubectl delete deployment etcd-guard -n etcd-guard --ignore-not-found`);
    await install();
    await paste(`{ ${readReplaceCa().trim()}; } < <(yes)`);
    expect(await readReplicas()).toBe('2');
  });

  test("don't go on to the PVCs if the deletion of the StatefulSet is declined", async () => {
    const labels = { app: 'kept' };
    const template = { metadata: { labels }, spec: { containers: [{ name: 'etcd', image: 'none' }] } };
    const spec = { serviceName: 'kept', selector: { matchLabels: labels }, template };
    await api.apply({ apiVersion: 'apps/v1', kind: 'StatefulSet', metadata: { name: 'kept' }, spec });
    const block = readBlock('docs/operate/remove-etcd.md:delete-data', { STATEFULSET: 'kept', NS: 'default' });
    const commands = block.replace('PVC...', 'data-kept-0');
    await expect(paste(commands)).rejects.toMatchObject({ stdout: expect.not.stringContaining('data-kept-0') });
    expect(await paste(`{ ${commands.trim()}; } < <(yes)`)).toContain('data-kept-0');
  });

  // Without bracketed paste, a prompt reads the lines that the shell has not read yet.
  test("resume the EtcdGuard although kubectl's prompt reads from the paste", async () => {
    await install();
    const spec = { selector: { matchLabels: { app: 'kept' } } };
    await api.apply({ apiVersion: 'etcd-guard.io/v1alpha1', kind: 'EtcdGuard', metadata: { name: 'kept' }, spec });
    const commands = readBlock('docs/repair/alarms-and-credentials.md:authority', {
      NAME: 'kept',
      NS: 'default',
      PODS: 'kept-0',
    });
    await paste(`bash <<'END' || true\n${commands}\nEND`);
    expect(await paste('kubectl get etcdguard kept -o jsonpath={.spec.suspend}')).toBe('false');
  });

  test("enable a namespace's locks again although kubectl's prompt reads from the paste", async () => {
    await paste(`kubectl apply -f deploy/webhook/components/exclusive-locks/crd.yaml
      kubectl label namespace default etcd-guard.io/lock=enabled`);
    await waitForCrds(api);
    const block = readBlock('docs/protect/locks.md:remove-own-lock', { NAME: 'kept', NAMESPACE: 'default' });
    await paste(`bash <<'END' || true\n${block}\nEND`);
    expect(await exists('namespaces -l etcd-guard.io/lock=enabled')).toBe(true);
  });

  test("keep the namespaces protected if the deletion of auto-protect's EtcdGuards is declined", async () => {
    await install();
    await paste('kubectl create namespace found');
    const metadata = { name: 'found', namespace: 'found', labels: { 'etcd-guard.io/made-by': 'auto-protect' } };
    const spec = { selector: { matchLabels: { app: 'found' } } };
    await api.apply({ apiVersion: 'etcd-guard.io/v1alpha1', kind: 'EtcdGuard', metadata, spec });
    await paste('kubectl label namespace found etcd-guard.io/protect=auto');
    const block = readBlock('docs/protect/auto-protect.md:remove-guards');
    await paste(`{ ${block.trim()}; } || true`);
    expect(await exists('namespaces -l etcd-guard.io/protect=auto')).toBe(true);
    await paste(`{ ${block.trim()}; } < <(yes)`);
    expect(await exists('namespaces -l etcd-guard.io/protect=auto')).toBe(false);
  });

  test("keep a namespace's labels and annotations when they apply the output of init", async () => {
    await install();
    const metadata = { name: 'shop', labels: { team: 'orders' }, annotations: { contact: 'pager' } };
    await paste(`kubectl apply -f - <<<'${JSON.stringify({ apiVersion: 'v1', kind: 'Namespace', metadata })}'
      kubectl run etcd-0 -n shop -l app=etcd --image=etcd --command -- etcd --listen-client-urls=http://0.0.0.0:2379
      '${process.execPath}' '${inject('program')}' init -n shop | kubectl apply -f -`);
    expect(await api.admin.get('/api/v1/namespaces/shop')).toMatchObject({
      metadata: { ...metadata, labels: { team: 'orders', 'etcd-guard.io/protect': 'enabled' } },
    });
  });
});
