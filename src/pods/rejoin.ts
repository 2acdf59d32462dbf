import type { Container } from '../objects/pod.ts';
import { getCommandLine, startsEtcd } from './containers.ts';
import type { OptionLookup } from './etcd-options.ts';
import { getImageDefaults } from './image-defaults.ts';

const STATE_SETTING = /-initial-cluster-state\b|\bETCD_INITIAL_CLUSTER_STATE=/g;

/**
 * Returns what the member in this container needs to rejoin. Returns null if that is unknown, or takes an edit of its
 * command line or config file.
 */
export function getRejoinRequirements(container: Container, { text }: OptionLookup) {
  const state = text('initial-cluster-state');
  const needsStateVariable = state !== 'existing';
  if (hasBitnamiScript(container)) {
    // Charts that set no state leave it to the script.
    return { needsMemberAdd: false, needsStateVariable: state !== null && needsStateVariable };
  }
  const commandLine = getCommandLine(container).join(' ');
  // A script that runs etcdctl, or sets the state twice, decides by itself how to start.
  const stateSettings = commandLine.match(STATE_SETTING)?.length ?? 0;
  const isPlainEtcd =
    runsEtcdDirectly(container) && !commandLine.includes('etcdctl') && text('config-file') === null;
  if (!isPlainEtcd || stateSettings > (needsStateVariable ? 0 : 1)) return null;
  return { needsMemberAdd: true, needsStateVariable };
}

/** True for Bitnami's image, including a renamed copy that Bitnami's chart runs. */
function hasBitnamiScript(container: Container): boolean {
  const { command = [], env = [] } = container;
  const isFromChart = command.length === 0 && env.some(({ name }) => name === 'ETCD_ON_K8S');
  return isFromChart || getImageDefaults(container).addsMember === true;
}

/** True if the command starts etcd, or if there are only flags for the entrypoint of etcd's image. */
function runsEtcdDirectly(container: Container): boolean {
  const [first = ''] = getCommandLine(container);
  return startsEtcd(first.startsWith('-') ? { ...container, args: [] } : container);
}
