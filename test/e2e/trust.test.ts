// Gives the same certificates to etcd-guard, kubectl and etcdctl, in front of a real API server and a real etcd.
import { execa } from 'execa';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { connectKubernetes } from '../../src/kubernetes/api/client.ts';
import { CERTIFICATE_PHRASES, REJECTED_CERTIFICATES_LINK } from '../../src/text/certificate-problem.ts';
import { ROOT } from '../deploy/manifests.ts';
import { etcdEnvironment, startEtcdCluster, type EtcdCluster } from '../harness/etcd/etcd-cluster.ts';
import { runCommand, runProgram } from '../harness/guard/command-line.ts';
import { guardFile } from '../harness/guard/guard-process.ts';
import { waitForCrds } from '../harness/kubernetes/crds.ts';
import { startKubeApiserver, type KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import { CERTIFICATE_LAYOUTS } from '../harness/network/certificate-layouts.ts';
import { CertificateAuthority, writeCertificate } from '../harness/network/certificates.ts';
import { connectProxy, startSocksProxy, type Proxy } from '../harness/network/proxies.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';
import { until } from '../harness/processes/until.ts';
import { requireBinary } from '../harness/programs/require-binary.ts';

/** The API server chooses each layout's certificate by this name (SNI). */
const LAYOUTS = CERTIFICATE_LAYOUTS.map((layout, index) => ({ ...layout, name: `layout-${index}.test` }));
const ADMIN = { commonName: 'admin', organizations: ['system:masters'] };

let directory: TemporaryDirectory;
let root: CertificateAuthority;
/** The API server's own CA. */
let intermediate: CertificateAuthority;
let api: KubeApiserver;
let etcd: EtcdCluster;

async function write(name: string, content: string): Promise<string> {
  const path = join(directory.path, name);
  await writeFile(path, content);
  return path;
}

beforeAll(async () => {
  directory = await createTemporaryDirectory('trust');
  root = await CertificateAuthority.create('company');
  intermediate = await root.createIntermediate('kubernetes');
  const args = [];
  for (const layout of LAYOUTS) {
    const served = await layout.build(layout.name);
    const { certFile, keyFile } = await writeCertificate(directory.path, layout.name, served);
    await write(`${layout.name}.bundle`, served.bundle);
    args.push(`--tls-sni-cert-key=${certFile},${keyFile}:${layout.name}`);
  }
  api = await startKubeApiserver({ args, authority: intermediate });
  etcd = await startEtcdCluster({ members: 1, tls: true });
  await api.apply(parse(await readFile(join(ROOT, 'deploy/webhook/10-crd.yaml'), 'utf8')));
  await waitForCrds(api);
});

afterAll(async () => {
  await etcd?.stop();
  await api?.stop();
  await directory?.remove();
});

/** Returns undefined if the Go program has failed for another reason than the certificate. */
function toVerdict({ exitCode, stderr }: { readonly exitCode?: number | undefined; readonly stderr: string }) {
  if (exitCode === 0) return 'accepts';
  return stderr.includes('x509: ') ? 'rejects' : undefined;
}

/** Returns null if `status` succeeds, the problem if it names one and gives no wrong advice, or else its output. */
async function runStatus(args: readonly string[], run = runCommand, environment = {}): Promise<string | null> {
  const { exitCode, stdout, stderr } = await run(['status', ...args], environment);
  if (exitCode === 0) return null;
  const output = `${stdout}${stderr}`.replaceAll(/\s+/g, ' ');
  if (!output.includes(REJECTED_CERTIFICATES_LINK) || /use-system-ca|Is it up/.test(output)) return output;
  const [kind] =
    Object.entries(CERTIFICATE_PHRASES).find(([, phrase]) => output.includes(`certificate ${phrase}`)) ?? [];
  return kind ?? output;
}

describe.for(LAYOUTS.map((layout) => [layout.title, layout] as const))('with %s', ([, layout]) => {
  const { name, go, problem } = layout;
  const outcome = `${go} it, and etcd-guard ${problem === null ? 'accepts it' : `reports ${problem}`}`;

  test(`as the API server's certificate, kubectl ${outcome}`, async () => {
    const flags = [`--tls-server-name=${name}`, `--certificate-authority=${join(directory.path, `${name}.bundle`)}`];
    expect(toVerdict(await api.kubectl(...flags, 'get', '--raw=/version'))).toBe(go);
    expect(await runStatus([`--kubeconfig=${api.kubeconfig}`, ...flags])).toBe(problem);
  });

  test(`as etcd's certificate, etcdctl ${outcome}`, async () => {
    const { port, serverCertificate } = etcd.member('etcd-0');
    const { cert, key, bundle } = await layout.build('localhost');
    // etcd reads these files for each handshake.
    await writeFile(serverCertificate?.certFile ?? '', cert);
    await writeFile(serverCertificate?.keyFile ?? '', key);
    const caFile = await write('etcd.bundle', bundle);
    // etcdctl repeats a failed handshake until its timeout. A short one may be too short for a busy machine.
    // Version 3.4 names the cause only with --debug.
    const flags = [`--endpoints=https://localhost:${port}`, `--cacert=${caFile}`, '--command-timeout=300ms', '--debug'];
    const options = { reject: false, extendEnv: false, env: etcdEnvironment() };
    const verdict = await until('a verdict', async () =>
      toVerdict(await execa(requireBinary('etcdctl'), [...flags, 'get', 'a'], options)),
    );
    expect(verdict).toBe(go);
    const guard = guardFile({
      apiVersion: 'etcd-guard.io/v1alpha1',
      kind: 'EtcdGuard',
      metadata: { name: 'etcd', namespace: 'default' },
      spec: { members: { addresses: { 'etcd-0': `127.0.0.1:${port}` }, tls: { caFile, serverName: 'localhost' } } },
    });
    expect(await runStatus([`--guards=${await write('guards.yaml', guard)}`], runProgram)).toBe(problem);
  });
});

async function writeKubeconfig(cluster: object, user?: object): Promise<string> {
  const { certFile, keyFile } = await intermediate.issueFiles(directory.path, 'admin', ADMIN);
  const ca = await intermediate.writeTo(directory.path);
  const config = {
    apiVersion: 'v1',
    kind: 'Config',
    clusters: [{ name: 'test', cluster: { server: api.server, 'certificate-authority': ca, ...cluster } }],
    users: [{ name: 'test', user: user ?? { 'client-certificate': certFile, 'client-key': keyFile } }],
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
    'current-context': 'test',
  };
  return `--kubeconfig=${await write('kubeconfig', stringify(config))}`;
}

async function compare(kubeconfig: string) {
  return {
    kubectl: toVerdict(await api.kubectl(kubeconfig, 'get', 'etcdguards')),
    problem: await runStatus([kubeconfig]),
  };
}

describe('an API server whose CA bundle has only an intermediate', () => {
  /** A name in the API server's certificate that only the proxies can resolve. */
  const NAME = 'kubernetes.default.svc';

  function writeProxyKubeconfig(scheme: string, proxy: Proxy): Promise<string> {
    onTestFinished(() => proxy.close());
    return writeKubeconfig({ server: `https://${NAME}`, 'proxy-url': `${scheme}://${proxy.address}` });
  }

  test.for([
    ['http', connectProxy],
    ['socks5', startSocksProxy],
  ] as const)('is reached through a proxy that speaks %s', async ([scheme, start]) => {
    expect(
      await compare(await writeProxyKubeconfig(scheme, await start({ [NAME]: new URL(api.server).host }))),
    ).toEqual({ kubectl: 'accepts', problem: null });
  });

  test("is reached through an HTTPS proxy once Node has the proxy's root, which kubectl does not need", async () => {
    const own = await intermediate.issue({ commonName: 'proxy', names: ['127.0.0.1'] });
    const certificate = { ...own, cert: `${own.cert}\n${intermediate.cert}` };
    const proxy = await connectProxy({ [NAME]: new URL(api.server).host }, undefined, certificate);
    const kubeconfig = await writeProxyKubeconfig('https', proxy);
    expect(await compare(kubeconfig)).toEqual({ kubectl: 'accepts', problem: 'UnknownCa' });
    const NODE_EXTRA_CA_CERTS = await root.writeTo(directory.path, 'root.crt');
    expect(await runStatus([kubeconfig], runProgram, { NODE_EXTRA_CA_CERTS })).toBeNull();
  });

  test('is reached with a client certificate from a credential plugin', async () => {
    const { cert, key } = await intermediate.issue(ADMIN);
    const apiVersion = 'client.authentication.k8s.io/v1';
    const status = { clientCertificateData: cert, clientKeyData: key };
    const file = await write('credential.json', JSON.stringify({ apiVersion, kind: 'ExecCredential', status }));
    const exec = { apiVersion, command: 'cat', args: [file], interactiveMode: 'Never' };
    expect(await compare(await writeKubeconfig({}, { exec }))).toEqual({ kubectl: 'accepts', problem: null });
  });

  test("is reached with a pod's service account", async () => {
    await api.kubectl('create', 'serviceaccount', 'guard');
    await mkdir(join(directory.path, 'pod'));
    await write('pod/token', (await api.kubectl('create', 'token', 'guard')).stdout);
    await write('pod/ca.crt', intermediate.cert);
    const access = { kind: 'service-account', server: api.server, directory: join(directory.path, 'pod') } as const;
    const connection = await connectKubernetes(access);
    onTestFinished(() => connection.close());
    expect(await connection.readMinorVersion(20_000)).toBeGreaterThan(0);
  });

  test('is not reached if a damaged certificate comes first, which kubectl skips', async () => {
    const damaged = root.cert.replace(/\n.{64}\n/, '\n');
    const bundle = await write('damaged.crt', `${damaged}\n${intermediate.cert}`);
    expect(await compare(await writeKubeconfig({ 'certificate-authority': bundle }))).toEqual({
      kubectl: 'accepts',
      problem: expect.stringContaining("can't use the CA bundle for the API server: it does not begin with a valid"),
    });
  });

  test('is not reached with a client key of 1,024 bits, which kubectl uses', async () => {
    const { certFile, keyFile } = await intermediate.issueFiles(directory.path, 'weak', { ...ADMIN, rsaBits: 1_024 });
    expect(await compare(await writeKubeconfig({}, { 'client-certificate': certFile, 'client-key': keyFile }))).toEqual(
      { kubectl: 'accepts', problem: 'WeakKey' },
    );
  });
});
