import { cp, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, inject, onTestFinished, test } from 'vitest';
import { readBlock } from '../../harness/docs/blocks.ts';
import { startEtcdCluster } from '../../harness/etcd/etcd-cluster.ts';
import { startGuard } from '../../harness/guard/guard-process.ts';
import { createTemporaryDirectory } from '../../harness/processes/reaper.ts';
import { findLoginEtcd } from '../../harness/programs/login-etcd.ts';

test('the file of docs/reference/etcdguard.md reaches an etcd cluster with client certificates and a password', async () => {
  const auth = { username: 'root', password: 'secret' };
  const etcd = await startEtcdCluster({
    clientCertAuth: true,
    certificateNames: (member) => [`${member}.etcd.default.svc`, '127.0.0.1'],
    auth,
    binaries: await findLoginEtcd(),
  });
  onTestFinished(() => etcd.stop());
  const directory = await createTemporaryDirectory('files');
  onTestFinished(() => directory.remove());
  const { caFile = '', certFile = '', keyFile = '' } = etcd.certificates ?? {};
  for (const [name, file] of Object.entries({ 'ca.crt': caFile, 'tls.crt': certFile, 'tls.key': keyFile })) {
    await cp(file, join(directory.path, name));
  }
  for (const [name, text] of Object.entries(auth)) await writeFile(join(directory.path, name), `${text}\n`);

  const guards = readBlock('docs/reference/etcdguard.md:file')
    .replaceAll('/etc/etcd-guard', directory.path)
    .replaceAll(/(etcd-\d): \S+/g, (_, pod: string) => `${pod}: ${etcd.member(pod).address}`);
  const guard = await startGuard({ program: inject('program'), guards, selfSigned: true });
  onTestFinished(() => guard.stop());
  await expect
    .poll(() => guard.readSamples('etcdguard_cluster_voters'), { timeout: 60_000 })
    .toMatchObject({ 'etcdguard_cluster_voters{guard="etcd",health="healthy",namespace="default"}': 3 });
});
