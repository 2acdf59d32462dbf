import { mkdtemp, rename, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { ConnectionSettings } from '../../../src/etcd/types.ts';
import { Connections } from '../../../src/kubernetes/connections/connections.ts';
import { parseGuard } from '../../../src/kubernetes/guards/guard-resource.ts';
import { createNodeFilesReader } from '../../../src/kubernetes/connections/connection-sources.ts';
import { FakeEtcd } from '../../fakes/etcd.ts';
import { FakeKubernetes } from '../../fakes/fake-kubernetes.ts';
import { guardObject } from '../../fakes/kubernetes-objects.ts';
import { CertificateAuthority } from '../../harness/network/certificates.ts';

let directory: string;
let authority: CertificateAuthority;
let made: ConnectionSettings[];
let connections: Connections;

const getPath = (name: string): string => join(directory, name);

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'node-files-'));
  authority = await CertificateAuthority.create();
  await writeFile(getPath('ca.crt'), authority.cert);
  await renew();
  made = [];
  const files = { caFile: getPath('ca.crt'), certFile: getPath('client.crt'), keyFile: getPath('client.key') };
  connections = new Connections(
    new FakeKubernetes(),
    (settings) => {
      made.push(settings);
      return new FakeEtcd(['etcd-0']);
    },
    createNodeFilesReader(files),
  );
});
afterEach(async () => {
  connections.close();
  await rm(directory, { recursive: true });
});

/** Another file takes the place of each, as tools do that never leave half of one. */
async function renew(): Promise<string> {
  const { cert, key } = await authority.issue({ commonName: 'healthcheck-client' });
  for (const [name, content] of Object.entries({ 'client.crt': cert, 'client.key': key })) {
    await writeFile(getPath('next'), content);
    await rename(getPath('next'), getPath(name));
  }
  return cert;
}

async function connect(namespace = 'etcd-control-plane') {
  const object = guardObject({ spec: { members: { runOn: 'Nodes', tls: { fromNode: true } } } });
  const metadata = { ...object.metadata, namespace };
  const { guard } = parseGuard(new FakeKubernetes({ ...object, metadata }).at('EtcdGuard', 'etcd'));
  if (guard === undefined) throw new Error('it is not valid');
  return connections.connectTo(guard, 1_000);
}

describe('the client certificate of the node', () => {
  test('is read for each request, and its connection is kept until it is renewed', async () => {
    await connect();
    await connect();
    expect(made).toHaveLength(1);
    const cert = await renew();
    await connect();
    expect(made).toHaveLength(2);
    expect(made[1]?.tls?.cert?.toString()).toBe(cert);
  });

  test('is not used for an EtcdGuard of another namespace', async () => {
    expect((await connect('default')).failure).toBe(
      'spec.members.tls.fromNode is only for EtcdGuards in the namespace etcd-control-plane',
    );
    expect(made).toEqual([]);
  });

  test('is reported with its path when it is missing', async () => {
    await rm(getPath('client.key'));
    expect((await connect()).failure).toBe(
      `the node's etcd certificate set (spec.members.tls.fromNode) can't be read: ${getPath('client.key')}: ENOENT: etcd's certificates are not in the node directory that etcd-guard's Deployment mounts; apply what etcd-guard init control-plane -n kube-system prints`,
    );
  });
});
