import type { Advice } from '../../text/denial.ts';
import type { Obstacle } from '../situation.ts';

const OBSTACLE_ADVICE: Readonly<Record<Obstacle['kind'], string>> = {
  OutOfTime: 'retry',
  LedgerUnavailable: 'retry; if that lasts, fix its cause',
  ReadFailed: 'retry',
  Misconfigured: 'fix that, then retry',
};

/** Advises on a review that could not judge etcd. Without an obstacle the fault is etcd's, and a retry won't end it. */
export function buildObstacleAdvice(obstacle: Pick<Obstacle, 'kind'> | null): Advice {
  return [
    obstacle === null ? 'repair etcd, unless it is only electing a leader, then retry' : OBSTACLE_ADVICE[obstacle.kind],
  ];
}
