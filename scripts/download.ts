// Downloads a file for lib/programs.sh, on machines that have neither curl nor wget.
// The arguments are the URL, the file, and the lowest acceptable speed in bytes per second.
import { createWriteStream } from 'node:fs';
import * as http from 'node:http';
import * as https from 'node:https';
import { setDefaultAutoSelectFamilyAttemptTimeout } from 'node:net';
import { pipeline } from 'node:stream/promises';
import { findProxy } from '../src/kubernetes/api/proxy.ts';

// lib/programs.sh gives curl the same limits.
const CONNECT_SECONDS = 4;
const SPEED_WINDOW_SECONDS = 15;
const MAX_REDIRECTS = 20;

/** Exits at once, because an open connection to a proxy would keep the process alive. */
function fail(cause: string): never {
  process.stderr.write(`node: ${cause}\n`);
  process.exit(1);
}

/** Reads the variables as curl does: lower case wins, and `all_proxy` is the fallback. */
function chooseProxy(url: URL): string | null {
  return findProxy(url, {
    HTTP_PROXY: readVariable('http_proxy') || readVariable('all_proxy'),
    HTTPS_PROXY: readVariable('https_proxy') || readVariable('all_proxy'),
    NO_PROXY: readVariable('no_proxy'),
  });
}

function readVariable(name: string): string | undefined {
  return process.env[name] || process.env[name.toUpperCase()];
}

async function createAgent(url: URL): Promise<http.Agent> {
  const proxy = chooseProxy(url) ?? undefined;
  if (proxy?.startsWith('socks')) {
    // Nothing else here needs npm's packages.
    const { SocksAgent } = await import('../src/kubernetes/api/socks-agent.ts');
    return new SocksAgent(proxy);
  }
  // An older Node would silently bypass the proxy.
  if (proxy !== undefined && !process.allowedNodeEnvironmentFlags.has('--use-env-proxy')) {
    fail(`${process.version} can't use a proxy; install curl, or Node 22.21 or newer`);
  }
  const options = { proxyEnv: { HTTP_PROXY: proxy, HTTPS_PROXY: proxy } };
  return url.protocol === 'https:' ? new https.Agent(options) : new http.Agent(options);
}

async function sendRequest(url: URL): Promise<http.IncomingMessage> {
  const get = url.protocol === 'https:' ? https.get : http.get;
  const agent = await createAgent(url);
  const connecting = setTimeout(
    fail,
    CONNECT_SECONDS * 1_000,
    `no connection to ${url.host} within ${CONNECT_SECONDS} s`,
  );
  return new Promise((resolve, reject) => {
    // Some firewalls reject requests without a user agent.
    const request = get(url, { agent, headers: { 'user-agent': 'node' } }, resolve);
    // The request can be sent only after the connection, its tunnel and its TLS handshake are complete.
    request.on('finish', () => clearTimeout(connecting));
    request.on('error', reject);
  });
}

async function followRedirects(url: URL, redirectsLeft = MAX_REDIRECTS): Promise<http.IncomingMessage> {
  const response = await sendRequest(url);
  const { statusCode = 0, headers } = response;
  if (statusCode === 200) return response;
  response.destroy();
  if (statusCode >= 400 || headers.location === undefined) fail(`${url.host} answered with HTTP ${statusCode}`);
  if (redirectsLeft === 0) fail(`more than ${MAX_REDIRECTS} redirects`);
  return followRedirects(new URL(headers.location, url), redirectsLeft - 1);
}

async function download(url: URL, path: string, minBytesPerSecond: number): Promise<void> {
  const file = createWriteStream(path);
  let bytesBefore = 0;
  const speedCheck = setInterval(() => {
    if (file.bytesWritten - bytesBefore < minBytesPerSecond * SPEED_WINDOW_SECONDS) {
      fail(`less than ${minBytesPerSecond} bytes per second for ${SPEED_WINDOW_SECONDS} s`);
    }
    bytesBefore = file.bytesWritten;
  }, SPEED_WINDOW_SECONDS * 1_000);
  await pipeline(await followRedirects(url), file);
  clearInterval(speedCheck);
}

function describeFailure(error: unknown): string {
  // If a host has several addresses, Node reports an error for each, and no message of its own.
  if (error instanceof AggregateError) return error.errors.map(describeFailure).join(', ');
  // Node's message can include the proxy's URL with its password.
  return (error instanceof Error ? error.message : String(error)).replaceAll(/\/\/\S*@/g, '//');
}

// By default, Node gives up on an address before a slow link has completed one round trip.
setDefaultAutoSelectFamilyAttemptTimeout(1_000);

const [source = '', target = '', minSpeed = ''] = process.argv.slice(2);
try {
  await download(new URL(source), target, Number(minSpeed));
} catch (error) {
  fail(describeFailure(error));
}
