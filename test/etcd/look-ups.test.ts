import { expect, test } from 'vitest';
import { connectEtcd } from '../../src/etcd/connect.ts';
import { listEndpoints, Observations } from './asking.ts';

test('runs one DNS lookup at a time for a name that members share, since a hanging one holds a thread', async () => {
  const lookedUp: string[] = [];
  const hang = (host: string): Promise<never> => {
    lookedUp.push(host);
    return new Promise(() => undefined);
  };
  const etcd = connectEtcd({ tls: null, auth: null }, new Observations(), { lookup: hang });
  const members = [2379, 2380, 2381].map((port) => ({
    name: `etcd-${port}`,
    address: `etcd.example:${port}`,
  }));
  for (const withinMs of [10, 20]) await etcd.ask(listEndpoints(members), withinMs);
  expect(lookedUp).toEqual(['etcd.example']);
  etcd.close();
});
