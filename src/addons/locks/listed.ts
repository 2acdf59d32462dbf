import { readable, type KubernetesApi, type KubernetesObject } from '../../cluster/api/api.ts';
import { selectorText } from '../../cluster/guards/label-selector.ts';
import { decodeLock, getRawStatus, locksIn } from './cluster/resource.ts';
import { exclusiveText } from './cluster/status.ts';
import { isInForce } from './judge.ts';
import { oneLine } from '../../text/plain.ts';
import { documentOf, type ShownObject } from '../../cli/status/shown.ts';

const LIST_MS = 10_000;

const KIND: ShownObject['kind'] = {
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
 * Lists the ExclusiveLocks of a namespace, or of all if null. Returns none if the component is not
 * installed.
 */
export async function listObjects(
  api: Pick<KubernetesApi, 'list'>,
  namespace: string | null,
  nowMs: number,
): Promise<readonly ShownObject[]> {
  // Permission to list locks is optional.
  const objects = await readable(api.list(locksIn(namespace), {}, LIST_MS));
  return (objects ?? []).map((object) => shownLock(object, nowMs));
}

function shownLock(object: KubernetesObject, nowMs: number): ShownObject {
  const decoded = decodeLock(object);
  const { namespace, name, lock, status } = decoded;
  const untilMs = lock?.untilMs ?? null;
  return {
    kind: KIND,
    title: `${namespace}/${name}`,
    facts: {
      selector: oneLine(lock === null ? '?' : selectorText(lock.selector)),
      exclusive: oneLine(exclusiveText(lock?.exclusive ?? [])),
      // '?' until the status has a count.
      matched: `${status.matched ?? '?'}`,
      until: untilMs === null ? '' : new Date(untilMs).toISOString().replace('.000', ''),
      'in force': inForce(decoded, nowMs),
    },
    item: { ...documentOf('ExclusiveLock', object), status: getRawStatus(object) },
  };
}

/** Formats the IN FORCE column from the spec if that decides it, and otherwise from the status. */
function inForce(
  { lock, terminating, status: { conditions = [] } }: ReturnType<typeof decodeLock>,
  nowMs: number,
): string {
  if (lock === null) return 'no (InvalidSpec)';
  if (terminating) return 'no (Terminating)';
  if (!isInForce(lock, nowMs)) return 'no (Expired)';
  const written = conditions.find(({ type }) => type === 'InForce');
  // The spec has not expired, so an Expired condition is stale: spec.until was changed since.
  if (written === undefined || written.reason === 'Expired') return '?';
  return `${written.status === 'True' ? 'yes' : 'no'} (${written.reason})`;
}
