import { getClaimName, CLAIMS } from '../../test/harness/kubernetes/claims.ts';
import type { EtcdCluster } from '../../test/harness/etcd/etcd-cluster.ts';
import type { KubeApiserver } from '../../test/harness/kubernetes/kube-apiserver.ts';
import { hasAdmissionPolicies } from '../../test/harness/kubernetes/server-abilities.ts';
import { until } from '../../test/harness/processes/until.ts';
import { printChapter, check, printRemark } from './narration.ts';
import type { Command, Shell } from './shell.ts';

const GUARD = '/apis/etcd-guard.io/v1alpha1/namespaces/default/etcdguards/etcd';
/** The end of the command that each refusal has. */
const TURN_OFF = '{"deletionProtection":false}';

interface Parts {
  readonly api: KubeApiserver;
  readonly etcd: EtcdCluster;
  readonly shell: Shell;
}

export function buildPatchCommand(spec: unknown): Command {
  return ['kubectl', 'patch', 'etcdguard', 'etcd', '--type=merge', '-p', JSON.stringify({ spec })];
}

/** Turns deletion protection on, stops etcd, and tries to delete its data. Leaves etcd stopped and suspended. */
export async function showDeletionProtection(parts: Parts): Promise<void> {
  const { api, etcd, shell } = parts;
  const pods = etcd.members.map(({ name }) => name);
  const claim = getClaimName('etcd-0');
  printChapter('Deletion protection: etcd may be stopped, but its data stays');
  await shell.show(...buildPatchCommand({ suspend: true, policy: { deletionProtection: true } }));
  await shell.show('kubectl', 'delete', 'pod', ...pods);
  check(!etcd.members.some(({ process }) => process.running), 'a member still runs');
  await until('the status names no leader', async () => {
    const { status } = await api.admin.get(GUARD);
    return status?.['leader'] === undefined;
  });
  await showRefusal(parts, `${CLAIMS}/${claim}`, 'pvc', claim);
  if (!(await hasAdmissionPolicies(api))) {
    printRemark('from Kubernetes 1.30 on the EtcdGuard and the namespace are kept, too');
    return;
  }
  // An API server may take half a minute to put a policy about a new kind in force.
  const isRefused = () =>
    api.admin.delete(GUARD, { dryRun: ['All'] }).then(
      () => false,
      () => true,
    );
  await until('the admission policy is in force', isRefused, { timeoutMs: 60_000 });
  await showRefusal(parts, GUARD, 'etcdguard', 'etcd');
}

async function showRefusal({ api, shell }: Parts, path: string, kind: string, name: string) {
  const { exitCode, text } = await shell.show('kubectl', 'delete', kind, name, '--wait=false');
  check(exitCode !== 0, `${kind} ${name} was allowed to go`);
  check(text.includes(TURN_OFF), `${kind} ${name} was refused, but not by deletion protection`);
  const { metadata } = await api.admin.get(path);
  check(metadata.deletionTimestamp === undefined, `${kind} ${name} was refused, but is going`);
  printRemark(`exit code ${exitCode}; ${kind} ${name} is still there`);
}
