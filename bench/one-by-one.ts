import { readProcessorMs } from './process-figures.ts';
import { formatMicroseconds, formatMs } from './result.ts';
import { ETCD_TIMES, type EtcdTime, type ShotName, type Stage } from './stage.ts';
import { median, quantile } from './statistics.ts';

/** Requests one at a time. */
export interface OneByOne {
  readonly medianMs: number;
  readonly p99Ms: number;
  /** Milliseconds of processor time that the answering process spent on each; NaN: not known. */
  readonly processorMs: number;
  readonly samples: number;
}

export type Timed = ShotName | EtcdTime;

/** Alternates between the kinds of request, a few of each at a time, so that other load affects all of them alike. */
export async function measureOneByOne(
  stage: Stage,
  shots: readonly ShotName[],
  { turns, perTurn }: { readonly turns: number; readonly perTurn: number },
): Promise<ReadonlyMap<Timed, OneByOne>> {
  const taken = new Map<Timed, number[]>();
  const spent = new Map<Timed, number>();
  const addSamples = (name: Timed, more: readonly number[]): void => {
    taken.set(name, [...(taken.get(name) ?? []), ...more]);
  };
  for (let turn = 0; turn < turns; turn += 1) {
    for (const name of shots) {
      const pid = stage.getPid(name);
      const before = await readProcessorMs(pid);
      addSamples(name, await stage.load.measureLatencies(name, perTurn));
      spent.set(name, (spent.get(name) ?? 0) + (await readProcessorMs(pid)) - before);
    }
    for (const kind of ETCD_TIMES) addSamples(kind, await stage.measureEtcd(kind, { count: perTurn }));
  }
  return new Map(
    [...taken].map(([name, values]) => [
      name,
      {
        medianMs: median(values),
        p99Ms: quantile(values, 0.99),
        processorMs: (spent.get(name) ?? Number.NaN) / values.length,
        samples: values.length,
      },
    ]),
  );
}

export const ONE_BY_ONE_COLUMNS: readonly string[] = ['median', 'p99', 'CPU time'];

export function formatOneByOneCells({ medianMs, p99Ms, processorMs: ms }: OneByOne): readonly string[] {
  return [formatMs(medianMs), formatMs(p99Ms), formatMicroseconds(ms)];
}
