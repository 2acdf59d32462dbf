import { toInstall } from '../../../webhook/admission/components.ts';
import { isFalse, isTrue, type ConditionState } from '../../../cluster/api/metav1.ts';
import { oneLine, shortLine } from '../../../text/plain.ts';
import { isAskedAbout, notSelected, type Scope } from '../../../cluster/guards/protection.ts';
import { matchesLabels, unmetBy } from '../../../cluster/guards/label-selector.ts';
import { namedResource } from '../change.ts';
import { actorText, type Actor, type Lock } from '../judge.ts';
import type { Counted } from './counting.ts';
import { withEffect, type LockObject, type LockStatus } from './resource.ts';

/** Everything that a lock's status is built from. */
export interface LockFindings extends Counted {
  readonly lock: LockObject;
  /** Why the lock is not fully enforced, or null if it is. */
  readonly notHeld: ConditionState | null;
}

/** The condition reason for a lock that is enforced for only some of its resources. */
const PARTLY = 'ResourceNotAsked';

/** The longest message that the CRD allows. */
const LONGEST_MESSAGE = 1_024;

/**
 * Builds a lock's status. The denial fields are copied, because the replica that denies writes
 * them.
 */
export function lockStatusOf(findings: LockFindings): LockStatus {
  const { lock, matched } = findings;
  const [Accepted, InForce] = [acceptance(findings), force(findings)];
  const found = { Accepted, InForce, Counted: counting(findings, InForce) };
  const wrong = [Accepted, InForce].find(({ status }) => status !== 'True');
  const { denials, lastDenied, conditions: before = [] } = lock.status;
  return {
    observedGeneration: lock.generation,
    ...(wrong !== undefined && { reason: wrong.reason }),
    matched,
    exclusive: oneLine(exclusiveText(lock.lock?.exclusive ?? [])),
    ...(denials !== undefined && { denials }),
    ...(lastDenied !== undefined && { lastDenied }),
    conditions: Object.entries(found).map(([type, finding]) => {
      const last = before.find((one) => one.type === type);
      const same = last?.status === finding.status;
      return {
        type,
        ...finding,
        message: shortLine(finding.message, LONGEST_MESSAGE),
        observedGeneration: lock.generation,
        lastTransitionTime: same ? last.lastTransitionTime : new Date().toISOString(),
      };
    }),
  };
}

/** Formats the actors for a table column. */
export function exclusiveText(exclusive: readonly Actor[]): string {
  return exclusive.length === 0 ? 'nobody' : exclusive.map(actorText).join(', ');
}

function acceptance({ lock, unknown }: LockFindings): ConditionState {
  const [first] = lock.problems;
  if (first !== undefined) {
    const isImpossible = first.message.startsWith('no object can meet');
    return isFalse(isImpossible ? 'ImpossibleSelector' : 'InvalidSpec', withEffect(first, lock));
  }
  if (unknown.length === 0) return isTrue('Accepted', 'the spec is valid');
  const message = `the API server serves no such resource in namespaces: ${unknown.join(', ')}`;
  return isFalse('UnknownResource', message);
}

function force({ lock: { lock, terminating }, notHeld }: LockFindings): ConditionState {
  if (lock === null) return isFalse('InvalidSpec', 'it is not known what it covers');
  if (terminating) return isFalse('Terminating', 'the lock is being deleted');
  const { untilMs, enforcement } = lock;
  if (untilMs !== null && Date.now() >= untilMs) {
    const end = new Date(untilMs).toISOString();
    return isFalse('Expired', `it ended at ${end}: delete it, or move spec.until`);
  }
  if (notHeld !== null) return notHeld;
  return enforcement === 'Warn'
    ? isTrue('Warns', 'changes by others are allowed with a warning')
    : isTrue('Enforced', 'changes by others are refused');
}

function counting({ uncounted }: Counted, { status, reason }: ConditionState): ConditionState {
  if (uncounted.length === 0)
    return isTrue('Counted', 'matched counts everything that the lock covers');
  const locked = status === 'True' || reason === PARTLY ? '; these are locked, too' : '';
  return isFalse('NotCounted', `matched leaves out ${uncounted.join(', ')}${locked}`);
}

/**
 * True if some webhook's rules cover the lock's operations on this resource, ignoring namespace
 * selectors.
 */
export function isCovered({ webhooks }: Scope, lock: Lock, resource: string): boolean {
  return webhooks.some((one) => asksAbout(one, lock, resource));
}

function asksAbout(
  webhook: Scope['webhooks'][number],
  { operations }: Lock,
  resource: string,
): boolean {
  return operations.every((operation) => isAskedAbout(webhook, operation, namedResource(resource)));
}

/** Returns a False condition that says why the lock is not fully enforced, or null if it is. */
export function whyNotHeld(
  { configuration, webhooks }: Scope,
  lock: Lock,
  namespaceLabels: Readonly<Record<string, string>>,
): ConditionState | null {
  if (webhooks.length === 0) {
    const message = `there is no ValidatingWebhookConfiguration ${configuration}, so the lock has no effect: ${toInstall('exclusive-locks')}`;
    return isFalse('WebhookNotRegistered', message);
  }
  const asking = webhooks.filter((one) =>
    lock.resources.some((name) => asksAbout(one, lock, name)),
  );
  const here = asking.filter(({ namespaceSelector }) =>
    matchesLabels(namespaceSelector, namespaceLabels),
  );
  const [first] = asking;
  if (first !== undefined && here.length === 0) {
    const namespace = { name: lock.namespace, labels: namespaceLabels };
    const unmet = unmetBy(namespaceLabels, first.namespaceSelector);
    const message = notSelected(unmet, namespace, 'so the lock has no effect there');
    return isFalse('NamespaceNotLabelled', message);
  }
  const unasked = lock.resources.filter((name) => !here.some((one) => asksAbout(one, lock, name)));
  if (unasked.length === 0) return null;
  const message = `the rules of ValidatingWebhookConfiguration ${configuration} do not name ${unasked.join(', ')}, so they are not locked: add them to exclusiveLocks.resources of the chart, or to your kustomization`;
  return isFalse(PARTLY, message);
}
