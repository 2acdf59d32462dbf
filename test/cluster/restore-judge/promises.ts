import type { Write } from '../driver/writer.ts';

export const PROMISES = {
  looking: 'Looking harms nothing',
  originals: 'The originals survive',
  proved: '"Restored" is proved against the source',
  acknowledged: '--from a member that follows the leader loses no acknowledged write',
  exitCodes: 'The exit codes are true, and the same command goes on',
};

export class BrokenPromise extends Error {}

/** Throws if anything speaks against the promise. */
export function hold(promise: keyof typeof PROMISES, findings: readonly (string | false)[]): void {
  const found = findings.filter((finding) => finding !== false);
  if (found.length > 0) throw new BrokenPromise(`BROKEN ${PROMISES[promise]}: ${found.join('; ')}`);
}

export interface Contents {
  readonly member: string;
  readonly clusterId: string;
  readonly values: ReadonlyMap<string, string>;
}

/** When a snapshot was taken: at some moment between these two. */
export interface Span {
  readonly fromMs: number;
  readonly toMs: number;
}

/** Whether a member of that cluster has to have an acknowledged write. */
export type Expectation = (write: Required<Write>, clusterId: string) => 'present' | 'absent' | 'either';

export const expectEveryWrite: Expectation = () => 'present';

export function expectWritesTo(original: string): Expectation {
  return ({ acknowledged }) => (acknowledged.clusterId === original ? 'present' : 'absent');
}

export function expectSnapshot({ fromMs, toMs }: Span, original: string): Expectation {
  return ({ sentMs, acknowledged }, clusterId) => {
    if (acknowledged.atMs < fromMs) return 'present';
    if (sentMs <= toMs) return 'either';
    return acknowledged.clusterId === clusterId && clusterId !== original ? 'present' : 'absent';
  };
}

/** Says how the members differ from what is expected. A write that was not acknowledged may be there or not. */
export function findDifferences(members: readonly Contents[], writes: readonly Write[], expect: Expectation): string[] {
  const sent = new Map(writes.map(({ key, value }) => [key, value]));
  const acknowledged = writes.filter((write): write is Required<Write> => write.acknowledged !== undefined);
  const differences = members.flatMap(({ member, clusterId, values }) => {
    const { present = [], absent = [] } = Object.groupBy(acknowledged, (write) => expect(write, clusterId));
    const keys = {
      'lacks acknowledged writes': present.map(({ key }) => key).filter((key) => !values.has(key)),
      'has writes that its source lacks': absent.map(({ key }) => key).filter((key) => values.has(key)),
      'has values that no client wrote': [...values.keys()].filter((key) => sent.get(key) !== values.get(key)),
    };
    return Object.entries(keys)
      .filter(([, found]) => found.length > 0)
      .map(([what, found]) => `${member} ${what} (${found.length}, first ${found[0]})`);
  });
  const isSplit = new Set(members.map(({ clusterId }) => clusterId)).size > 1;
  return isSplit ? ['the members are in different clusters', ...differences] : differences;
}
