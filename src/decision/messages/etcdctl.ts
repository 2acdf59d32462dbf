import { quoteForShell } from '../../text/shell.ts';
import type { Evidence, Guard, SecretKey } from '../situation.ts';

/** Printed if etcd has TLS and its pod does not show where the files are. */
const TLS_PLACEHOLDERS = ['--endpoints=URL', '--cacert=FILE', '--cert=FILE', '--key=FILE'];

/**
 * Formats an etcdctl command that runs in a member's pod, with the address, TLS files and login that this etcd needs.
 * Returns the plain command if there is no pod to run it in. The caller quotes user text in `args`.
 */
export function formatEtcdctl(
  { guards: [guard], pods }: Pick<Evidence, 'guards' | 'pods'>,
  pod: string | undefined,
  args: string,
): string {
  // A stand-in has neither etcdctl nor certificates.
  if (guard === undefined || pod === undefined || guard.membersRunOnNodes === true)
    return `etcdctl ${args}`;
  const { container, etcdctl } = pods.find(({ name }) => name === pod)?.setup ?? {};
  const exec = ['kubectl', '-n', guard.namespace, 'exec', pod];
  const words = [
    ...exec,
    ...(container === undefined ? [] : ['-c', container]),
    '--',
    'etcdctl',
    ...(etcdctl?.flags ?? getPlaceholders(guard)),
  ];
  const login = etcdctl?.hasUser === true ? [] : buildLoginFlags(guard);
  return [...words.map(quoteForShell), ...login, args].join(' ');
}

function getPlaceholders({ usesTls }: Guard): readonly string[] {
  return usesTls === true ? TLS_PLACEHOLDERS : [];
}

/** The password is not printed: whoever runs the command reads it, with their own rights. */
function buildLoginFlags({ namespace, login }: Guard): readonly string[] {
  if (login === undefined) return [];
  const formatRead = ({ name, key }: SecretKey): string => {
    const output = quoteForShell(`jsonpath={.data.${key.replaceAll('.', String.raw`\.`)}}`);
    return `"$(kubectl -n ${namespace} get secret ${name} -o ${output} | base64 -d)"`;
  };
  const user = typeof login.user === 'string' ? quoteForShell(login.user) : formatRead(login.user);
  return [`--user=${user}:${formatRead(login.password)}`];
}
