import { execa } from 'execa';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { z } from 'zod';
import { connectKubernetes } from '../../src/kubernetes/api/client.ts';
import { findClusterAccess } from '../../src/kubernetes/api/kube-config.ts';
import { runCommand, runProgram } from '../harness/guard/command-line.ts';
import { waitForCrds } from '../harness/kubernetes/crds.ts';
import { startKubeApiserver, type KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import { requirePlatform } from '../harness/programs/platform.ts';
import { connectProxy, startSocksProxy, type Proxy } from '../harness/network/proxies.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';
import { requireBinary } from '../harness/programs/require-binary.ts';
import { untypedResource } from '../../src/kubernetes/api/resources.ts';

const CRD = fileURLToPath(new URL('../../deploy/webhook/10-crd.yaml', import.meta.url));
/** A name in the API server's certificate that only the proxies can resolve. */
const NAME = 'kubernetes.default.svc';
/** This address reaches the local machine, but Go does not treat it as loopback. */
const HERE = '0.0.0.0';
const LOGIN = 'me:p@ss';

const configSchema = z.looseObject({
  clusters: z.tuple([z.looseObject({ cluster: z.looseObject({}) })]),
});

type Variables = Readonly<Record<string, string>>;

describe('an API server behind a proxy', () => {
  let api: KubeApiserver;
  let home: TemporaryDirectory;
  let proxy: Proxy;
  let guarded: Proxy;
  let socks: Proxy;
  let port: string;

  beforeAll(async () => {
    requirePlatform('linux');
    [api, home] = await Promise.all([startKubeApiserver(), createTemporaryDirectory('proxy')]);
    const { host, port: own } = new URL(api.server);
    port = own;
    const names = { [NAME]: host, [HERE]: host };
    proxy = await connectProxy(names);
    guarded = await connectProxy(names, LOGIN);
    socks = await startSocksProxy(names);
    await api.kubectl('apply', '--validate=false', '-f', CRD);
    await waitForCrds(api);
  });

  afterAll(async () => {
    for (const one of [proxy, guarded, socks]) one?.close();
    await api?.stop();
    await home?.remove();
  });

  /** Writes a copy of the administrator's kubeconfig, with this host and these cluster fields. */
  async function writeKubeconfig(host: string, cluster: Variables = {}): Promise<string> {
    const config = configSchema.parse(parse(await readFile(api.kubeconfig, 'utf8')));
    Object.assign(config.clusters[0].cluster, { server: `https://${host}:${port}`, ...cluster });
    const file = join(home.path, 'config');
    await writeFile(file, stringify(config), { mode: 0o600 });
    return file;
  }

  /** Runs kubectl and etcd-guard with the same kubeconfig and environment. Returns both exit codes and our output. */
  async function runBothWith(file: string, variables: Variables, run = runCommand) {
    const env = { HOME: home.path, KUBECONFIG: file, ...variables };
    const options = { reject: false, extendEnv: false, env };
    const kubectl = requireBinary('kubectl', api.binaries);
    const theirs = await execa(kubectl, ['get', 'etcdguards', '-A'], options);
    const ours = await run(['status', '-A'], env);
    return { theirs: theirs.exitCode, ours: ours.exitCode, said: ours.stderr };
  }

  const FINE = {
    theirs: 0,
    ours: 0,
    said: 'etcd-guard: no EtcdGuard in any namespace, so no etcd cluster is protected\n',
  };

  test.each(['HTTPS_PROXY', 'https_proxy'])(
    'is reached through the proxy in %s, by kubectl and by etcd-guard',
    async (name) => {
      const before = proxy.asked.length;
      const found = await runBothWith(await writeKubeconfig(NAME), { [name]: `http://${proxy.address}` });
      expect(found).toEqual(FINE);
      expect(proxy.asked.slice(before).every((asked) => asked === `${NAME}:${port}`)).toBe(true);
      expect(proxy.asked.length).toBeGreaterThanOrEqual(before + 2);
    },
  );

  test('is reached directly if NO_PROXY covers its address', async () => {
    const file = await writeKubeconfig(HERE, { 'tls-server-name': NAME });
    const variables = { HTTPS_PROXY: `http://${proxy.address}` };
    const before = proxy.asked.length;
    expect(await runBothWith(file, { ...variables, NO_PROXY: 'example.com, 0.0.0.0/8' })).toEqual(FINE);
    expect(proxy.asked).toHaveLength(before);
    expect(await runBothWith(file, { ...variables, NO_PROXY: '10.0.0.0/8' })).toEqual(FINE);
    expect(proxy.asked.length).toBeGreaterThanOrEqual(before + 2);
  });

  test("is reached through the kubeconfig's proxy rather than the environment's", async () => {
    const variables = { HTTPS_PROXY: 'http://127.0.0.1:1', NO_PROXY: '*' };
    const http = await writeKubeconfig(NAME, { 'proxy-url': `http://me:p%40ss@${guarded.address}` });
    expect(await runBothWith(http, variables)).toEqual(FINE);
    const before = socks.asked.length;
    const other = await writeKubeconfig(NAME, { 'proxy-url': `socks5://${socks.address}` });
    // Run the built program, to check that its bundle includes the SOCKS agent.
    expect(await runBothWith(other, variables, runProgram)).toEqual(FINE);
    expect(socks.asked.length).toBeGreaterThanOrEqual(before + 2);
  });

  test('on loopback is never reached through a proxy', async () => {
    const found = await runBothWith(api.kubeconfig, { HTTPS_PROXY: 'http://127.0.0.1:1' });
    expect(found).toEqual(FINE);
  });

  test("is not reached if the proxy refuses, and the error omits the proxy's password", async () => {
    const variables = { HTTPS_PROXY: `http://me:wrong@${guarded.address}` };
    const { ours, said } = await runBothWith(await writeKubeconfig(NAME), variables);
    expect(ours).toBe(3);
    expect(said).toMatch(
      `can't reach the API server at https://${NAME}:${port} through the proxy http://${guarded.address} `,
    );
    expect(said).toMatch(/407 Proxy Authentication Required/);
    expect(said).not.toContain('wrong');
  });

  test("is also reached through the environment's proxy from inside a pod", async () => {
    const directory = join(home.path, 'serviceaccount');
    await mkdir(directory);
    await writeFile(join(directory, 'ca.crt'), api.ca);
    await writeFile(join(directory, 'token'), 'nobody');
    const access = findClusterAccess(null, {
      KUBERNETES_SERVICE_HOST: NAME,
      KUBERNETES_SERVICE_PORT: port,
      HTTPS_PROXY: `http://${proxy.address}`,
    });
    if (access?.kind !== 'service-account') throw new Error('this is no pod');
    const inside = await connectKubernetes({ ...access, directory });
    const secrets = untypedResource('/api/v1', 'secrets', 'default');
    await expect(inside.get(secrets, 'a', 5_000)).rejects.toThrow(/does not accept our credentials/);
    inside.close();
  });
});
