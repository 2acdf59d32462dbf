import { execa } from 'execa';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import { parse } from 'yaml';
import { startKubeApiserver, type KubeApiserver } from '../harness/kube-apiserver.ts';
import { findFreePort } from '../harness/loopback.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/reaper.ts';
import { requireBinary } from '../harness/require-binary.ts';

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
    ['config', '--cluster=untrusted', /to.verify|self.signed/i],
    ['config', '--cluster=untrusted --certificate-authority=ca.crt', 'User "ann"'],
    ['config', '--cluster=untrusted --insecure-skip-tls-verify', 'User "ann"'],
    ['config', '--cluster=untrusted --insecure-skip-tls-verify=false', /to.verify|self.signed/i],
    ['config', '--tls-server-name=other', /not other|altname/i],
    ['', '-s SERVER --certificate-authority=ca.crt --token=TOKEN', 'User "system:serviceaccount:default:ci"'],
  ])("KUBECONFIG='%s' %s", async (KUBECONFIG, line, expected) => {
    const flags = line.replace('SERVER', api.server).replace('TOKEN', token).split(' ');
    const run = execa({ cwd: home.path, env: { HOME: home.path, KUBECONFIG }, extendEnv: false, reject: false });
    const kubectl = await run(requireBinary('kubectl', api.binaries), ['get', 'pod', 'etcd-0', ...flags]);
    expect(kubectl.stderr).toMatch(expected);
    const ours = await run(process.execPath, [inject('program'), 'check', 'etcd-0', ...flags]);
    expect(ours.stderr).toMatch(expected);
  });
});
