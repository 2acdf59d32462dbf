import { getClaimName, CLAIMS } from '../../test/harness/kubernetes/claims.ts';
import type { EtcdCluster } from '../../test/harness/etcd/etcd-cluster.ts';
import type { KubeApiserver } from '../../test/harness/kubernetes/kube-apiserver.ts';
import { until } from '../../test/harness/processes/until.ts';
import { printChapter, check, printCommand, printOutput, printRemark } from './narration.ts';
import { formatCommand, type Command, type Shell } from './shell.ts';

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

/** Stops etcd, and tries to delete its data. Leaves etcd stopped and suspended. */
export async function showDeletionProtection(parts: Parts): Promise<void> {
  const { api, etcd, shell } = parts;
  const pods = etcd.members.map(({ name }) => name);
  const claim = getClaimName('etcd-0');
  printChapter("Deletion protection keeps etcd's data, even while etcd is stopped");
  printRemark('To stop all members on purpose, first suspend the EtcdGuard.');
  await shell.show(...buildPatchCommand({ suspend: true }));
  await shell.show('kubectl', 'delete', 'pod', ...pods);
  check(!etcd.members.some(({ process }) => process.running), 'a member still runs');
  await until('the status names no leader', async () => {
    const { status } = await api.admin.get(GUARD);
    return status?.['leader'] === undefined;
  });
  await showRefusal(parts, `${CLAIMS}/${claim}`, 'pvc', claim);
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
  const command: Command = ['kubectl', 'delete', kind, name, '--wait=false'];
  printCommand(formatCommand(command));
  const { exitCode, text } = await shell.runQuietly(...command);
  printOutput(shortenPolicyDenial(text));
  check(exitCode !== 0, `${kind} ${name} was allowed to go`);
  check(text.includes(TURN_OFF), `${kind} ${name} was refused, but not by deletion protection`);
  const { metadata } = await api.admin.get(path);
  check(metadata.deletionTimestamp === undefined, `${kind} ${name} was refused, but is going`);
  printRemark(`${kind}/${name} still exists. The rest of the message says how to delete it on purpose.`);
}

/** An admission policy's denial is a single long line. Keeps its first sentence, and leaves other text unchanged. */
function shortenPolicyDenial(text: string): string {
  return text.replace(/^(Error from server \(\w+\):) .+? (denied request:) (.+?\.) .+$/m, '$1 [...] $2\n$3 [...]');
}
