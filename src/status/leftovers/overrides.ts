import { formatNames } from '../../decision/messages/format.ts';
import {
  BREAK_GLASS_ANNOTATION,
  BREAK_GLASS_UNTIL_ANNOTATION,
  formatExcerpt,
  getBreakGlass,
  isBreakGlassActive,
} from '../../decision/rules/break-glass.ts';
import { buildFalseCondition, type ConditionState } from '../../kubernetes/api/metav1.ts';
import { compareNames } from '../../text/compare-names.ts';

/** A pod or a claim that has the break-glass annotation. */
interface Override {
  /** The object as kubectl names it, such as `pvc/data-etcd-0`. */
  readonly object: string;
  readonly until: string | null;
  readonly isActive: boolean;
}

interface AnnotatedObject {
  readonly name: string;
  readonly annotations?: Readonly<Record<string, string>>;
}

/** Lists the overrides, even those with a blank reason: the webhooks' match conditions look only for the key. */
export function listOverrides(
  kind: 'pod' | 'pvc',
  objects: readonly AnnotatedObject[],
  nowMs: number,
): readonly Override[] {
  return objects
    .toSorted((a, b) => compareNames(a.name, b.name))
    .flatMap(({ name, annotations = {} }) => {
      const breakGlass = getBreakGlass(annotations);
      if (breakGlass === null || breakGlass.reason === null) return [];
      return { object: `${kind}/${name}`, until: breakGlass.until, isActive: isBreakGlassActive(breakGlass, nowMs) };
    });
}

/**
 * Returns the OverridesEnded=False condition if an override is active, and null otherwise. The message has the expiry
 * and not the remaining time, which would cause a write of the status in each reconcile.
 */
export function buildOverridesEndedCondition(overrides: readonly Override[], namespace: string): ConditionState | null {
  const active = overrides.filter(({ isActive }) => isActive);
  if (active.length === 0) return null;
  const names = active.map(
    ({ object, until }) => `${object} (${until === null ? 'no expiry' : `until ${formatExcerpt(until)}`})`,
  );
  const message = `break-glass allows deleting ${formatNames(names)} without a check. To end that: \`${formatRemoveCommand(active, namespace)}\``;
  return buildFalseCondition('BreakGlassActive', message);
}

/** Returns a note on the overrides that etcd-guard no longer honours, or none if there are none. */
export function describeInactiveOverrides(overrides: readonly Override[], namespace: string): readonly string[] {
  const inactive = overrides.filter(({ isActive }) => !isActive);
  if (inactive.length === 0) return [];
  const names = formatNames(inactive.map(({ object }) => object));
  return [
    `Break-glass on ${names} has expired or is invalid, but can still allow a deletion while etcd-guard is down. To remove it: \`${formatRemoveCommand(inactive, namespace)}\`.`,
  ];
}

function formatRemoveCommand(overrides: readonly Override[], namespace: string): string {
  const objects = overrides.map(({ object }) => object).join(' ');
  return `kubectl annotate ${objects} -n ${namespace} ${BREAK_GLASS_ANNOTATION}- ${BREAK_GLASS_UNTIL_ANNOTATION}-`;
}
