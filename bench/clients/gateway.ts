import { Agent, request, type IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';

/** Less than the 7 s after which etcd gives up on a dropped write: a scenario waits for all of its writes. */
const TIMEOUT_MS = 3_000;
const agent = new Agent({ keepAlive: true });

/** Calls a method of etcd's JSON gateway, once. Throws unless it succeeds in time. */
export async function callEtcd(url: string, method: string, body: object = {}): Promise<unknown> {
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const call = request(`${url}/v3/${method}`, { method: 'POST', agent, timeout: TIMEOUT_MS }, resolve);
    call.on('timeout', () => call.destroy(new Error(`${method}: no answer in time`)));
    call.on('error', reject).end(JSON.stringify(body));
  });
  const answer = await text(response);
  if (response.statusCode !== 200) throw new Error(`${method}: ${answer}`);
  return JSON.parse(answer);
}
