import { execa } from 'execa';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { mkdir, mkdtemp, readdir, symlink, writeFile } from 'node:fs/promises';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { ROOT } from '../deploy/manifests.ts';
import { CertificateAuthority } from '../harness/network/certificates.ts';
import { findFreePort, startSilentListener } from '../harness/network/loopback.ts';
import { connectProxy, startSocksProxy, type Proxy } from '../harness/network/proxies.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';
import { requireBinary } from '../harness/programs/require-binary.ts';

/** The whole PATH. It has no curl, wget, xz or unzip. */
const TOOLS = 'awk bash chmod cut dirname find ln mkdir mktemp mv node npm rm tar tr uname'.split(' ');
const PROGRAM = '#!/bin/sh\necho downloaded\n';
const SUCCESS = { stdout: 'downloaded', stderr: '', cached: ['tool'] };
/** Only the proxies can resolve this name. */
const HOST = 'releases.invalid';

let scratch: TemporaryDirectory;
let plainAddress: string;
let tlsAddress: string;
const servers: Server[] = [];

/** Serves /BEHAVIOR/FILE. The file SUMS has the checksum of all others. */
function serveRelease({ url = '' }: IncomingMessage, response: ServerResponse): void {
  const [behavior = '', file] = url.split('/').slice(-2);
  const behaviors: Readonly<Record<string, () => unknown>> = {
    good: () => response.end(PROGRAM),
    altered: () => response.end(`${PROGRAM}\n`),
    moved: () => response.writeHead(301, { location: `../elsewhere/${file}` }).end('moved'),
    elsewhere: () => response.writeHead(302, { location: `https://${tlsAddress}/good/${file}` }).end(),
    looping: () => response.writeHead(302, { location: url }).end(),
    missing: () => response.writeHead(404).end(PROGRAM),
    truncated: () => response.write('#', () => response.destroy()),
    stalled: () => response.write('#'),
    late: () => setTimeout(() => response.end(PROGRAM), 5_000),
  };
  if (file === 'SUMS') response.end(createHash('sha256').update(PROGRAM).digest('hex'));
  else behaviors[behavior]?.();
}

async function listen(server: Server): Promise<string> {
  const port = await findFreePort();
  servers.push(server);
  await once(server.listen(port, '127.0.0.1'), 'listening');
  return `127.0.0.1:${port}`;
}

beforeAll(async () => {
  scratch = await createTemporaryDirectory('download');
  await mkdir(join(scratch.path, 'bin'));
  for (const tool of [...TOOLS, process.platform === 'darwin' ? 'shasum' : 'sha256sum']) {
    await symlink(requireBinary(tool), join(scratch.path, 'bin', tool));
  }
  const authority = await CertificateAuthority.create();
  await writeFile(join(scratch.path, 'ca.crt'), authority.cert);
  const certificate = await authority.issue({ commonName: HOST, names: [HOST, '127.0.0.1'] });
  plainAddress = await listen(createServer(serveRelease));
  tlsAddress = await listen(createTlsServer(certificate, serveRelease));
});

afterAll(async () => {
  for (const server of servers) server.close().closeAllConnections();
  await scratch?.remove();
});

/** Fetches a release into an empty cache, and runs its program. After a failure, stdout has the cause. */
async function fetchRelease(url: string, variables: Readonly<Record<string, string>> = {}, file = 'tool') {
  const cache = await mkdtemp(join(scratch.path, 'cache'));
  const script = `set -euo pipefail; root=$PWD; . scripts/lib/setup.sh; . scripts/lib/programs.sh
    programs_keep tool tool programs_from_release "$1" "$2" SUMS && "$programs/tool/tool"`;
  const env = {
    PATH: join(scratch.path, 'bin'),
    XDG_CACHE_HOME: cache,
    SSL_CERT_FILE: join(scratch.path, 'ca.crt'),
    ...variables,
  };
  const options = { cwd: ROOT, env, extendEnv: false, stdin: 'ignore', reject: false } as const;
  const { stdout, stderr } = await execa('bash', ['-c', script, 'fetch', url, file], options);
  return { stdout, stderr, cached: await readdir(join(cache, 'etcd-guard')) };
}

function failureWith(cause: string) {
  return { stdout: expect.stringContaining(cause), stderr: '', cached: [] };
}

function closeAfterTest(proxy: Proxy): Proxy {
  onTestFinished(() => proxy.close());
  return proxy;
}

describe('a download without curl and wget', () => {
  test('follows redirects, also to another server', async () => {
    expect(await fetchRelease(`http://${plainAddress}/moved`)).toEqual(SUCCESS);
  });

  test.each([
    ['altered', 'does not match its published checksum'],
    ['missing', 'HTTP 404'],
    ['looping', 'redirects'],
    ['truncated', 'aborted'],
  ])('keeps nothing if the file is %s', async (behavior, cause) => {
    expect(await fetchRelease(`https://${tlsAddress}/${behavior}`)).toEqual(failureWith(cause));
  });

  test('rejects a certificate of an unknown CA', async () => {
    expect(await fetchRelease(`https://${tlsAddress}/good`, { SSL_CERT_FILE: '' })).toEqual(failureWith('certificate'));
  });

  test('reports a refused connection', async () => {
    expect(await fetchRelease(`https://127.0.0.1:${await findFreePort()}`)).toEqual(failureWith('ECONNREFUSED'));
  });

  test('gives up on a server or proxy that stalls, but waits for a late response', async () => {
    const silent = await startSilentListener();
    onTestFinished(() => silent.close());
    const [handshake, tunnel, body, late] = await Promise.all([
      fetchRelease(`https://${silent.address}/good`),
      fetchRelease(`https://${HOST}/good`, { https_proxy: silent.address }),
      fetchRelease(`https://${tlsAddress}/stalled`),
      fetchRelease(`https://${tlsAddress}/late`),
    ]);
    expect({ handshake, tunnel, body, late }).toEqual({
      handshake: failureWith('no connection'),
      tunnel: failureWith('no connection'),
      body: failureWith('1000 bytes per second'),
      late: SUCCESS,
    });
  });

  test.each(['https_proxy', 'HTTPS_PROXY', 'ALL_PROXY'])('logs in to the proxy in %s', async (variable) => {
    const { address } = closeAfterTest(await connectProxy({ [HOST]: tlsAddress }, 'user:p@ss'));
    expect(await fetchRelease(`https://${HOST}/good`, { [variable]: `user:p%40ss@${address}` })).toEqual(SUCCESS);
  });

  test('does not print a password that the proxy rejects', async () => {
    const { address } = closeAfterTest(await connectProxy({}, 'user:other'));
    const result = await fetchRelease(`https://${HOST}/good`, { https_proxy: `http://user:secret@${address}` });
    expect(result).toEqual(failureWith(' 407 '));
    expect(result.stdout).not.toContain('secret');
  });

  test('uses http_proxy for a URL without TLS', async () => {
    expect(await fetchRelease(`http://${HOST}/good`, { http_proxy: `http://${plainAddress}` })).toEqual(SUCCESS);
  });

  test('uses a SOCKS proxy', async () => {
    const { address } = closeAfterTest(await startSocksProxy({ [HOST]: tlsAddress }));
    expect(await fetchRelease(`https://${HOST}/good`, { all_proxy: `socks5h://${address}` })).toEqual(SUCCESS);
  });

  test('bypasses the proxy for a host in no_proxy', async () => {
    // 127.0.0.1 never goes through a proxy. This address reaches the same server.
    const url = `http://${plainAddress.replace('127.0.0.1', '0.0.0.0')}/good`;
    const deadProxy = { http_proxy: `127.0.0.1:${await findFreePort()}` };
    expect(await fetchRelease(url, deadProxy)).toEqual(failureWith('ECONNREFUSED'));
    expect(await fetchRelease(url, { ...deadProxy, no_proxy: `${HOST}, 0.0.0.0` })).toEqual(SUCCESS);
  });
});

test.each([
  ['tool.tar.xz', 'xz'],
  ['tool.zip', 'unzip'],
])('the failure to unpack %s says that %s is missing', async (file, program) => {
  expect(await fetchRelease(`http://${plainAddress}/good`, {}, file)).toEqual(
    failureWith(`${program} is not installed`),
  );
});
