import type { Caller, Operation, Policy, RequestFacts } from './situation.ts';

const GROUP_PREFIX = 'group:';

/** True if a policy entry (a user name or `group:NAME`) matches the caller. */
function matchesCaller(entry: string, { name, groups }: Caller): boolean {
  return entry.startsWith(GROUP_PREFIX) ? groups.includes(entry.slice(GROUP_PREFIX.length)) : entry === name;
}

/** True if every guard lists the caller in `policy.exempt`. */
export function isExempt(caller: Caller, guards: readonly { readonly policy: Pick<Policy, 'exempt'> }[]): boolean {
  return guards.every(({ policy: { exempt = [] } }) => exempt.some((entry) => matchesCaller(entry, caller)));
}

const KUBE_SYSTEM_ACCOUNT_PREFIX = 'system:serviceaccount:kube-system:';

export const STATEFUL_SET_CONTROLLER = `${KUBE_SYSTEM_ACCOUNT_PREFIX}statefulset-controller`;

/** The account of the taint controller, which deletes the pods of lost nodes. */
export const NODE_CONTROLLER = `${KUBE_SYSTEM_ACCOUNT_PREFIX}node-controller`;

const DEVICE_TAINT_CONTROLLER = `${KUBE_SYSTEM_ACCOUNT_PREFIX}device-taint-eviction-controller`;

/** The account of the garbage collector, which deletes the objects whose owners are deleted. */
export const GARBAGE_COLLECTOR = `${KUBE_SYSTEM_ACCOUNT_PREFIX}generic-garbage-collector`;

/** Any controller, if kube-controller-manager runs without --use-service-account-credentials. */
export const CONTROLLER_MANAGER = 'system:kube-controller-manager';

/** The accounts of the scheduler. Gardener gives it the second. */
export const SCHEDULERS: readonly string[] = ['system:kube-scheduler', `${KUBE_SYSTEM_ACCOUNT_PREFIX}kube-scheduler`];

/** True for the garbage collector, and for the account that it shares where controllers have none of their own. */
export function mayBeGarbageCollector(caller: Caller | undefined): boolean {
  return caller?.name === GARBAGE_COLLECTOR || caller?.name === CONTROLLER_MANAGER;
}

/**
 * True if the garbage collector deletes the pod. Of the controllers that share an account, only the garbage collector
 * sends both a uid precondition and a propagation policy. The device taint controller sends only the uid.
 */
export function isGarbageCollection({ user, preconditionUid, hasPropagationPolicy }: RequestFacts): boolean {
  if (user.name === GARBAGE_COLLECTOR) return true;
  return user.name === CONTROLLER_MANAGER && preconditionUid !== null && hasPropagationPolicy === true;
}

/** True for the controllers of node and device taints, and for the account that they may share with all others. */
export function mayBeTaintController({ name }: Caller): boolean {
  return name === NODE_CONTROLLER || name === DEVICE_TAINT_CONTROLLER || name === CONTROLLER_MANAGER;
}

/** True if `policy.exempt` names the garbage collector, by either account or by one of their groups. */
export function isCollectorExempt({ exempt = [] }: Policy): boolean {
  const groups = ['system:authenticated', 'system:serviceaccounts', 'system:serviceaccounts:kube-system'];
  return exempt.some(
    (entry) => entry === CONTROLLER_MANAGER || matchesCaller(entry, { name: GARBAGE_COLLECTOR, groups }),
  );
}

/**
 * The Kubernetes controllers that delete a pod in order to replace it, on another node or with a
 * newer version. They either retry the same pod forever or never retry, so denying the leader's
 * deletion would block them permanently.
 * The Deployment, CronJob and Job TTL controllers don't delete pods themselves.
 */
export const CONTROLLERS: ReadonlySet<string> = new Set([
  // Rollouts and scale-downs.
  STATEFUL_SET_CONTROLLER,
  `${KUBE_SYSTEM_ACCOUNT_PREFIX}replicaset-controller`,
  `${KUBE_SYSTEM_ACCOUNT_PREFIX}replication-controller`,
  `${KUBE_SYSTEM_ACCOUNT_PREFIX}daemon-set-controller`,
  `${KUBE_SYSTEM_ACCOUNT_PREFIX}job-controller`,
  // NoExecute node taints. This controller tries five times within 50 ms, then not again until taints or tolerations
  // change.
  NODE_CONTROLLER,
  DEVICE_TAINT_CONTROLLER,
  // Preemption by a pod of higher priority.
  ...SCHEDULERS,
  CONTROLLER_MANAGER,
]);

/**
 * The Kubernetes controllers for which a hand-off does not help. The garbage collector and the
 * namespace controller delete all members, one after another. The pod garbage collector deletes
 * pods whose Node object is gone. If the leader is in such a pod and still answers, its process is
 * still running. With a replacement pod, the same member would then run twice.
 */
const COLLECTORS: ReadonlySet<string> = new Set([
  GARBAGE_COLLECTOR,
  `${KUBE_SYSTEM_ACCOUNT_PREFIX}namespace-controller`,
  `${KUBE_SYSTEM_ACCOUNT_PREFIX}pod-garbage-collector`,
]);

const ALL_SERVICE_ACCOUNTS = `${GROUP_PREFIX}system:serviceaccounts`;

/** True for those of Kubernetes' own controllers that delete pods or PVCs. */
export function isKubernetesController({ name }: Caller): boolean {
  return CONTROLLERS.has(name) || COLLECTORS.has(name);
}

/** True for a service account that does not belong to one of Kubernetes' controllers that delete pods. */
export function isThirdPartyAccount(caller: Caller): boolean {
  return caller.name.startsWith('system:serviceaccount:') && !isKubernetesController(caller);
}

/** True if the policy gives this caller a hand-off instead of a denial. */
export function isEligibleForHandOff(policy: Policy, operation: Operation, caller: Caller): boolean {
  if (policy.leader === 'HandOff') return true;
  return policy.handOff.some((entry) => {
    if (entry === 'Evictions') return operation === 'eviction';
    if (entry === 'Controllers') return CONTROLLERS.has(caller.name);
    if (entry === ALL_SERVICE_ACCOUNTS && COLLECTORS.has(caller.name)) return false;
    return matchesCaller(entry, caller);
  });
}
