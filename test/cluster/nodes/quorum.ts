import { MEMBERS } from '../driver/etcd.ts';
import { isTerminating } from '../driver/pods.ts';
import type { Stage } from './scenario.ts';

export class QuorumLost extends Error {}

/** Runs the work, and rejects as soon as two members are away at once. The signal then ends the work. */
export async function keepingQuorum({ etcd }: Stage, work: (signal: AbortSignal) => Promise<unknown>): Promise<void> {
  const ended = new AbortController();
  const { promise: lost, reject } = Promise.withResolvers<never>();
  // Not by readiness, which lags: a member may rightly count as healthy before its pod is Ready.
  const isAway = (member: string): boolean => {
    const pod = etcd.pods.get(member);
    return isTerminating(pod) || pod?.status?.podIP === undefined;
  };
  const timer = setInterval(() => {
    const away = MEMBERS.filter(isAway);
    if (away.length > 1) reject(new QuorumLost(`${away.join(' and ')} were away at the same time`));
  }, 50);
  try {
    await Promise.race([work(ended.signal), lost]);
  } finally {
    clearInterval(timer);
    ended.abort();
  }
}
