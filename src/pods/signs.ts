import type { Container } from '../objects/pod.ts';
import { getCommandLine } from './containers.ts';

/*
 * The signs by which a pod may run a member of an etcd; rather too many than too few, so some of its clients
 * have one, too. From Kubernetes 1.30 on the API server itself looks for them before it asks the guard: the
 * component etcd-only has the same in CEL, and a test holds one against the other.
 */

/** etcd's own ports: for clients, and for the other members. */
const PORTS: ReadonlySet<number | undefined> = new Set([2379, 2380]);

/**
 * The program, its variables and the flags that members have, in a word of a command or in a script. Not just its
 * name, which API servers have in theirs, too: `--etcd-servers`. No regular expression, since for these the API
 * server has a limit that a long script exceeds.
 */
const IN_COMMANDS: readonly string[] = ['etcd ', 'etcd\n', 'ETCD_', 'client-url', 'peer-urls'];

/** The fields of a PodSnapshot that can show a sign of etcd. */
interface PodSigns {
  readonly labels: Readonly<Record<string, string>>;
  readonly containers: readonly { readonly looksLikeEtcd: boolean }[];
}

/** Whether it may run a member, by its labels, or by what it runs. */
export function looksLikeMember({ labels, containers }: PodSigns): boolean {
  return (
    Object.values(labels).some((value) => value.includes('etcd')) ||
    containers.some(({ looksLikeEtcd }) => looksLikeEtcd)
  );
}

/** Whether it is labelled as charts and operators do it, with `app`, `app.kubernetes.io/name`, `component` or another key. */
export function isLabelledAsEtcd(labels: PodSigns['labels']): boolean {
  return Object.values(labels).includes('etcd');
}

/** Whether a container may be a member, by its name, image, command, variables or ports. */
export function hasSignOfEtcd(container: Container): boolean {
  const { name, image = '', env = [], ports = [] } = container;
  return (
    [name, image].some((text) => text.includes('etcd')) ||
    getCommandLine(container).some(isOfMember) ||
    env.some((variable) => variable.name.startsWith('ETCD_')) ||
    ports.some(({ containerPort }) => PORTS.has(containerPort))
  );
}

function isOfMember(word: string): boolean {
  return word.endsWith('etcd') || IN_COMMANDS.some((part) => word.includes(part));
}
