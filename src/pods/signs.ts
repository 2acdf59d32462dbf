import type { Container } from '../objects/pod.ts';
import { getCommandLine } from './containers.ts';

/*
 * Heuristics for whether a pod may run an etcd member. They err towards false positives, so some etcd clients match
 * too. The API server applies the same rules in CEL before it calls the webhook
 * (deploy/chart/templates/_conditions.tpl), and a test compares the CEL rules with these.
 */

/** etcd's default client and peer ports. */
const PORTS: ReadonlySet<number | undefined> = new Set([2379, 2380]);

/**
 * Substrings of a command or script that indicate a member: the program, its variables and its flags. The whitespace
 * after `etcd` keeps the API server's `--etcd-servers` from matching. A regular expression is not used, because the CEL
 * version of the rule would then exceed the API server's cost limit on a long script.
 */
const COMMAND_SIGNS: readonly string[] = ['etcd ', 'etcd\n', 'ETCD_', 'client-url', 'peer-urls'];

/** The fields of a PodSnapshot that can show a sign of etcd. */
interface PodSigns {
  readonly labels: Readonly<Record<string, string>>;
  readonly containers: readonly { readonly looksLikeEtcd: boolean }[];
}

/** True if the pod's labels or containers suggest that it runs an etcd member. */
export function looksLikeMember({ labels, containers }: PodSigns): boolean {
  return (
    Object.values(labels).some((value) => value.includes('etcd')) ||
    containers.some(({ looksLikeEtcd }) => looksLikeEtcd)
  );
}

/** True if any label has the value `etcd`, as charts and operators set it in `app`, `component` and similar keys. */
export function isLabelledAsEtcd(labels: PodSigns['labels']): boolean {
  return Object.values(labels).includes('etcd');
}

/** True if the container's name, image, command, variables or ports suggest an etcd member. */
export function hasSignOfEtcd(container: Container): boolean {
  const { name, image = '', env = [], ports = [] } = container;
  return (
    [name, image].some((text) => text.includes('etcd')) ||
    getCommandLine(container).some(hasCommandSign) ||
    env.some((variable) => variable.name.startsWith('ETCD_')) ||
    ports.some(({ containerPort }) => PORTS.has(containerPort))
  );
}

function hasCommandSign(word: string): boolean {
  return word.endsWith('etcd') || COMMAND_SIGNS.some((part) => word.includes(part));
}
