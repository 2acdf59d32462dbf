import { expect, it } from 'vitest';
import { connectEtcd } from '../../src/etcd/connect.ts';
import { endpointsOf, Observations } from './asking.ts';

it('runs one DNS lookup at a time for a name that members share, since a hanging one holds a thread', async () => {
  const lookedUp: string[] = [];
  const hangs = (host: string): Promise<never> => {
    lookedUp.push(host);
    return new Promise(() => undefined);
  };
  const etcd = connectEtcd({ tls: null, auth: null }, new Observations(), { lookup: hangs });
  const members = [2379, 2380, 2381].map((port) => ({
    name: `etcd-${port}`,
    address: `etcd.example:${port}`,
  }));
  for (const withinMs of [10, 20]) await etcd.ask(endpointsOf(members), withinMs);
  expect(lookedUp).toEqual(['etcd.example']);
  etcd.close();
});
