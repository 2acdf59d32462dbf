import { describeInstallStep } from '../../../webhook/admission/components.ts';
import type { Mode } from '../../../webhook/admission/mode.ts';
import { buildFalseCondition, buildTrueCondition, type ConditionState } from '../../../kubernetes/api/metav1.ts';
import { AUDIT_MODE_REASON } from '../../../status/mode.ts';
import { toSingleLine, truncateLine } from '../../../text/sanitize.ts';
import { matchesRules, describeExcludedNamespace, type WebhookScope } from '../../../kubernetes/guards/protection.ts';
import { matchesLabels, findUnmetRequirements } from '../../../kubernetes/guards/label-selector.ts';
import { parseResourceName } from '../change.ts';
import { formatActor, type Actor, type Lock } from '../evaluate.ts';
import type { MatchCount } from './match-counter.ts';
import { describeProblem, type ParsedLock, type LockStatus } from './resource.ts';

/** Everything that an ExclusiveLock's status is built from. */
export interface LockFindings extends MatchCount {
  readonly parsedLock: ParsedLock;
  /** Why the lock is not fully enforced, or null if it is. */
  readonly enforcementGap: ConditionState | null;
}

/** The condition reason for a lock that is enforced for only some of its resources. */
const PARTLY_ENFORCED_REASON = 'ResourceNotAsked';

/** The longest message that the CRD allows. */
const MAX_MESSAGE_LENGTH = 1_024;

/**
 * Builds a lock's status. `denials` and `lastDenied` are copied from the stored status, because
 * each replica writes its own denials there.
 */
export function buildLockStatus(findings: LockFindings, mode: Mode): LockStatus {
  const { parsedLock, matched } = findings;
  const [Accepted, InForce] = [buildAcceptedCondition(findings), buildInForceCondition(findings, mode)];
  const states = { Accepted, InForce, Counted: buildCountedCondition(findings, InForce, mode) };
  const firstFailing = [Accepted, InForce].find(
    ({ status, reason }) => status !== 'True' || reason === AUDIT_MODE_REASON,
  );
  const { denials, lastDenied, conditions: previousConditions = [] } = parsedLock.status;
  return {
    observedGeneration: parsedLock.generation,
    ...(firstFailing !== undefined && { reason: firstFailing.reason }),
    matched,
    exclusive: toSingleLine(formatActors(parsedLock.enforceable?.exclusive ?? [])),
    ...(denials !== undefined && { denials }),
    ...(lastDenied !== undefined && { lastDenied }),
    conditions: Object.entries(states).map(([type, state]) => {
      const previous = previousConditions.find((condition) => condition.type === type);
      const isUnchanged = previous?.status === state.status;
      return {
        type,
        ...state,
        message: truncateLine(state.message, MAX_MESSAGE_LENGTH),
        observedGeneration: parsedLock.generation,
        lastTransitionTime: isUnchanged ? previous.lastTransitionTime : new Date().toISOString(),
      };
    }),
  };
}

/** Formats the users, groups and service accounts that may change the locked objects, for a table column. */
export function formatActors(exclusive: readonly Actor[]): string {
  return exclusive.length === 0 ? 'nobody' : exclusive.map(formatActor).join(', ');
}

function buildAcceptedCondition(findings: LockFindings): ConditionState {
  const { parsedLock, unknownResources } = findings;
  const [first] = parsedLock.problems;
  if (first !== undefined) {
    return buildFalseCondition(
      first.isImpossibleSelector ? 'ImpossibleSelector' : 'InvalidSpec',
      describeProblem(first, parsedLock),
    );
  }
  if (unknownResources.length === 0) return buildTrueCondition('Accepted', 'the spec is valid');
  const message = `the API server has no such namespaced resource: ${unknownResources.join(', ')}`;
  return buildFalseCondition('UnknownResource', message);
}

function buildInForceCondition(
  { parsedLock: { enforceable, terminating }, enforcementGap }: LockFindings,
  mode: Mode,
): ConditionState {
  if (enforceable === null)
    return buildFalseCondition('InvalidSpec', 'the spec does not show which objects the lock covers');
  if (terminating) return buildFalseCondition('Terminating', 'the lock is being deleted');
  const { untilMs, enforcement } = enforceable;
  if (untilMs !== null && Date.now() >= untilMs) {
    const end = new Date(untilMs).toISOString();
    return buildFalseCondition('Expired', `it ended at ${end}: delete it, or extend spec.until`);
  }
  if (enforcementGap !== null) return enforcementGap;
  if (enforcement === 'Warn') return buildTrueCondition('Warns', 'changes by others are allowed with a warning');
  return mode === 'audit'
    ? buildTrueCondition(AUDIT_MODE_REASON, 'etcd-guard is in audit mode: changes by others are allowed, and reported')
    : buildTrueCondition('Enforced', 'changes by others are denied');
}

/**
 * Builds the condition Counted, which says whether `status.matched` includes all objects that the lock covers. The
 * second argument is the lock's InForce condition.
 */
function buildCountedCondition(
  { uncountedResources }: MatchCount,
  { status, reason }: ConditionState,
  mode: Mode,
): ConditionState {
  if (uncountedResources.length === 0)
    return buildTrueCondition('Counted', 'matched counts everything that the lock covers');
  const isLocked = mode === 'enforce' && (status === 'True' || reason === PARTLY_ENFORCED_REASON);
  const lockedNote = isLocked ? '; these are locked, too' : '';
  const message = `matched leaves out ${uncountedResources.join(', ')}${lockedNote}`;
  return buildFalseCondition('NotCounted', message);
}

/**
 * True if some webhook's rules cover the lock's operations on this resource, ignoring namespace
 * selectors.
 */
export function isCoveredByWebhook({ webhooks }: WebhookScope, lock: Lock, resource: string): boolean {
  return webhooks.some((webhook) => coversResource(webhook, lock, resource));
}

function coversResource(webhook: WebhookScope['webhooks'][number], { operations }: Lock, resource: string): boolean {
  return operations.every((operation) => matchesRules(webhook, operation, parseResourceName(resource)));
}

/** Returns a False condition that says why the lock is not fully enforced, or null if it is. */
export function findEnforcementGap(
  { configuration, webhooks }: WebhookScope,
  lock: Lock,
  namespaceLabels: Readonly<Record<string, string>>,
): ConditionState | null {
  if (webhooks.length === 0) {
    const message = `there is no ValidatingWebhookConfiguration ${configuration}, so the lock has no effect: ${describeInstallStep('exclusive-locks')}`;
    return buildFalseCondition('WebhookNotRegistered', message);
  }
  const coveringWebhooks = webhooks.filter((webhook) =>
    lock.resources.some((name) => coversResource(webhook, lock, name)),
  );
  const namespaceWebhooks = coveringWebhooks.filter(({ namespaceSelector }) =>
    matchesLabels(namespaceSelector, namespaceLabels),
  );
  const [first] = coveringWebhooks;
  if (first !== undefined && namespaceWebhooks.length === 0) {
    const namespace = { name: lock.namespace, labels: namespaceLabels };
    const unmet = findUnmetRequirements(namespaceLabels, first.namespaceSelector);
    const message = describeExcludedNamespace(unmet, namespace, 'so the lock has no effect there');
    return buildFalseCondition('NamespaceNotLabelled', message);
  }
  const uncoveredResources = lock.resources.filter(
    (name) => !namespaceWebhooks.some((webhook) => coversResource(webhook, lock, name)),
  );
  if (uncoveredResources.length === 0) return null;
  const message = `the rules of ValidatingWebhookConfiguration ${configuration} do not name ${uncoveredResources.join(', ')}, so they are not locked: add them to exclusiveLocks.resources of the chart (with --reset-then-reuse-values), or to your kustomization`;
  return buildFalseCondition(PARTLY_ENFORCED_REASON, message);
}
