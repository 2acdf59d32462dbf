import { parser } from '@prometheus-io/lezer-promql';
import type { Alert } from './rules.ts';

const MINUTES_PER_UNIT: Readonly<Record<string, number>> = { m: 1, h: 60 };

/** How long the problem must last before the alert fires, such as `15m`. Empty if the alert fires at once. */
export function formatDelay({ expr, for: pending = '0m' }: Alert): string {
  const minutes = parseMinutes(pending) + Math.max(0, ...listDelayingOffsets(expr).map(parseMinutes));
  if (minutes === 0) return '';
  return minutes % 60 === 0 ? `${minutes / 60}h` : `${minutes}m`;
}

/**
 * Finds the offsets in `metric and metric offset 10m`, which is true only for a series of that age. An offset on
 * another metric, or after `unless`, delays nothing.
 */
function listDelayingOffsets(expression: string): readonly string[] {
  const offsets: string[] = [];
  parser.parse(expression).iterate({
    enter({ name, node }) {
      if (name !== 'BinaryExpr' || node.getChild('And') === null) return;
      const [left = '', right = ''] = [node.firstChild, node.lastChild].map((side) =>
        expression.slice(side?.from, side?.to),
      );
      for (const [, metric = '', offset = ''] of right.matchAll(/(\w+)(?:\{[^}]*\})?(?:\[\w+\])?\s+offset\s+(\w+)/g)) {
        if (left.split(/\W+/).includes(metric)) offsets.push(offset);
      }
    },
  });
  return offsets;
}

function parseMinutes(duration: string): number {
  const [, count, unit = ''] = /^(\d+)(\w)$/.exec(duration) ?? [];
  const factor = MINUTES_PER_UNIT[unit];
  if (factor === undefined) throw new Error(`expected whole minutes or hours, such as 5m or 1h: ${duration}`);
  return Number(count) * factor;
}
