import { TRIAL_LIMITS, type OperationTally, type TrialTally } from '../../kubernetes/guards/trial-record.ts';

// `operations` divides a tally's count, and names its callers. A stored tally may lack that field, or have a total and a
// last request that the field does not account for. Whatever the field lacks is of an unknown operation.

export const UNKNOWN_OPERATION = 'Unknown';

/** Returns the parts of a tally, whose counts add up to its total. */
export function listOperations(tally: TrialTally): readonly OperationTally[] {
  const { count, lastTime, lastObject, lastCaller, operations: stored = [] } = tally;
  // Only an edit by hand makes the parts exceed the total.
  const operations = sumCounts(stored) > count ? [] : stored;
  const missing = { operation: UNKNOWN_OPERATION, count: count - sumCounts(operations) };
  const hasLastRequest = operations.some((part) => !isAfter(lastTime, part.lastTime));
  const hasLastCaller = operations.some(({ callers }) => callers.includes(lastCaller));
  if (missing.count === 0 && (hasLastRequest || hasLastCaller)) return operations;
  const last = hasLastRequest ? { callers: [] } : { lastTime, lastObject, callers: [lastCaller] };
  return mergeOperation(operations, { ...missing, ...last });
}

/** Adds requests to the part that has their operation. A full list of callers keeps the first ones. */
export function mergeOperation(operations: readonly OperationTally[], added: OperationTally): OperationTally[] {
  const stored = operations.find(({ operation }) => operation === added.operation);
  if (stored === undefined) return [...operations, added];
  const { lastTime, lastObject } = added;
  const callers = [...new Set([...stored.callers, ...added.callers])];
  return operations.with(operations.indexOf(stored), {
    ...stored,
    count: stored.count + added.count,
    ...(lastTime !== undefined && isAfter(lastTime, stored.lastTime) && { lastTime, lastObject }),
    callers: callers.slice(0, TRIAL_LIMITS.callers),
    ...(callers.length > TRIAL_LIMITS.callers && { hasMoreCallers: true }),
  });
}

function sumCounts(operations: readonly OperationTally[]): number {
  return operations.reduce((sum, { count }) => sum + count, 0);
}

function isAfter(time: string, other: string | undefined): boolean {
  return other === undefined || Date.parse(time) > Date.parse(other);
}
