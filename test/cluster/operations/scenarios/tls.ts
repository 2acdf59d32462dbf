import assert from 'node:assert/strict';
import { kubectl } from '../../driver/programs.ts';
import { waitUntil } from '../../driver/wait.ts';
import { awaitProtected, deleteFollower, expectLeaderKept, readRoles } from '../checks.ts';
import { applyEtcdWithTls, KUSTOMIZE, uninstallGuard } from '../installations.ts';
import type { Scenario } from '../scenario.ts';

const UNPROTECT = JSON.stringify({ spec: { policy: { deletionProtection: false } } });

export const TLS: Scenario = {
  name: 'tls',
  purpose: "etcd's namespace is deleted, etcd comes back with TLS, and etcd-guard is uninstalled",
  installation: KUSTOMIZE,
  changesInstallation: true,
  async run(stage) {
    await kubectl('patch', 'etcdguard', 'etcd', '-n', 'etcd', '--type=merge', '-p', UNPROTECT);
    await waitUntil('the protection is lifted', () => kubectl('delete', 'namespace', 'etcd', '--dry-run=server'));
    await kubectl('delete', 'namespace', 'etcd', '--timeout=5m');
    await applyEtcdWithTls('protected');
    await awaitProtected(stage);
    await expectLeaderKept(stage);
    await deleteFollower(stage);

    const { leader } = await readRoles(stage);
    await uninstallGuard();
    await kubectl('delete', 'pod', '-n', 'etcd', leader, '--dry-run=server');
    assert.equal(await kubectl('get', 'roles,rolebindings', '-n', 'etcd', '-o', 'name'), '');
    assert.equal(await kubectl('get', 'namespaces', '-l', 'etcd-guard.io/protect', '-o', 'name'), '');
  },
};
