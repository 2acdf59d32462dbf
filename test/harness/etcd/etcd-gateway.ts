import { request, type IncomingMessage } from 'node:http';
import { json } from 'node:stream/consumers';

const TIMEOUT_MS = 2_000;

/** Calls a method of etcd's JSON gateway at each of these plain URLs; gives the answers that came in time. */
export async function askGateway(urls: readonly string[], method: string, body: object): Promise<readonly unknown[]> {
  const results = await Promise.allSettled(urls.map((url) => post(`${url}/v3/${method}`, body)));
  return results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []));
}

async function post(url: string, body: object): Promise<unknown> {
  // No connection is kept: members are killed and started again.
  const options = { method: 'POST', agent: false, signal: AbortSignal.timeout(TIMEOUT_MS) };
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    request(url, options, resolve).on('error', reject).end(JSON.stringify(body));
  });
  const answer = await json(response);
  if (response.statusCode !== 200) throw new Error(JSON.stringify(answer));
  return answer;
}
