import { quoteForShell } from '../../text/shell.ts';
import type { Evidence, Guard, SecretKey } from '../situation.ts';

/** Flags for the user to fill in, printed if etcd has TLS and its pod does not show where the certificate files are. */
const GENERIC_TLS_FLAGS = ['--endpoints=URL', '--cacert=FILE', '--cert=FILE', '--key=FILE'];

/**
 * Runs its arguments with the login from standard input. The API server's audit log records the arguments of
 * `kubectl exec`, but not its input. If the container set ETCDCTL_PASSWORD, etcdctl would take the login for a user name.
 */
const WITH_LOGIN = `sh -c 'unset ETCDCTL_PASSWORD; ETCDCTL_USER=$(cat) "$@"' sh`;

type GuardsAndPods = Pick<Evidence, 'guards' | 'pods'>;

/** Where etcdctl runs, and how it gets into etcd. */
interface Invocation {
  readonly namespace: string;
  /** The arguments of `kubectl exec` that select the container. */
  readonly target: readonly string[];
  readonly flags: readonly string[];
  /** Undefined if etcd needs no login, or the container's environment has one. */
  readonly login: Guard['login'];
}

/**
 * Formats an etcdctl command that runs in a member's pod, with the address, TLS files and login that this etcd needs.
 * Returns the plain command if there is no pod to run it in. The caller must shell-quote any user text in `args`,
 * and in `kubectl`, which may carry flags such as --context. Print `formatShellNote` before the command.
 */
export function formatEtcdctl(
  evidence: GuardsAndPods,
  pod: string | undefined,
  args: string,
  kubectl = 'kubectl',
): string {
  const invocation = planInvocation(evidence, pod);
  if (invocation === null) return `etcdctl ${args}`;
  const { namespace, target, flags, login } = invocation;
  const inNamespace = `${kubectl} -n ${quoteForShell(namespace)}`;
  const container = target.map(quoteForShell).join(' ');
  const etcdctl = ['etcdctl', ...flags.map(quoteForShell), args].join(' ');
  if (login === undefined) return `${inNamespace} exec ${container} -- ${etcdctl}`;
  return `printf %s ${formatLogin(login, inNamespace)} | ${inNamespace} exec -i ${container} -- ${WITH_LOGIN} ${etcdctl}`;
}

/**
 * Returns a parenthesis, with a space before it, if the command of `formatEtcdctl` needs a shell in the pod. Otherwise
 * returns an empty string. A pod does not show whether its image has a shell.
 */
export function formatShellNote(evidence: GuardsAndPods, pod: string | undefined): string {
  if (planInvocation(evidence, pod)?.login === undefined) return '';
  return " (if etcd's image has no shell, see docs/repair/README.md#an-image-without-a-shell)";
}

function planInvocation({ guards: [guard], pods }: GuardsAndPods, pod: string | undefined): Invocation | null {
  // If the members run on the nodes, their pods are stand-ins, which have neither etcdctl nor certificates.
  if (guard === undefined || pod === undefined || guard.membersRunOnNodes === true) return null;
  const setup = pods.find(({ name }) => name === pod)?.setup;
  return {
    namespace: guard.namespace,
    target: setup === undefined ? [pod] : [pod, '-c', setup.container],
    flags: setup?.etcdctl.flags ?? listGenericFlags(guard),
    login: setup?.etcdctl.hasUser === true ? undefined : guard.login,
  };
}

function listGenericFlags({ usesTls }: Guard): readonly string[] {
  return usesTls === true ? GENERIC_TLS_FLAGS : [];
}

/** Formats USER:PASSWORD. The password is not printed: the command reads the Secret with the rights of whoever runs it. */
function formatLogin({ user, password }: NonNullable<Guard['login']>, kubectl: string): string {
  const formatSecretLookup = ({ name, key }: SecretKey): string => {
    const output = quoteForShell(`jsonpath={.data.${key.replaceAll('.', String.raw`\.`)}}`);
    return `"$(${kubectl} get secret ${name} -o ${output} | base64 -d)"`;
  };
  return `${typeof user === 'string' ? quoteForShell(user) : formatSecretLookup(user)}:${formatSecretLookup(password)}`;
}
