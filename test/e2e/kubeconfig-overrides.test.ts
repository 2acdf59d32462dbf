import { execa } from 'execa';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import { parse } from 'yaml';
import { startKubeApiserver, type KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import { findFreePort } from '../harness/network/loopback.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';
import { requireBinary } from '../harness/programs/require-binary.ts';

const { NODE_COMPILE_CACHE } = process.env;

// No user here may read pods, so the API server's refusal tells who has asked.
describe('options that override the kubeconfig, beside kubectl', () => {
  let api: KubeApiserver;
  let home: TemporaryDirectory;
  let token: string;

  beforeAll(async () => {
    [api, home] = await Promise.all([startKubeApiserver(), createTemporaryDirectory('overrides')]);
    await api.kubectl('create', 'serviceaccount', 'ci');
    token = (await api.kubectl('create', 'token', 'ci')).stdout;
    const read = async (user: string) => parse(await readFile(await api.writeKubeconfig({ user }), 'utf8'));
    const [ann, bob] = await Promise.all([read('ann'), read('bob')]);
    const { cluster } = ann.clusters[0];
    const exec = { apiVersion: 'client.authentication.k8s.io/v1', command: 'false', interactiveMode: 'Never' };
    const config = {
      clusters: [
        { name: 'real', cluster },
        { name: 'moved', cluster: { ...cluster, server: `https://127.0.0.1:${await findFreePort()}` } },
        { name: 'untrusted', cluster: { server: api.server } },
      ],
      users: [
        { name: 'ann', user: ann.users[0].user },
        { name: 'bob', user: bob.users[0].user },
        { name: 'plugin', user: { exec } },
      ],
      contexts: [{ name: 'main', context: { cluster: 'real', user: 'ann' } }],
      'current-context': 'main',
    };
    const files = {
      config: JSON.stringify(config),
      'ca.crt': api.ca,
      'bob.crt': atob(bob.users[0].user['client-certificate-data']),
      'bob.key': atob(bob.users[0].user['client-key-data']),
    };
    for (const [name, content] of Object.entries(files)) await writeFile(join(home.path, name), content);
  });

  afterAll(() => Promise.all([api.stop(), home.remove()]));

  test.each([
    ['config', '--user=bob', 'User "bob"'],
    ['config', '--user=eve', /"eve" does not exist|has no user 'eve'/],
    ['config', '--user=plugin --token=TOKEN', 'User "system:serviceaccount:default:ci"'],
    ['config', '--user=plugin --client-certificate=bob.crt --client-key=bob.key', 'User "bob"'],
    ['config', '--cluster=moved -s SERVER', 'User "ann"'],
    ['config', '--cluster=untrusted', /unknown authority|not signed by a trusted CA/],
    ['config', '--cluster=untrusted --certificate-authority=ca.crt', 'User "ann"'],
    ['config', '--cluster=untrusted --insecure-skip-tls-verify', 'User "ann"'],
    ['config', '--cluster=untrusted --insecure-skip-tls-verify=false', /unknown authority|not signed by a trusted CA/],
    ['config', '--tls-server-name=other', /not other|altname/i],
    ['', '-s SERVER --certificate-authority=ca.crt --token=TOKEN', 'User "system:serviceaccount:default:ci"'],
    ['/dev/null', '-s SERVER --certificate-authority=ca.crt --token=TOKEN', 'User "system:serviceaccount:default:ci"'],
    ['missing', '-s SERVER --certificate-authority=ca.crt --token=TOKEN', 'User "system:serviceaccount:default:ci"'],
    ['', '--kubeconfig=missing -s SERVER --token=TOKEN', 'no such file'],
    [
      '',
      '-s SERVER --certificate-authority=ca.crt --token=expired',
      /You must be logged in|Log in to the cluster again/,
    ],
  ])("KUBECONFIG='%s' %s", async (KUBECONFIG, line, expected) => {
    const flags = line.replace('SERVER', api.server).replace('TOKEN', token).split(' ');
    const run = execa({
      cwd: home.path,
      env: { HOME: home.path, KUBECONFIG, NODE_COMPILE_CACHE },
      extendEnv: false,
      reject: false,
    });
    const kubectl = await run(requireBinary('kubectl', api.binaries), ['get', 'pod', 'etcd-0', ...flags]);
    expect(kubectl.stderr).toMatch(expected);
    const ours = await run(process.execPath, [inject('program'), 'check', 'etcd-0', ...flags]);
    expect(ours.stderr).toMatch(expected);
  });

  test('kubectl proxy passes --as on, together with the groups of the kubeconfig', async ({ onTestFinished }) => {
    const kubectl = requireBinary('kubectl', api.binaries);
    const port = await findFreePort();
    const proxy = execa(kubectl, ['proxy', `--port=${port}`, `--kubeconfig=${api.kubeconfig}`], { reject: false });
    onTestFinished(async () => {
      proxy.kill();
      await proxy;
    });
    await once(proxy.stdout, 'data');
    // With this group, a pod that does not exist is reported as missing instead of forbidden.
    await api.kubectl('create', 'clusterrole', 'pod-reader', '--verb=get', '--resource=pods');
    await api.kubectl('create', 'clusterrolebinding', 'sre', '--clusterrole=pod-reader', '--group=sre');
    const KUBECONFIG = join(home.path, 'proxied');
    const config = {
      clusters: [{ name: 'proxy', cluster: { server: `http://127.0.0.1:${port}` } }],
      users: [{ name: 'me', user: { token, as: 'ann', 'as-groups': ['sre'] } }],
      contexts: [{ name: 'main', context: { cluster: 'proxy', user: 'me' } }],
      'current-context': 'main',
    };
    await writeFile(KUBECONFIG, JSON.stringify(config));
    const run = execa({ env: { HOME: home.path, KUBECONFIG, NODE_COMPILE_CACHE }, extendEnv: false, reject: false });
    const readErrors = async (...flags: readonly string[]) => [
      (await run(kubectl, ['get', 'pod', 'etcd-0', ...flags])).stderr,
      (await run(process.execPath, [inject('program'), 'check', 'etcd-0', ...flags])).stderr,
    ];
    await expect
      .poll(() => readErrors('--as=bob'), { timeout: 30_000 })
      .toEqual([expect.stringContaining('not found'), expect.stringContaining('there is no pod etcd-0')]);
    for (const error of await readErrors('--as=bob', '--as-group=dev')) expect(error).toContain('User "bob"');
  });
});
