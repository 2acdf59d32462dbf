import { X509Certificate } from 'node:crypto';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, onTestFinished } from 'vitest';

import { connectEtcd } from '../../src/etcd/connect.ts';
import type { TlsSettings } from '../../src/etcd/types.ts';
import { listEndpoints, listKinds, Observations, getStatus } from '../etcd/asking.ts';
import { CertificateAuthority } from '../harness/network/certificates.ts';
import { startEtcdCluster } from '../harness/etcd/etcd-cluster.ts';
import type { EtcdCluster } from '../harness/etcd/etcd-cluster.ts';
import { decide } from '../../src/decision/decide.ts';
import { buildCluster } from '../decision/described-cluster.ts';
import { parse } from '../decision/dsl.ts';

let cluster: EtcdCluster;
let settings: TlsSettings;

beforeAll(async () => {
  cluster = await startEtcdCluster({ clientCertAuth: true });
  const files = cluster.certificates;
  if (files === undefined) throw new Error('no certificates');
  settings = {
    ca: await readFile(files.caFile),
    cert: await readFile(files.certFile),
    key: await readFile(files.keyFile),
    serverName: null,
  };
});

afterAll(() => cluster.stop());

async function askMembers(tls: TlsSettings | null): Promise<Readonly<Record<string, string>>> {
  const etcd = connectEtcd({ tls, auth: null }, new Observations());
  try {
    return listKinds(await etcd.ask(listEndpoints(cluster.members), 5000));
  } finally {
    etcd.close();
  }
}

function forAllMembers(kind: unknown): Readonly<Record<string, unknown>> {
  return { 'etcd-0': kind, 'etcd-1': kind, 'etcd-2': kind };
}

describe('TLS with client certificates', () => {
  test('gives proofs, and reconnects after a member restarts', async () => {
    const etcd = connectEtcd({ tls: settings, auth: null }, new Observations());
    const endpoints = listEndpoints(cluster.members);
    const leader = await cluster.waitForLeader();
    const proof = await etcd.prove(endpoints, 5000);
    expect([...proof.values()].map(({ statusAfterRead }) => statusAfterRead?.leader)).toEqual([
      leader.id,
      leader.id,
      leader.id,
    ]);
    await cluster.killMember('etcd-1');
    expect(listKinds(await etcd.ask(endpoints, 5000))['etcd-1']).toBe('silent: connection refused');
    await cluster.restartMember('etcd-1');
    await cluster.waitHealthy();
    const answers = await etcd.ask(endpoints, 5000);
    expect(getStatus(answers, 'etcd-1').id).toBe(cluster.member('etcd-1').id);
    etcd.close();
  });

  test('reports an error, not silence, without a client certificate', async () => {
    expect(await askMembers({ ...settings, cert: null, key: null })).toEqual(
      forAllMembers(expect.stringMatching(/^error: TLS: it rejected the handshake \(.*certificate/)),
    );
  });

  test('reports an error, not silence, if the CA is not trusted', async () => {
    expect(await askMembers({ ...settings, ca: null })).toEqual(
      forAllMembers(expect.stringMatching(/^error: TLS: .*certificate/)),
    );
  });

  test('reports a TLS error if the configured CA is a different one', async () => {
    const ca = Buffer.from((await CertificateAuthority.create()).cert);
    const etcd = connectEtcd({ tls: { ...settings, ca }, auth: null }, new Observations());
    const answers = await etcd.ask(listEndpoints(cluster.members), 5000);
    etcd.close();
    expect(Object.fromEntries(answers)).toMatchObject(
      forAllMembers({ kind: 'error', cause: { kind: 'UntrustedCertificate' } }),
    );
  });

  test('reports an error, not silence, if the client does not use TLS', async () => {
    expect(await askMembers(null)).toEqual(forAllMembers(expect.stringMatching(/^error: .*TLS/)));
  });

  test('reports TLS settings that cannot be parsed', async () => {
    expect(await askMembers({ ...settings, key: Buffer.from('nonsense') })).toEqual(
      forAllMembers(expect.stringMatching(/^error: TLS settings that cannot be used: /)),
    );
  });
});

test("a denial blames etcd-guard's certificate if it is on etcd's revocation list", async () => {
  const directory = await mkdtemp(join(tmpdir(), 'revoked-'));
  const listFile = join(directory, 'revoked.crl');
  // etcd reads the list for each connection, and compares only the serial numbers.
  const signer = await CertificateAuthority.create();
  await writeFile(listFile, await signer.listRevoked(['01']));
  const args = [`--client-crl-file=${listFile}`];
  const revoking = await startEtcdCluster({ names: ['a'], members: 1, clientCertAuth: true, args });
  const { cert, key } = await revoking.issue({ commonName: 'borrowed' });
  await writeFile(listFile, await signer.listRevoked([new X509Certificate(cert).serialNumber]));
  const ca = await readFile(revoking.certificates?.caFile ?? '');
  const tls = { ca, cert: Buffer.from(cert), key: Buffer.from(key), serverName: null };
  const etcd = connectEtcd({ tls, auth: null }, new Observations());
  onTestFinished(async () => {
    etcd.close();
    await revoking.stop();
    await rm(directory, { recursive: true });
  });
  const { situation } = buildCluster(parse('delete voters=(a*) usesTls target=a'));
  // etcd closes the connection while the client writes to it, which may also show as a reset.
  await expect
    .poll(async () => decide({ ...situation, answers: await etcd.ask(listEndpoints(revoking.members), 5000) }), {
      timeout: 20_000,
    })
    .toMatchObject({
      kind: 'deny',
      message: expect.stringMatching(
        /rejects etcd-guard's client certificate.*\nNext: put a certificate that etcd accepts/,
      ),
    });
});
