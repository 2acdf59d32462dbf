import type { Container } from '../objects/pod.ts';
import { getCommandLine, startsEtcdDirectly } from './containers.ts';
import type { OptionLookup } from './etcd-config/options.ts';
import { getImageDefaults } from './etcd-config/image-defaults.ts';

const STATE_SETTING = /-initial-cluster-state\b|\bETCD_INITIAL_CLUSTER_STATE=/g;

/**
 * Returns whether the member in this container needs `etcdctl member add` and ETCD_INITIAL_CLUSTER_STATE=existing to
 * rejoin without its data. Returns null if that is unknown, or if rejoining would require an edit of the container's
 * command line or of etcd's config file.
 */
export function getRejoinRequirements(container: Container, { getValue }: OptionLookup) {
  const state = getValue('initial-cluster-state');
  const needsStateVariable = state !== 'existing';
  if (hasBitnamiScript(container)) {
    // If the chart sets no initial cluster state, Bitnami's start script chooses the state itself.
    return { needsMemberAdd: false, needsStateVariable: state !== null && needsStateVariable };
  }
  const commandLine = getCommandLine(container).join(' ');
  // A script that runs etcdctl, or sets the state twice, decides by itself how to start.
  const stateSettingCount = commandLine.match(STATE_SETTING)?.length ?? 0;
  const isPlainEtcd =
    startsEtcdByCommandOrEntrypoint(container) && !commandLine.includes('etcdctl') && getValue('config-file') === null;
  // If ETCD_INITIAL_CLUSTER_STATE has to be set, the command line must not set the state too: the two would conflict.
  if (!isPlainEtcd || stateSettingCount > (needsStateVariable ? 0 : 1)) return null;
  return { needsMemberAdd: true, needsStateVariable };
}

/** True for Bitnami's image, including a renamed copy that Bitnami's chart runs. */
function hasBitnamiScript(container: Container): boolean {
  const { command = [], env = [] } = container;
  const isFromChart = command.length === 0 && env.some(({ name }) => name === 'ETCD_ON_K8S');
  return isFromChart || getImageDefaults(container).addsMember === true;
}

/** True if the command starts etcd, or if there are only flags for the entrypoint of etcd's image. */
function startsEtcdByCommandOrEntrypoint(container: Container): boolean {
  const [first = ''] = getCommandLine(container);
  // If the command line holds only flags, drop them, so that `startsEtcdDirectly` checks the name of the image instead.
  return startsEtcdDirectly(first.startsWith('-') ? { ...container, args: [] } : container);
}
