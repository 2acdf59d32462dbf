import type { Advice } from '../../text/denial.ts';
import type { MessageContext } from '../rule-context.ts';
import type { Obstacle } from '../situation.ts';
import { formatSilentPodsSuffix } from './format.ts';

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

/** Returns a clause on what has kept the review from finishing, or null if nothing has. */
export function describeObstacle(context: MessageContext): string | null {
  const { obstacle, answers } = context.situation;
  if (obstacle?.kind === 'OutOfTime') {
    return answers === null
      ? 'time ran out before etcd could be asked'
      : `time ran out${formatSilentPodsSuffix(context)}`;
  }
  if (obstacle?.kind === 'LedgerUnavailable') return `no reservation can be made: ${obstacle.cause}`;
  return obstacle?.cause ?? null;
}
