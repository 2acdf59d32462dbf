import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { stringify } from 'yaml';
import { findClusterAccess, readClusterAccess, type ResolvedConfig } from '../../../src/kubernetes/api/kube-config.ts';

describe('the cluster configuration', () => {
  const environment = {
    KUBECONFIG: 'one::two',
    KUBERNETES_SERVICE_HOST: '10.0.0.1',
    KUBERNETES_SERVICE_PORT: '443',
    HOME: '/home/me',
  };

  test('comes from --kubeconfig, then KUBECONFIG, then the pod, then the home directory', () => {
    expect(findClusterAccess('given', environment)).toEqual({
      kind: 'kubeconfig',
      files: ['given'],
      mustExist: true,
      environment,
    });
    expect(findClusterAccess(null, environment)).toMatchObject({ files: ['one', 'two'] });
    expect(findClusterAccess(null, { ...environment, KUBECONFIG: '' })).toMatchObject({
      kind: 'service-account',
      server: 'https://10.0.0.1:443',
      directory: '/var/run/secrets/kubernetes.io/serviceaccount',
    });
    expect(findClusterAccess(null, { HOME: '/home/me' })).toMatchObject({
      kind: 'kubeconfig',
      files: ['/home/me/.kube/config'],
    });
    expect(findClusterAccess(null, {})).toBe(null);
  });

  test('supports an IPv6 service host', () => {
    const pod = { KUBERNETES_SERVICE_HOST: 'fd00::1', KUBERNETES_SERVICE_PORT: '443' };
    expect(findClusterAccess(null, pod)).toMatchObject({ server: 'https://[fd00::1]:443' });
  });
});

describe('a kubeconfig', () => {
  let directory: string;
  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), 'etcd-guard-'));
  });
  afterEach(() => rm(directory, { recursive: true }));

  const WHOLE = {
    clusters: [{ name: 'c', cluster: { server: 'https://one/', 'certificate-authority': 'ca.crt' } }],
    users: [{ name: 'u', user: { tokenFile: 'token', 'client-key': '/abs/key' } }],
    contexts: [{ name: 'x', context: { cluster: 'c', user: 'u', namespace: 'here' } }],
    'current-context': 'x',
  };

  async function read(...contents: readonly unknown[]): Promise<ResolvedConfig> {
    const files = contents.map((_, index) => join(directory, `config-${index}`));
    for (const [index, content] of contents.entries()) {
      const text = typeof content === 'string' ? content : stringify(content);
      if (content !== null) await writeFile(files[index] ?? '', text);
    }
    return readClusterAccess({ kind: 'kubeconfig', files });
  }

  test('has its relative paths resolved against its directory', async () => {
    expect(await read(WHOLE)).toEqual({
      server: 'https://one',
      namespace: 'here',
      tokenFile: join(directory, 'token'),
      proxy: null,
      kubeconfig: {
        clusters: [
          {
            name: 'cluster',
            cluster: {
              server: 'https://one/',
              'certificate-authority': join(directory, 'ca.crt'),
            },
          },
        ],
        users: [{ name: 'user', user: { 'client-certificate': null, 'client-key': '/abs/key' } }],
        contexts: [{ name: 'context', context: { cluster: 'cluster', user: 'user' } }],
        'current-context': 'context',
      },
    });
  });

  test('gives no credentials to a --server without TLS', async () => {
    const file = join(directory, 'config');
    await writeFile(file, stringify(WHOLE));
    const overrides = { server: 'http://127.0.0.1:8001', token: 'secret' };
    const { tokenFile, kubeconfig } = await readClusterAccess({ kind: 'kubeconfig', files: [file], overrides });
    expect([tokenFile, kubeconfig['users']]).toEqual([null, [{ name: 'user', user: {} }]]);
  });

  describe('with --server and --token', () => {
    const overrides = { server: 'https://two', token: 'secret' };
    const readWith = (option: string | null, KUBECONFIG: string) => {
      const access = findClusterAccess(option, { KUBECONFIG });
      if (access === null) throw new Error('found no configuration');
      return readClusterAccess({ ...access, overrides });
    };

    test.each([
      [null, '/dev/null'],
      [null, '/nowhere/config'],
      ['/dev/null', ''],
    ])('is not needed: --kubeconfig %s, KUBECONFIG=%s', async (option, variable) => {
      expect(await readWith(option, variable)).toMatchObject({
        server: 'https://two',
        kubeconfig: { users: [{ user: { token: 'secret' } }] },
      });
    });

    test('must still exist if --kubeconfig names it', async () => {
      await expect(readWith('/nowhere/config', '')).rejects.toThrow('there is no such file');
    });
  });

  test('is merged from several files, where the first file with an entry wins', async () => {
    const first = {
      clusters: null,
      contexts: [{ name: 'y', context: { cluster: 'c' } }],
      'current-context': 'y',
    };
    const third = { clusters: [{ name: 'c', cluster: { server: 'https://three' } }] };
    expect(await read(first, WHOLE, third, null)).toMatchObject({
      server: 'https://one',
      namespace: null,
      tokenFile: null,
    });
  });

  test('uses the requested context instead of the current one', async () => {
    const file = join(directory, 'config');
    const other = { name: 'z', context: { cluster: 'c', user: 'u', namespace: 'there' } };
    await writeFile(file, stringify({ ...WHOLE, contexts: [...WHOLE.contexts, other] }));
    const access = { kind: 'kubeconfig', files: [file] } as const;
    expect(await readClusterAccess(access)).toMatchObject({ namespace: 'here' });
    const chosen = await readClusterAccess({ ...access, context: 'z' });
    expect(chosen).toMatchObject({ namespace: 'there' });
    await expect(readClusterAccess({ ...access, context: 'none' })).rejects.toThrow(
      `can't use the kubeconfig ${file}: it has no context 'none'; its contexts are x, z`,
    );
  });

  const BROKEN: readonly (readonly [string, unknown, string])[] = [
    ['no file', null, 'there is no such file; give --kubeconfig FILE or set KUBECONFIG'],
    ['no content', '', 'it has no contexts at all; give --kubeconfig FILE or set KUBECONFIG'],
    [
      'a cluster without a server',
      { ...WHOLE, clusters: [{ name: 'c', cluster: {} }] },
      "its cluster 'c' has no server; give --kubeconfig FILE or set KUBECONFIG",
    ],
    [
      'a context without a cluster',
      { ...WHOLE, contexts: [{ name: 'x', context: { cluster: '' } }] },
      'its context names no cluster; give --kubeconfig FILE or set KUBECONFIG',
    ],
    ['no YAML', 'a: b\ntoken: {s3cret', 'it is not YAML from line 2 on'],
    [
      'a tab',
      'users:\n\t- token: s3cret',
      'it is not YAML from line 2 on; line 2, column 1: a tab as indentation: type spaces',
    ],
    [
      'a no-break space',
      'clusters:\n- name: c\n  cluster:\u00A0\n    server: s3cret',
      'it is not YAML from line 3 on; line 3, column 11: a no-break space (U+00A0): type a plain one',
    ],
    ['other content', 's3cret', 'it is not a kubeconfig'],
    ['a malformed entry', { ...WHOLE, users: [{ user: 's3cret' }] }, 'users.0.user is missing or malformed'],
    [
      'a plugin without a command',
      { ...WHOLE, users: [{ name: 'u', user: { exec: {} } }] },
      "the credential plugin of its user 'u' has no command",
    ],
    [
      'no current context',
      { ...WHOLE, 'current-context': '' },
      'it has no current-context; its contexts are x. Run kubectl config use-context NAME',
    ],
    [
      'a missing context',
      { ...WHOLE, contexts: [] },
      "it has no context 'x', which its current-context names; it has no contexts at all",
    ],
    ['a missing cluster', { ...WHOLE, clusters: [] }, "it has no cluster 'c', which its context names"],
    ['a missing user', { ...WHOLE, users: null }, "it has no user 'u', which its context names"],
    [
      'a malformed server',
      { ...WHOLE, clusters: [{ name: 'c', cluster: { server: 'one' } }] },
      'its server is not a URL',
    ],
    [
      'a malformed proxy',
      { ...WHOLE, clusters: [{ name: 'c', cluster: { server: 'https://a', 'proxy-url': 'b:1' } }] },
      'its proxy-url is not a URL that begins with http://, https:// or socks5://',
    ],
  ];
  test('is reported as missing when none of several files exists', async () => {
    const files = ['one', 'two'].map((name) => join(directory, name));
    await expect(readClusterAccess({ kind: 'kubeconfig', files })).rejects.toThrow(
      `can't use the kubeconfig ${files.join(':')}: none of these files exists; give --kubeconfig FILE`,
    );
  });

  test('may have incomplete entries that its current context does not use', async () => {
    const clusters = [...WHOLE.clusters, { name: 'unused', cluster: {} }];
    const contexts = [...WHOLE.contexts, { name: 'unused', context: {} }];
    expect(await read({ ...WHOLE, clusters, contexts })).toMatchObject({ namespace: 'here' });
  });

  test('has at most twenty of its contexts listed in an error', async () => {
    const context = { cluster: 'c' };
    const contexts = Array.from({ length: 30 }, (_, at) => ({ name: `context-${at}`, context }));
    await expect(read({ ...WHOLE, contexts })).rejects.toThrow(/context-26 and 10 more$/);
  });

  test.each(BROKEN)('with %s is rejected with an explanation', async (_what, content, why) => {
    await expect(read(content)).rejects.toMatchObject({
      name: 'ApiError',
      code: 'unreachable',
      message: `can't use the kubeconfig ${directory}/config-0: ${why}`,
    });
  });
});
