import { rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import { stringify } from 'yaml';
import { PROTECTED, webhookConfiguration } from '../harness/guard/admission-webhook.ts';
import { CertificateAuthority } from '../harness/network/certificates.ts';
import { deleteReview, guardFile, startGuard, type GuardProcess } from '../harness/guard/guard-process.ts';
import { startKubeApiserver, type KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import { findFreePort } from '../harness/network/loopback.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';
import { until } from '../harness/processes/until.ts';

const PODS = '/api/v1/namespaces/default/pods';
const NAME = 'kube-apiserver-webhooks';
const GUARDS = guardFile({
  apiVersion: 'etcd-guard.io/v1alpha1',
  kind: 'EtcdGuard',
  metadata: { name: 'etcd', namespace: 'default' },
  spec: { members: { addresses: { 'etcd-0': '127.0.0.1:1' } } },
});

describe('an API server that presents a client certificate', () => {
  let directory: TemporaryDirectory;
  let authority: CertificateAuthority;
  let kubernetes: KubeApiserver;
  let guard: GuardProcess;
  let caFile: string;

  /** As docs/operate/security.md says: an AdmissionConfiguration, and in it a kubeconfig with a user for each webhook. */
  beforeAll(async () => {
    directory = await createTemporaryDirectory('client-certificate');
    authority = await CertificateAuthority.create('callers of webhooks');
    caFile = await authority.writeTo(directory.path);
    const port = await findFreePort();
    const { certFile, keyFile } = await authority.issueFiles(directory.path, 'apiserver', {
      commonName: NAME,
    });
    const user = { 'client-certificate': certFile, 'client-key': keyFile };
    const kubeConfigFile = await writeTempFile('webhooks.kubeconfig', {
      apiVersion: 'v1',
      kind: 'Config',
      users: [{ name: `127.0.0.1:${port}`, user }],
    });
    const configuration = await writeTempFile('admission.yaml', {
      apiVersion: 'apiserver.config.k8s.io/v1',
      kind: 'AdmissionConfiguration',
      plugins: [
        {
          name: 'ValidatingAdmissionWebhook',
          configuration: {
            apiVersion: 'apiserver.config.k8s.io/v1',
            kind: 'WebhookAdmissionConfiguration',
            kubeConfigFile,
          },
        },
      ],
    });
    [kubernetes, guard] = await Promise.all([
      startKubeApiserver({ args: [`--admission-control-config-file=${configuration}`] }),
      startGuard({
        program: inject('program'),
        guards: GUARDS,
        port,
        args: [`--client-ca=${caFile}`, `--client-name=${NAME}`],
      }),
    ]);
    const { admin } = kubernetes;
    await admin.request(
      'POST',
      '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations',
      webhookConfiguration(port, guard.ca),
    );
    const merge = { metadata: { labels: PROTECTED } };
    const namespace = await until('the namespace', () => admin.request('GET', '/api/v1/namespaces/default'));
    await admin.request('PUT', '/api/v1/namespaces/default', {
      ...namespace,
      metadata: { ...namespace.metadata, ...merge.metadata },
    });
    await until('the webhook is asked', async () => {
      await kubernetes.admin.request('POST', PODS, buildPod('probe')).catch(() => undefined);
      const sentence = await getRefusal('etcd-0');
      return sentence.includes('denied the request');
    });
  });
  afterAll(async () => {
    await guard?.stop();
    await kubernetes?.stop();
    await directory?.remove();
  });

  async function writeTempFile(name: string, content: unknown): Promise<string> {
    const path = join(directory.path, name);
    await writeFile(path, stringify(content));
    return path;
  }

  /** Creates a pod with this name, tries to delete it, and returns the answer. */
  async function getRefusal(name: string): Promise<string> {
    await kubernetes.admin.request('POST', PODS, buildPod(name)).catch(() => undefined);
    try {
      await kubernetes.admin.delete(`${PODS}/${name}`, { gracePeriodSeconds: 0 });
      return 'deleted';
    } catch (error) {
      return String(error);
    }
  }

  test('is accepted, and its requests are reviewed', async () => {
    expect(await getRefusal('web-0')).toBe('deleted');
    expect(await getRefusal('etcd-0')).toMatch(
      /admission webhook "pods\.etcd-guard\.io" denied the request: etcd-guard can't reach/,
    );
  });

  test('is accepted while a client without one gets 401 and the reason', async () => {
    expect(await guard.post(deleteReview('etcd-0'))).toEqual({
      status: 401,
      body: {
        error: 'no client certificate was presented, and this server requires one (--client-ca)',
      },
    });
  });

  test('does not stop probes from working without one', async () => {
    expect((await fetch(`${guard.url}/readyz`)).status).toBe(200);
    expect((await fetch(`${guard.url}/healthz`)).status).toBe(200);
  });

  test('is rejected when the client CA changes, and accepted when it changes back', async () => {
    const other = await CertificateAuthority.create('somebody else');
    await other.writeTo(directory.path, 'next.crt');
    await rename(join(directory.path, 'next.crt'), caFile);
    await guard.waitForLog('the new authority of clients is in force');
    expect(await getRefusal('web-1')).toMatch(/failed calling webhook "pods\.etcd-guard\.io"/);
    await authority.writeTo(directory.path, 'next.crt');
    await rename(join(directory.path, 'next.crt'), caFile);
    await until('let in again', async () => (await getRefusal('web-1')) === 'deleted');
  });
});

function buildPod(name: string): unknown {
  const containers = [{ name: 'etcd', image: 'etcd' }];
  return { metadata: { name }, spec: { containers, nodeName: 'node-1' } };
}
