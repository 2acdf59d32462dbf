import { nullIfUnreadable, type KubernetesApi, type KubernetesObject } from '../../kubernetes/api/api.ts';
import { formatSelector } from '../../kubernetes/guards/label-selector.ts';
import { parseLock, getRawStatus, getLockResource } from './cluster/resource.ts';
import { formatActors } from './cluster/status.ts';
import { isUnexpired } from './evaluate.ts';
import { AUDIT_MODE_REASON } from '../../status/mode.ts';
import { toSingleLine } from '../../text/sanitize.ts';
import { buildDocument, type ObjectReport } from '../../cli/status/report.ts';

const LIST_TIMEOUT_MS = 10_000;

const KIND: ObjectReport['kind'] = {
  noun: 'lock',
  plural: 'locks',
  columns: [
    { title: 'LOCK', wraps: true },
    { title: 'SELECTOR', wraps: true },
    { title: 'EXCLUSIVE', wraps: true },
    { title: 'MATCHED' },
    { title: 'UNTIL' },
    { title: 'IN FORCE' },
  ],
};

/**
 * Lists the ExclusiveLocks for `etcd-guard status`, in all namespaces if `namespace` is null. Returns an empty list if
 * the CRD is not installed or listing is forbidden.
 */
export async function listObjects(
  api: Pick<KubernetesApi, 'list'>,
  namespace: string | null,
  nowMs: number,
): Promise<readonly ObjectReport[]> {
  // Permission to list locks is optional.
  const objects = await nullIfUnreadable(api.list(getLockResource(namespace), {}, LIST_TIMEOUT_MS));
  return (objects ?? []).map((object) => buildLockReport(object, nowMs));
}

function buildLockReport(object: KubernetesObject, nowMs: number): ObjectReport {
  const parsed = parseLock(object);
  const { namespace, name, enforceable, status } = parsed;
  const untilMs = enforceable?.untilMs ?? null;
  return {
    kind: KIND,
    title: `${namespace}/${name}`,
    cells: {
      selector: toSingleLine(enforceable === null ? '?' : formatSelector(enforceable.selector)),
      exclusive: toSingleLine(formatActors(enforceable?.exclusive ?? [])),
      // The number of locked objects, or '?' until the status has that number.
      matched: `${status.matched ?? '?'}`,
      until: untilMs === null ? '' : new Date(untilMs).toISOString().replace('.000', ''),
      'in force': formatInForce(parsed, nowMs),
    },
    item: { ...buildDocument('ExclusiveLock', object), status: getRawStatus(object) },
  };
}

/** Formats the IN FORCE column. Uses the InForce condition unless the lock is invalid, terminating or expired. */
function formatInForce(
  { enforceable, terminating, status: { conditions = [] } }: ReturnType<typeof parseLock>,
  nowMs: number,
): string {
  if (enforceable === null) return 'no (InvalidSpec)';
  if (terminating) return 'no (Terminating)';
  if (!isUnexpired(enforceable, nowMs)) return 'no (Expired)';
  const condition = conditions.find(({ type }) => type === 'InForce');
  // The lock has not expired, so an Expired condition is stale: spec.until was changed since.
  if (condition === undefined || condition.reason === 'Expired') return '?';
  const isEnforced = condition.status === 'True' && condition.reason !== AUDIT_MODE_REASON;
  return `${isEnforced ? 'yes' : 'no'} (${condition.reason})`;
}
