import { execa } from 'execa';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { IncomingMessage } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { connect } from 'node:tls';
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import { z } from 'zod';
import { PROTECTED, webhookConfiguration } from '../harness/guard/admission-webhook.ts';
import { CertificateAuthority } from '../harness/network/certificates.ts';
import { deleteReview, startGuard, type GuardProcess } from '../harness/guard/guard-process.ts';
import { startKubeApiserver, type KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import { findFreePort, startRoundRobin, type Listener } from '../harness/network/loopback.ts';
import { ManagedProcess } from '../harness/processes/managed-process.ts';
import { testOnce } from '../harness/runner/once.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';
import { requireBinary } from '../harness/programs/require-binary.ts';
import { until } from '../harness/processes/until.ts';

const ROOT = fileURLToPath(new URL('../../', import.meta.url));
/** The user in the shipped bindings. */
const GUARD_USER = 'system:serviceaccount:etcd-guard:etcd-guard';
const SECRET = '/api/v1/namespaces/etcd-guard/secrets/etcd-guard-tls';
const CONFIGURATIONS = '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations';
const CONFIGURATION = `${CONFIGURATIONS}/etcd-guard`;
/** The pause between the requests of a Load. Without it, they would use all processors. */
const PAUSE_MS = 50;
const PATIENT = { timeoutMs: 60_000 };

const secretSchema = z.object({ data: z.record(z.string(), z.string()).default({}) });
const configurationSchema = z.object({
  webhooks: z.array(z.object({ clientConfig: z.object({ caBundle: z.string().default('') }) })),
});

describe('the self-managed certificate, with two replicas and the shipped permissions', () => {
  let api: KubeApiserver;
  let directory: TemporaryDirectory;
  let ports: readonly [number, number];
  let replicas: [GuardProcess, GuardProcess];
  let balancer: Listener;

  beforeAll(async () => {
    directory = await createTemporaryDirectory('certificates');
    api = await startKubeApiserver();
    await api.admin.patch('/api/v1/namespaces/default', { metadata: { labels: PROTECTED } });
    await kubectl('apply', '--validate=false', '-f', `${ROOT}deploy/webhook/10-crd.yaml`);
    await kubectl('apply', '-f', `${ROOT}deploy/webhook/20-rbac.yaml`);
    ports = [await findFreePort(), await findFreePort()];
    balancer = await startRoundRobin(ports.map((port) => `127.0.0.1:${port}`));
    await api.apply(webhookConfiguration(balancer.port, ''), {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { name: 'web', namespace: 'default' },
      spec: { nodeName: 'nowhere', containers: [{ name: 'main', image: 'none' }] },
    });
    replicas = await Promise.all([startReplica(ports[0]), startReplica(ports[1])]);
  });

  afterAll(async () => {
    await balancer?.close();
    await Promise.all((replicas ?? []).map((replica) => replica.stop()));
    await api?.stop();
    await directory?.remove();
  });

  async function startReplica(port: number): Promise<GuardProcess> {
    const kubeconfig = await api.writeKubeconfig({ user: GUARD_USER });
    return startGuard({
      program: inject('program'),
      guards: null,
      selfSigned: true,
      port,
      args: [`--kubeconfig=${kubeconfig}`],
    });
  }

  async function kubectl(...args: readonly string[]): Promise<void> {
    const { exitCode, stderr } = await api.kubectl(...args);
    if (exitCode !== 0) throw new Error(`kubectl ${args.join(' ')}: ${stderr}`);
  }

  /** The texts in the Secret. */
  async function readStored(): Promise<Readonly<Record<string, string>>> {
    const { data } = secretSchema.parse(JSON.parse(await api.admin.requestText('GET', SECRET)));
    return Object.fromEntries(
      Object.entries(data).map(([key, value]) => [key, Buffer.from(value, 'base64').toString()]),
    );
  }

  /** null removes a key. */
  async function store(data: Readonly<Record<string, string | null>>): Promise<void> {
    const encoded = Object.entries(data).map(([key, value]) => [
      key,
      value === null ? null : Buffer.from(value).toString('base64'),
    ]);
    await api.admin.patch(SECRET, { data: Object.fromEntries(encoded) });
  }

  async function readCaBundle(): Promise<string> {
    const { webhooks } = configurationSchema.parse(JSON.parse(await api.admin.requestText('GET', CONFIGURATION)));
    return Buffer.from(webhooks[0]?.clientConfig.caBundle ?? '', 'base64').toString();
  }

  /** A request that goes through the webhook and changes nothing. */
  async function review(): Promise<void> {
    // The API server ignores query options if the request has a body.
    await api.admin.requestText('DELETE', '/api/v1/namespaces/default/pods/web', { dryRun: ['All'] });
  }

  /** Reviews that the replicas have answered. */
  async function countAnswered(): Promise<number> {
    const counts = await Promise.all(
      replicas.map((replica) => replica.readSamples('etcdguard_admission_requests_total{')),
    );
    return counts.flatMap((one) => Object.values(one)).reduce((sum, count) => sum + count, 0);
  }

  /** The API server applies webhook configurations with a delay, so a request may succeed without a review. */
  async function waitUntilTrusted(): Promise<void> {
    await until(
      'the API server reaches the guard',
      async () => {
        const before = await countAnswered();
        await review();
        return (await countAnswered()) > before;
      },
      PATIENT,
    );
  }

  /** Waits until both replicas serve the Secret's certificate, and no rotation is in progress. */
  async function waitUntilSettled(condition: (leaf: X509Certificate) => boolean): Promise<void> {
    await until(
      'both replicas serve the certificate of the Secret',
      async () => {
        const { 'tls.crt': cert = '', 'ca.crt': ca = '' } = await readStored();
        const leaf = new X509Certificate(cert);
        const served = await Promise.all(ports.map((port) => readServedFingerprint(port)));
        return condition(leaf) && served.every((one) => one === leaf.fingerprint256) && (await readCaBundle()) === ca;
      },
      { timeoutMs: 100_000, intervalMs: 200 },
    );
  }

  function run(script: string, ...args: readonly string[]) {
    return execa(join(ROOT, 'scripts', script), args, {
      reject: false,
      env: {
        KUBECTL: `${join(api.binaries, 'kubectl')} --kubeconfig=${api.kubeconfig}`,
        HOME: directory.path,
      },
    });
  }

  function path(name: string): string {
    return join(directory.path, name);
  }

  /** Returns the caBundles of the configuration `by-hand`, which etcd-guard does not own. */
  async function readBundles(): Promise<readonly string[]> {
    const { webhooks } = configurationSchema.parse(
      JSON.parse(await api.admin.requestText('GET', `${CONFIGURATIONS}/by-hand`)),
    );
    return webhooks.map(({ clientConfig: { caBundle: one } }) => Buffer.from(one, 'base64').toString());
  }

  test('is shared by replicas that start at the same time, and the API server trusts it', async () => {
    const { 'tls.crt': cert = '', 'ca.crt': ca = '' } = await readStored();
    const leaf = new X509Certificate(cert);
    expect(await Promise.all(ports.map((port) => readServedFingerprint(port)))).toStrictEqual([
      leaf.fingerprint256,
      leaf.fingerprint256,
    ]);
    expect(leaf.checkIP('127.0.0.1')).toBe('127.0.0.1');
    expect(leaf.checkHost('etcd-guard.etcd-guard.svc')).toBe('etcd-guard.etcd-guard.svc');
    await waitUntilTrusted();
    expect(await readCaBundle()).toBe(ca);
    for (const replica of replicas) {
      expect(await (await fetch(`${replica.url}/readyz`)).text()).toBe('ok\n');
      expect(await replica.readSamples('etcdguard_certificate_expiry')).toStrictEqual({
        etcdguard_certificate_expiry_timestamp_seconds: leaf.validToDate.getTime() / 1000,
      });
      expect(replica.log.filter(({ level }) => level === 'error')).toStrictEqual([]);
    }
    const made = replicas.flatMap(({ log }) => log).filter(({ msg }) => msg === 'made a new authority');
    expect(made).toHaveLength(1);
  });

  function countWrites(): number {
    return replicas.flatMap(({ log }) => log).filter(({ msg }) => msg === 'wrote the caBundle').length;
  }

  // Imitates a repeated deploy job. If these writes came from a competing writer, etcd-guard would back off.
  testOnce('is trusted again, however often the webhook configuration is replaced', async () => {
    const configuration = JSON.stringify(webhookConfiguration(balancer.port, ''));
    const before = countWrites();
    for (let time = 0; time < 7; time += 1) {
      const replaced = await api.kubectlWith(configuration, 'replace', '-f', '-');
      expect(replaced.exitCode).toBe(0);
      const isWritten = async (): Promise<boolean> => (await readCaBundle()).includes('BEGIN');
      await until('the caBundle is written', isWritten, { intervalMs: 20 });
    }
    await waitUntilTrusted();
    // Replicas see each other's writes, and leave them as they are.
    await until('the writes are logged', () => countWrites() >= before + 7);
    expect(countWrites()).toBe(before + 7);
  });

  test('is trusted again when the webhook configuration is deleted and recreated', async () => {
    await api.admin.delete(CONFIGURATION);
    await until('both miss it', () =>
      replicas.every(({ log }) =>
        log.some(({ why }) => String(why).startsWith('there is no ValidatingWebhookConfiguration')),
      ),
    );
    await api.admin.create(CONFIGURATIONS, webhookConfiguration(balancer.port, ''));
    // The API server keeps using the deleted configuration for a moment.
    const isWritten = async (): Promise<boolean> => (await readCaBundle()).includes('BEGIN');
    await until('the caBundle is written', isWritten, PATIENT);
    await waitUntilTrusted();
    expect(await readCaBundle()).toBe((await readStored())['ca.crt']);
  });

  testOnce('is replaced when the Secret and all replicas are gone, and the old CA is no longer trusted', async () => {
    const before = await readStored();
    // What docs/operate/certificates.md says to do about a key that has leaked.
    await api.admin.delete(CONFIGURATION);
    await Promise.all(replicas.map((replica) => replica.stop()));
    await api.admin.delete(SECRET);
    await api.admin.create(CONFIGURATIONS, webhookConfiguration(balancer.port, ''));
    replicas = await Promise.all([startReplica(ports[0]), startReplica(ports[1])]);
    await waitUntilSettled((leaf) => leaf.fingerprint256 !== fingerprint(before['tls.crt']));
    await waitUntilTrusted();
    const after = await readStored();
    const old = new X509Certificate(before['ca.crt'] ?? '');
    expect(new X509Certificate(after['tls.crt'] ?? '').verify(old.publicKey)).toBe(false);
    expect(after['ca.crt']).not.toContain(before['ca.crt']?.trim());
    expect(after['ca.key']).not.toBe(before['ca.key']);
    expect(await readCaBundle()).toBe(after['ca.crt']);
  });

  test('is renewed with its CA under continuous requests, and no review fails', async () => {
    await waitUntilTrusted();
    const load = new Load(ports, readCaBundle, review);
    const before = await countAnswered();
    const running = load.run();
    const first = await readStored();
    // Without the CA's key, etcd-guard creates a new CA. The old CA stays trusted.
    await store({ 'ca.key': null });
    await waitUntilSettled((leaf) => leaf.fingerprint256 !== fingerprint(first['tls.crt']));
    await load.stop(running);
    const { 'ca.crt': authorities = '' } = await readStored();
    expect(authorities).toContain(first['ca.crt']?.trim());
    expect(authorities.startsWith(first['ca.crt'] ?? '')).toBe(false);
    expect(load.failures).toStrictEqual([]);
    expect(Math.min(load.reviews, load.connections)).toBeGreaterThan(20);
    // Every request reached a replica.
    expect(await countAnswered()).toBeGreaterThanOrEqual(before + load.reviews + load.connections);
  });

  testOnce('keeps a replica unready until it is granted the permission to store the certificate', async () => {
    const user = 'without-rights';
    const kubeconfig = await api.writeKubeconfig({ user });
    const http = await findFreePort();
    const replica = await ManagedProcess.start(
      process.execPath,
      [
        inject('program'),
        'serve',
        `--kubeconfig=${kubeconfig}`,
        '--listen=127.0.0.1:0',
        `--metrics-listen=127.0.0.1:${http}`,
        '--shutdown-delay=0s',
      ],
      { name: 'etcd-guard', ready: ({ output }) => output.includes('missing permission') },
    );
    const readyz = () => fetch(`http://127.0.0.1:${http}/readyz`);
    const answer = await readyz();
    expect(answer.status).toBe(503);
    expect(await answer.text()).toBe('not ready: no certificate to serve yet; the log says why\n');
    expect((await fetch(`http://127.0.0.1:${http}/healthz`)).status).toBe(200);
    expect(replica.output).not.toContain('"msg":"listening"');
    await kubectl(
      'create',
      'rolebinding',
      user,
      '--namespace=etcd-guard',
      '--role=etcd-guard-certificate',
      `--user=${user}`,
    );
    await until('it is ready', async () => (await readyz()).ok);
    await replica.waitForOutput(/"msg":"listening"/);
    await replica.kill();
  });

  describe('when managed by hand', () => {
    const NAME = ['--configuration', 'by-hand'];

    beforeAll(async () => {
      const ours = {
        service: { namespace: 'etcd-guard', name: 'etcd-guard', path: '/validate' },
      };
      await api.apply({
        apiVersion: 'admissionregistration.k8s.io/v1',
        kind: 'ValidatingWebhookConfiguration',
        metadata: { name: 'by-hand' },
        webhooks: [
          handWebhook('one.etcd-guard.io', ours),
          handWebhook('other.etcd-guard.io', {
            service: { namespace: 'elsewhere', name: 'etcd-guard' },
          }),
          handWebhook('outside.etcd-guard.io', { url: 'https://guard.example/validate' }),
        ],
      });
    });

    test("scripts/patch-ca-bundle.sh writes the Secret's CA, and only to etcd-guard's webhooks", async () => {
      expect(await run('patch-ca-bundle.sh', ...NAME, '--check')).toMatchObject({ exitCode: 3 });
      expect(await readBundles()).toStrictEqual(['', '', '']);
      const written = await run('patch-ca-bundle.sh', ...NAME);
      expect(written).toMatchObject({
        exitCode: 0,
        stderr: [
          'patch-ca-bundle.sh: left alone: webhook other.etcd-guard.io, which is for Service elsewhere/etcd-guard',
          'patch-ca-bundle.sh: 2 of 2 webhooks in by-hand now trust ca.crt of Secret etcd-guard/etcd-guard-tls',
        ].join('\n'),
      });
      const { 'ca.crt': ca = '' } = await readStored();
      expect(await readBundles()).toStrictEqual([ca, '', ca]);
      expect(await run('patch-ca-bundle.sh', ...NAME, '--check')).toMatchObject({ exitCode: 0 });
    });

    test('scripts/patch-ca-bundle.sh refuses a file that is missing, is not a CA, or holds a private key', async () => {
      const authority = await CertificateAuthority.create('mine');
      const { cert } = await authority.issue({ commonName: 'leaf' });
      await writeFile(path('rubbish'), 'rubbish');
      await writeFile(path('leaf'), cert);
      await writeFile(path('key'), `${authority.cert}\n${await authority.exportKey()}`);
      for (const [file, why] of [
        ['rubbish', 'holds no PEM certificate'],
        ['leaf', 'CN=leaf is not a CA'],
        ['key', 'holds a private key, which must not go into a webhook configuration'],
        ['absent', "can't be read"],
      ] as const) {
        const result = await run('patch-ca-bundle.sh', ...NAME, path(file));
        expect(result.exitCode).toBe(1);
        expect(result.stderr).toContain(why);
      }
    });

    test('scripts/webhook-certs.sh creates a certificate that etcd-guard and patch-ca-bundle.sh accept', async () => {
      const made = join(directory.path, 'own');
      const result = await run('webhook-certs.sh', '--name', '127.0.0.1', '--secret', 'by-hand', made);
      expect(result).toMatchObject({ exitCode: 0 });
      expect(await run('patch-ca-bundle.sh', ...NAME, join(made, 'ca.crt'))).toMatchObject({
        exitCode: 0,
      });
      const ca = await readFile(join(made, 'ca.crt'), 'utf8');
      expect(await readBundles()).toStrictEqual([ca, '', ca]);
      const guard = await startGuard({
        program: inject('program'),
        guards: null,
        args: [`--kubeconfig=${api.kubeconfig}`, `--tls-cert=${made}/tls.crt`, `--tls-key=${made}/tls.key`],
      });
      expect(await ask(guard.https, ca)).toBe(200);
      await guard.stop();
      const { type } = z
        .object({ type: z.string() })
        .parse(JSON.parse(await api.admin.requestText('GET', '/api/v1/namespaces/etcd-guard/secrets/by-hand')));
      expect(type).toBe('kubernetes.io/tls');
    });

    test('scripts/webhook-certs.sh gets the certificate signed by an intermediate CA in the cluster, and renews it', async () => {
      const authority = await (await CertificateAuthority.create('root')).createIntermediate('signer of this cluster');
      const ca = await authority.writeTo(directory.path, 'signer.crt');
      const made = join(directory.path, 'signed');
      const requests = '/apis/certificates.k8s.io/v1/certificatesigningrequests';
      const issue = async (): Promise<X509Certificate> => {
        const asked = run('webhook-certs.sh', '--signer', 'example.com/webhooks', '--ca', ca, made);
        const name = await until('the request is approved', async () => {
          const [one] = await api.admin.list(requests);
          return one?.status?.['conditions'] === undefined ? undefined : one.metadata.name;
        });
        // Act as the signer: issue a certificate for the key in the request.
        await writeFile(join(directory.path, 'signer.key'), await authority.exportKey());
        const { request } = z.object({ request: z.string() }).parse((await api.admin.get(`${requests}/${name}`)).spec);
        await writeFile(join(directory.path, 'asked.csr'), Buffer.from(request, 'base64'));
        const { stdout: cert } = await execa(
          requireBinary('openssl'),
          'x509 -req -in asked.csr -CA signer.crt -CAkey signer.key -CAcreateserial -days 30 -copy_extensions copy'.split(
            ' ',
          ),
          { cwd: directory.path },
        );
        await api.admin.patch(`${requests}/${name}/status`, {
          status: { certificate: Buffer.from(`${cert}\n`).toString('base64') },
        });
        expect(await asked).toMatchObject({ exitCode: 0 });
        return new X509Certificate(await readFile(join(made, 'tls.crt')));
      };
      const [first, renewed] = [await issue(), await issue()];
      expect(renewed.checkHost('etcd-guard.etcd-guard.svc')).toBeDefined();
      expect(renewed.serialNumber).not.toBe(first.serialNumber);
      expect(await api.admin.list(requests)).toStrictEqual([]);
    });

    test('scripts/webhook-certs.sh explains why Kubernetes’ built-in signers can’t be used', async () => {
      const result = await run(
        'webhook-certs.sh',
        '--signer',
        'kubernetes.io/kubelet-serving',
        join(directory.path, 'never'),
      );
      expect(result).toMatchObject({
        exitCode: 1,
        stderr:
          'webhook-certs.sh: kubernetes.io/kubelet-serving does not sign for webhooks: leave --signer out, or name one that was installed for it',
      });
    });
  });
});

function handWebhook(name: string, clientConfig: unknown): unknown {
  return { name, clientConfig, rules: [], admissionReviewVersions: ['v1'], sideEffects: 'None' };
}

/** Sends reviews continuously, through the API server and from clients that trust a recent caBundle. */
class Load {
  readonly failures: string[] = [];
  reviews = 0;
  connections = 0;
  readonly #ports: readonly number[];
  readonly #caBundle: () => Promise<string>;
  readonly #review: () => Promise<void>;
  #stopped = false;

  constructor(ports: readonly number[], caBundle: () => Promise<string>, review: () => Promise<void>) {
    this.#ports = ports;
    this.#caBundle = caBundle;
    this.#review = review;
  }

  run(): readonly Promise<void>[] {
    return [this.#sendViaApiServer(), ...this.#ports.map((port) => this.#sendDirectly(port))];
  }

  async stop(running: readonly Promise<void>[]): Promise<void> {
    this.#stopped = true;
    await Promise.all(running);
  }

  async #sendViaApiServer(): Promise<void> {
    while (!this.#stopped) {
      await this.#recordFailure('review', this.#review);
      this.reviews += 1;
      await delay(PAUSE_MS);
    }
  }

  /** Opens a new connection for each review, trusting a caBundle that is up to three seconds old. */
  async #sendDirectly(port: number): Promise<void> {
    let readAtMs = Number.NEGATIVE_INFINITY;
    let ca = '';
    while (!this.#stopped) {
      if (performance.now() - readAtMs > 3_000) {
        readAtMs = performance.now();
        ca = await this.#caBundle();
      }
      await this.#recordFailure(`connection to ${port}`, async () => {
        const status = await ask(`127.0.0.1:${port}`, ca);
        if (status !== 200) throw new Error(`HTTP ${status}`);
      });
      this.connections += 1;
      await delay(2 * PAUSE_MS);
    }
  }

  async #recordFailure(what: string, action: () => Promise<void>): Promise<void> {
    try {
      await action();
    } catch (error) {
      this.failures.push(`${new Date().toISOString()} ${what}: ${String(error)}`);
    }
  }
}

/** Posts a review over a new connection that trusts this CA, and returns the HTTP status. */
async function ask(address: string, ca: string): Promise<number> {
  const request = httpsRequest(`https://${address}/validate?timeout=5s`, {
    method: 'POST',
    agent: false,
    ca,
    headers: { 'content-type': 'application/json' },
  });
  request.end(JSON.stringify(deleteReview('web')));
  const [response]: unknown[] = await once(request, 'response');
  if (!(response instanceof IncomingMessage)) throw new Error('no response');
  await text(response);
  return response.statusCode ?? 0;
}

/** The SHA-256 of the leaf that is served at this port of 127.0.0.1. */
async function readServedFingerprint(port: number): Promise<string | undefined> {
  const socket = connect({ host: '127.0.0.1', port, rejectUnauthorized: false });
  await once(socket, 'secureConnect');
  const { fingerprint256 } = socket.getPeerX509Certificate() ?? {};
  socket.end();
  return fingerprint256;
}

function fingerprint(cert = ''): string {
  return new X509Certificate(cert).fingerprint256;
}
