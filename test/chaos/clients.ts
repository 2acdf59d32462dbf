import { Etcd3 } from 'etcd3';
import { execa } from 'execa';
import { buildClientOptions } from '../../src/etcd/session.ts';
import { requireBinary } from '../harness/programs/require-binary.ts';
import type { SeededRandom } from './seeded-random.ts';
import type { History } from './history.ts';
import type { Member } from './member.ts';

const WITHIN_MS = 2_000;
const BETWEEN_WRITES_MS = 30;
const PAGE = 1_000;
const PREFIX = 'chaos/';

function connectTo(address: Member['address']): Etcd3 {
  return new Etcd3(buildClientOptions({ address, serverName: null }, null));
}

/** etcd clients, with one connection per member. */
export class EtcdClients {
  readonly #clients = new Map<string, Etcd3>();

  getClient({ name, address }: Member): Etcd3 {
    let client = this.#clients.get(name);
    if (client === undefined) {
      client = connectTo(address);
      this.#clients.set(name, client);
    }
    return client;
  }

  /** Resolves once it is acknowledged. */
  async put(member: Member, key: string, value: string): Promise<void> {
    await this.getClient(member).kv.put(
      { key: Buffer.from(key), value: Buffer.from(value) },
      { deadline: Date.now() + WITHIN_MS },
    );
  }

  /** True if the member serves a linearizable read on a new connection. */
  async isServing({ address }: Member): Promise<boolean> {
    const client = connectTo(address);
    try {
      await client.kv.range({ key: Buffer.from(PREFIX) }, { deadline: Date.now() + 1_000 });
      return true;
    } catch {
      return false;
    } finally {
      client.close();
    }
  }

  /** Reads all keys with a linearizable read, page by page. Writers may have left a broken connection behind. */
  async *readAll({ address }: Member): AsyncGenerator<readonly (readonly [string, string])[]> {
    const client = connectTo(address);
    const end = Buffer.from(PREFIX.replace('/', '0'));
    try {
      for (let key = Buffer.from(PREFIX); ;) {
        const { kvs, more } = await client.kv.range(
          { key, range_end: end, limit: PAGE, sort_target: 'Key', sort_order: 'Ascend' },
          { deadline: Date.now() + 10_000 },
        );
        yield kvs.map((kv) => [kv.key.toString(), kv.value.toString()] as const);
        const last = kvs.at(-1);
        if (!more || last === undefined) return;
        key = Buffer.concat([last.key, Buffer.from([0])]);
      }
    } finally {
      client.close();
    }
  }

  async forget(member: Member, prefix: string): Promise<void> {
    await this.getClient(member).delete().prefix(prefix);
  }

  close(): void {
    for (const client of this.#clients.values()) client.close();
  }
}

/** Writes keys of its own until it is told to stop, through whichever member answers. */
export async function write(
  name: string,
  context: {
    readonly clients: EtcdClients;
    readonly listMembers: () => readonly Member[];
    readonly history: History;
    readonly random: SeededRandom;
    readonly over: AbortSignal;
  },
): Promise<void> {
  const { clients, listMembers, history, random, over } = context;
  let member = random.pick(listMembers());
  for (let n = 0; !over.aborted; n += 1) {
    const key = `${PREFIX}${name}/${String(n).padStart(8, '0')}`;
    const value = `${name}-${n}-${random.pickBetween(0, 1_000_000)}`;
    try {
      await clients.put(member, key, value);
      history.add({ kind: 'write', key, value });
    } catch {
      // The write may or may not have been applied, so its key is not reused.
      member = random.pick(listMembers());
    }
    await pause(random.pickBetween(0, 2 * BETWEEN_WRITES_MS));
  }
}

/** Runs etcdctl against these members. Throws with its output if it fails. */
export async function etcdctl(members: readonly Member[], ...args: readonly string[]): Promise<string> {
  const endpoints = members.map(({ address }) => address).join(',');
  const { stdout } = await execa(
    requireBinary('etcdctl'),
    [`--endpoints=${endpoints}`, '--dial-timeout=2s', '--command-timeout=3s', ...args],
    { env: { ETCDCTL_API: '3' }, timeout: 10_000 },
  );
  return stdout;
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => void setTimeout(resolve, ms));
}
