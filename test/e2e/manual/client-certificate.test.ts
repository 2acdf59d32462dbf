// Follows "Client certificates for reviews" in docs/operate/security.md. A temporary directory stands for /etc.
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, inject, onTestFinished, test } from 'vitest';
import { z } from 'zod';
import { readBlock } from '../../harness/docs/blocks.ts';
import { PROTECTED } from '../../harness/guard/admission-webhook.ts';
import { Checkout } from '../../harness/installations/checkout.ts';
import { GUARD_USER, GuardedEtcd } from '../../harness/installations/guarded-cluster.ts';
import { startKubeApiserver, type KubeApiserver } from '../../harness/kubernetes/kube-apiserver.ts';
import { findFreePort } from '../../harness/network/loopback.ts';
import { startServiceNetwork } from '../../harness/network/service-network.ts';
import { ManagedProcess } from '../../harness/processes/managed-process.ts';
import { createTemporaryDirectory } from '../../harness/processes/reaper.ts';
import { findHelmBinary } from '../../harness/programs/helm.ts';
import { requireBinary } from '../../harness/programs/require-binary.ts';

const POLL = { timeout: 90_000, interval: 500 };
const CLIENT_CA = readBlock('docs/operate/security.md:client-ca');

/** Starts a replica with the Deployment's arguments and its ConfigMap. `reviews` is its address for reviews. */
async function startReplica(api: KubeApiserver, checkout: Checkout, reviews: string): Promise<ManagedProcess> {
  const read = (object: string, path: string) =>
    checkout.paste(`kubectl get ${object} -n etcd-guard -o 'jsonpath={${path}}'`);
  await checkout.write(
    'etc/etcd-guard/client-ca/ca.crt',
    await read('configmap/etcd-guard-client-ca', String.raw`.data.ca\.crt`),
  );
  const deployed: unknown = JSON.parse(await read('deployment/etcd-guard', '.spec.template.spec.containers[0].args'));
  const metrics = `127.0.0.1:${await findFreePort()}`;
  const args = [
    ...z
      .array(z.string())
      .parse(deployed)
      .filter((arg) => !/^--(?:metrics-)?listen=/.test(arg))
      .map((arg) => arg.replace('=/etc/', `=${checkout.path}/etc/`)),
    `--kubeconfig=${await api.writeKubeconfig({ user: GUARD_USER })}`,
    `--listen=${reviews}`,
    `--metrics-listen=${metrics}`,
  ];
  const replica = await ManagedProcess.start(process.execPath, [inject('program'), ...args], {
    env: { ...process.env, POD_NAMESPACE: 'etcd-guard' },
    ready: async () => (await fetch(`http://${metrics}/readyz`)).ok,
    readyTimeoutMs: 60_000,
  });
  onTestFinished(() => replica.kill().then(() => undefined));
  return replica;
}

/** Each installs etcd-guard, with or without step 5. */
const INSTALLERS = {
  Helm: (checkout: Checkout, isOn: boolean) =>
    checkout.paste(
      `helm upgrade --install etcd-guard deploy/chart -n etcd-guard --create-namespace --set clientCertificate.enabled=${isOn}`,
    ),
  kustomize: async (checkout: Checkout, isOn: boolean) => {
    const components = isOn ? ['../deploy/webhook/components/client-certificate'] : [];
    await checkout.write('local/kustomization.yaml', JSON.stringify({ resources: ['../deploy'], components }));
    await checkout.paste('kubectl apply -k local');
  },
};

test.each(Object.entries(INSTALLERS))(
  'with %s, only an API server that is set up gets an answer',
  async (_, install) => {
    requireBinary('openssl');
    const directory = await createTemporaryDirectory('admission');
    const network = await startServiceNetwork();
    const configuration = join(directory.path, 'admission.yaml');
    await writeFile(configuration, 'apiVersion: apiserver.config.k8s.io/v1\nkind: AdmissionConfiguration\n');
    const api = await startKubeApiserver({
      args: [...network.args, `--admission-control-config-file=${configuration}`],
    });
    const checkout = await Checkout.create(api, { program: inject('program'), helm: await findHelmBinary() });
    onTestFinished(async () => {
      await Promise.all([api.stop(), network.close()]);
      await Promise.all([checkout.remove(), directory.remove()]);
    });
    await install(checkout, false);
    const etcd = await GuardedEtcd.start({ api }, { name: 'etcd', firstHost: 201 });
    onTestFinished(() => etcd.stop());
    await api.admin.patch('/api/v1/namespaces/default', { metadata: { labels: PROTECTED } });
    const deleteLeader = async (): Promise<string> =>
      (await api.kubectl('delete', 'pod', (await etcd.etcd.waitForLeader()).name, '--dry-run=server')).stderr;
    let replica: ManagedProcess | undefined;
    const upgrade = async (isOn: boolean): Promise<void> => {
      await install(checkout, isOn);
      await replica?.kill();
      network.endpoints.clear();
      const reviews = `127.0.0.1:${await findFreePort()}`;
      replica = await startReplica(api, checkout, reviews);
      network.endpoints.add(reviews);
    };

    // Step 5 comes too early here, to see the error that the page quotes, and is undone.
    await checkout.paste(CLIENT_CA);
    await upgrade(true);
    await expect.poll(deleteLeader, POLL).toContain('the server has asked for the client to provide credentials');
    await upgrade(false);
    await expect.poll(deleteLeader, POLL).toContain('leads etcd cluster default/etcd');
    await upgrade(true);

    const relocate = (text: string): string => text.replaceAll('/etc/', `${checkout.path}/etc/`);
    await writeFile(configuration, relocate(readBlock('docs/operate/security.md:admission-configuration')));
    await checkout.write(
      'etc/kubernetes/webhooks.kubeconfig',
      relocate(readBlock('docs/operate/security.md:webhooks-kubeconfig')),
    );
    const mountAndRestart = async (): Promise<void> => {
      await checkout.paste('mkdir -p etc/kubernetes/pki && cp webhooks.crt webhooks.key etc/kubernetes/pki');
      await api.restart();
    };
    await mountAndRestart();
    await expect.poll(deleteLeader, POLL).toContain('leads etcd cluster default/etcd');

    const first = await checkout.read('webhooks.crt');
    await checkout.paste(/^openssl x509 .*\n.*/m.exec(CLIENT_CA)?.[0] ?? 'false');
    expect(await checkout.read('webhooks.crt')).not.toBe(first);
    await mountAndRestart();
    await expect.poll(deleteLeader, POLL).toContain('leads etcd cluster default/etcd');
  },
);
