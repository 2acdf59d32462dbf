import { quoteForShell } from '../../text/shell.ts';
import type { MemberSetup } from '../member-setup.ts';
import type { Evidence, Guard, SecretKey } from '../situation.ts';

/** Flags for the user to fill in, printed if etcd has TLS and its pod does not show where the certificate files are. */
const GENERIC_TLS_FLAGS = ['--endpoints=URL', '--cacert=FILE', '--cert=FILE', '--key=FILE'];

/**
 * Formats an etcdctl command that runs in a member's pod, with the address, TLS files and login that this etcd needs.
 * Returns the plain command if there is no pod to run it in. The caller must shell-quote any user text in `args`,
 * and in `kubectl`, which may carry flags such as --context.
 */
export function formatEtcdctl(
  { guards: [guard], pods }: Pick<Evidence, 'guards' | 'pods'>,
  pod: string | undefined,
  args: string,
  kubectl = 'kubectl',
): string {
  // If the members run on the nodes, their pods are stand-ins, which have neither etcdctl nor certificates.
  if (guard === undefined || pod === undefined || guard.membersRunOnNodes === true) return `etcdctl ${args}`;
  const setup = pods.find(({ name }) => name === pod)?.setup;
  const container = setup === undefined ? [] : ['-c', setup.container];
  const exec = ['-n', guard.namespace, 'exec', pod, ...container].map(quoteForShell);
  return [kubectl, ...exec, '--', 'etcdctl', ...buildOptions(guard, setup?.etcdctl, kubectl), args].join(' ');
}

function buildOptions(guard: Guard, etcdctl: MemberSetup['etcdctl'] | undefined, kubectl: string): readonly string[] {
  const flags = etcdctl?.flags ?? (guard.usesTls === true ? GENERIC_TLS_FLAGS : []);
  return [...flags.map(quoteForShell), ...(etcdctl?.hasUser === true ? [] : buildLoginFlags(guard, kubectl))];
}

/** Builds `--user`. The password is not printed: the command reads the Secret with the rights of whoever runs it. */
function buildLoginFlags({ namespace, login }: Guard, kubectl: string): readonly string[] {
  if (login === undefined) return [];
  const formatSecretLookup = ({ name, key }: SecretKey): string => {
    const output = quoteForShell(`jsonpath={.data.${key.replaceAll('.', String.raw`\.`)}}`);
    return `"$(${kubectl} -n ${namespace} get secret ${name} -o ${output} | base64 -d)"`;
  };
  const user = typeof login.user === 'string' ? quoteForShell(login.user) : formatSecretLookup(login.user);
  return [`--user=${user}:${formatSecretLookup(login.password)}`];
}
