// What a member's options say about the cluster that it bootstraps when it starts without data.
import { startsEtcdDirectly } from '../../pods/containers.ts';
import type { Member } from './member.ts';

const DISCOVERY_FLAGS = ['discovery', 'discovery-srv', 'discovery-endpoints'];

/** Matches a single `NAME=URL`. Either part may contain values that the pod spec does not reveal. */
const ONE_MEMBER = /^[^,=]+=https?:[^,]+$/;

/** Returns the entries of `initial-cluster`, and skips empty ones as etcd does. */
export function listInitialMembers({ settings }: Member): readonly string[] {
  return (settings.getValue('initial-cluster') ?? '').split(',').filter((entry) => entry !== '');
}

/** True if the member certainly starts a single-member cluster, because it has no peers configured. */
export function startsStandalone(member: Member): boolean {
  const { getValue } = member.settings;
  if (!areSettingsKnown(member) || DISCOVERY_FLAGS.some((name) => getValue(name) !== null)) return false;
  return getValue('initial-cluster') === null || ONE_MEMBER.test(listInitialMembers(member).join());
}

/**
 * True if one member starts a single-member cluster, and another one does not join it. An operator's first member also
 * starts alone, but the later ones have the state `existing`.
 */
export function bootstrapSeveralClusters(members: readonly Member[]): boolean {
  const bootstrapping = members.filter(
    (member) => areSettingsKnown(member) && member.settings.getValue('initial-cluster-state') !== 'existing',
  );
  return bootstrapping.length > 1 && bootstrapping.some(startsStandalone);
}

function areSettingsKnown({ container, settings }: Member): boolean {
  return settings.unreadableConfigFile === null && !settings.isPartial && startsEtcdDirectly(container);
}
