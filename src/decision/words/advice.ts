import { refusalText, type Advice, type RefusalParts } from '../../text/refusal.ts';
import {
  findLastCopyRisk,
  hasTooFewVoters,
  isBelowExpectedQuorum,
  losesVolume,
  neededWithout,
  type Case,
} from '../case.ts';
import { breakGlassCommand, whyBreakGlassIsInactive } from '../rules/break-glass.ts';
import { missingVoters } from './missing-voters.ts';
import { forExpected, guardName, healthyVoters, numbers } from './wording.ts';

export interface PodRefusal extends RefusalParts {
  /**
   * Whether to show the break-glass command. Set it only if there may be no alternative, because
   * users copy the commands they are shown.
   */
  readonly offersOverride?: boolean;
}

/**
 * Formats a denial message. If the pod has an invalid or expired break-glass annotation, the
 * message always explains the problem and shows the command that fixes it.
 */
export function refusal(c: Case, { offersOverride = false, ...said }: PodRefusal): string {
  const inactive = whyBreakGlassIsInactive(c.situation);
  const next = offersOverride || inactive !== '' ? [...said.next, override(c)] : said.next;
  return refusalText({ why: [...said.why, inactive], next, numbers: said.numbers ?? numbers(c) });
}

function override(c: Case): Advice {
  const { request, target } = c.situation;
  // If only the pod's name is known, an eviction can't see its annotations. A DELETE request
  // includes them.
  const evicted = target.uid === null ? 'delete it instead of evicting it' : 'retry';
  const again = request.operation === 'delete' ? 'delete it again' : evicted;
  const words = `override (${priceOf(c)}): annotate the pod, then ${again}`;
  return [words, breakGlassCommand(c.situation)];
}

function priceOf(c: Case): string {
  const { view, situation } = c;
  if (view?.leader.kind === 'leaderless' || findLastCopyRisk(c) !== null) return 'data may be lost';
  if (view?.leader.kind !== 'confirmed' || !hasTooFewVoters(c)) return 'unchecked, etcd may stop';
  if (isBelowExpectedQuorum(c)) return 'etcd runs on with too few voters';
  // Re-adding the member needs a quorum, which a two-voter cluster lacks once that member's data is
  // lost.
  const forGood = view.voters <= 2 && situation.target.data.kind === 'goes';
  return forGood ? 'etcd stops for good, as its data goes with it' : 'etcd stops until it is back';
}

/**
 * Returns a clause that explains why too few voters would remain, and the suggested steps. `passes`
 * is true if nothing is broken and waiting is enough.
 */
export function shortage(c: Case): Omit<PodRefusal, 'why'> & { cause: string; passes?: boolean } {
  const { voters = 0, expectedVoters = 0 } = c.view ?? {};
  if (voters <= 2) {
    const cause = `a cluster of ${voters === 1 ? 'one voter' : 'two voters'} can spare none`;
    return { cause, next: [['add members until there are three']], offersOverride: true };
  }
  const missing = missingVoters(c);
  if (!isBelowExpectedQuorum(c)) return missing;
  const few = `only ${voters} of ${expectedVoters} expected voters are members`;
  const lower = `if there are to be fewer, lower the replicas of the StatefulSet or spec.members.voters of EtcdGuard ${guardName(c)}`;
  return {
    cause: missing.cause === '' ? few : `${missing.cause}; ${few}`,
    next: [...missing.next, ['add the missing voters to etcd'], [lower]],
    offersOverride: true,
  };
}

export function wouldKeep(c: Case): string {
  return `would keep ${healthyVoters(c.remainingHealthyVoters.length)} and needs ${neededWithout(c)}${forExpected(c)}`;
}

/**
 * Returns a sentence about possible data loss if the pod is down or its claim would be deleted too;
 * otherwise an empty string.
 */
export function dataAtStake(c: Case): string {
  const { down, data } = c.situation.target;
  const isDown = down !== null && c.answer?.kind === 'silent';
  if (data.kind === 'stays' || !(isDown || losesVolume(c))) return '';
  const its = isDown ? 'It is down, but its' : 'Its';
  return data.kind === 'goes'
    ? `${its} data would go with it (${data.where}).`
    : `${its} data may go with it: ${data.why}.`;
}
