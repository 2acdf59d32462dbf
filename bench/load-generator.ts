import { z } from 'zod';
import { answerParent } from './child.ts';
import { Connection, buildPost, type Target } from './connection.ts';
import { quantile } from './statistics.ts';

/** A kind of request, and what every answer to it has to contain. */
interface Shot {
  readonly target: Target;
  readonly request: Buffer;
  readonly expected: readonly string[];
}

const targetSchema = z.object({ host: z.string(), port: z.int(), ca: z.string() });
const prepareSchema = z.object({
  name: z.string(),
  target: targetSchema,
  body: z.string(),
  expected: z.array(z.string()),
});
const latenciesSchema = z.object({ name: z.string(), count: z.int() });
const rateSchema = z.object({
  names: z.array(z.string()).min(1),
  connections: z.int(),
  ms: z.number(),
});

const shots = new Map<string, Shot>();
/** Connections by port. Idle ones cost a server nothing, and handshakes are not what is measured. */
const pools = new Map<number, Connection[]>();

function getShot(name: string): Shot {
  const found = shots.get(name);
  if (found === undefined) throw new Error(`no shot '${name}'`);
  return found;
}

async function openConnections(target: Target, count: number): Promise<readonly Connection[]> {
  const pool = (pools.get(target.port) ?? []).filter(({ open }) => open);
  pools.set(target.port, pool);
  while (pool.length < count) pool.push(await Connection.open(target));
  return pool.slice(0, count);
}

/** Sends one request and returns how many milliseconds it took. */
async function fire(connection: Connection, { request, expected }: Shot): Promise<number> {
  const start = performance.now();
  const answer = await connection.post(request);
  const taken = performance.now() - start;
  if (!answer.startsWith('HTTP/1.1 200 ') || !expected.every((text) => answer.includes(text))) {
    throw new Error(`expected ${expected.join(' and ')} in this answer:\n${answer}`);
  }
  return taken;
}

/** Requests one after another on one connection. */
async function measureLatencies(one: Shot, count: number): Promise<readonly number[]> {
  const taken: number[] = [];
  for (const connection of await openConnections(one.target, 1)) {
    while (taken.length < count) taken.push(await fire(connection, one));
  }
  return taken;
}

/** Sends as many requests as fit in that time. Each connection alternates between the kinds of request. */
async function measureRate(kinds: readonly Shot[], connections: number, ms: number) {
  const [first] = kinds;
  if (first === undefined) throw new Error('nothing to send');
  const pool = await openConnections(first.target, connections);
  const cpu = process.cpuUsage();
  const start = performance.now();
  const taken: number[] = [];
  await Promise.all(
    pool.map(async (connection, index) => {
      const kind = kinds[index % kinds.length] ?? first;
      while (performance.now() - start < ms) taken.push(await fire(connection, kind));
    }),
  );
  const elapsedMs = performance.now() - start;
  const { user, system } = process.cpuUsage(cpu);
  return {
    answers: taken.length,
    seconds: elapsedMs / 1000,
    medianMs: quantile(taken, 0.5),
    p99Ms: quantile(taken, 0.99),
    busy: (user + system) / 1000 / elapsedMs,
  };
}

answerParent({
  async prepare(params) {
    const { name, target, body, expected } = prepareSchema.parse(params);
    shots.set(name, { target, request: buildPost(Buffer.from(body)), expected });
    return null;
  },
  async latencies(params) {
    const { name, count } = latenciesSchema.parse(params);
    return measureLatencies(getShot(name), count);
  },
  async rate(params) {
    const { names, connections, ms } = rateSchema.parse(params);
    return measureRate(names.map(getShot), connections, ms);
  },
});
