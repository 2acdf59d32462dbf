import { setTimeout as delay } from 'node:timers/promises';
import type { ConfigOf } from '../options.ts';
import { describeMissingMemberList } from '../../decision/messages/format.ts';
import { hasNoAnswers } from '../../status/dry-run.ts';
import { describeAnswer, askMembers, type GuardSnapshot } from '../../status/observation.ts';
import { raceWithSignal } from '../../concurrency/abort.ts';
import { toSingleLine } from '../../text/sanitize.ts';
import { flattenDenial } from '../../text/denial.ts';
import { dryRunByName, toCheckResult, formatDecision } from '../check/dry-run.ts';
import { defineCommand, describeRetriedError } from '../command.ts';
import { keepGuardsWithPrecedence } from '../../kubernetes/guards/precedence.ts';
import { filterEffectiveGuards } from '../guards/guards.ts';
import { openGuards } from '../guards/open-guards.ts';
import type { GuardAccess } from '../guards/access.ts';
import { describeHealthProblem } from '../../decision/messages/causes.ts';

/** The result of checking the awaited condition once. */
interface PollResult {
  /** True if the condition is met. */
  readonly reached: boolean;
  readonly message: string;
}

const POLL_INTERVAL_MS = 500;

/**
 * `etcd-guard wait`. Polls at least once, even with a zero timeout, and prints what it is waiting
 * for whenever that changes.
 */
export const wait = defineCommand(openGuards, async (config: ConfigOf<'wait'>, guards, streams) => {
  const { pod, condition, timeoutMs } = config;
  const deadline = performance.now() + timeoutMs;
  // The loop retries anyway, so a request should fail instead of waiting out a long Retry-After.
  if (timeoutMs > 0) guards.api?.failFast();
  const timeoutSignal = AbortSignal.timeout(Math.max(1, Math.ceil(timeoutMs)));
  let lastMessage = '';
  for (;;) {
    const pending = poll(guards, config);
    // Resolves with null on timeout.
    const pendingOrTimeout = raceWithSignal(pending, timeoutSignal).catch(() => null);
    const state = await (timeoutMs === 0 ? pending : pendingOrTimeout);
    if (state?.reached === true) {
      streams.out(`${state.message}\n`);
      return 0;
    }
    if (state !== null && state.message !== lastMessage) {
      lastMessage = state.message;
      streams.err(`etcd-guard: waiting: ${lastMessage}\n`);
    }
    const remainingMs = deadline - performance.now();
    if (remainingMs <= 0) {
      streams.err(`etcd-guard: ${pod} was not ${condition} within ${timeoutMs / 1_000} s\n`);
      return 1;
    }
    await delay(Math.min(POLL_INTERVAL_MS, remainingMs));
  }
});

/** Checks the condition once. An error, such as an API server outage, counts as "not yet". */
async function poll(guards: GuardAccess, config: ConfigOf<'wait'>): Promise<PollResult> {
  try {
    const waitsForHealth = config.condition === 'healthy';
    return await (waitsForHealth ? checkPodHealth(guards, config.pod) : checkDeletable(guards, config));
  } catch (error) {
    return { reached: false, message: describeRetriedError(error) };
  }
}

/** The condition is met if a delete would be allowed. An allow with the reason Unverifiable does not count. */
async function checkDeletable(guards: GuardAccess, { pod, via }: ConfigOf<'wait'>): Promise<PollResult> {
  // Discard the notes about falling back to the API server.
  const request = { guards, via, operation: 'delete', printNote: () => undefined } as const;
  const result = await dryRunByName(pod, request);
  const where = `in namespace ${guards.namespace}`;
  if (result === null) return notReached(`there is no pod ${pod} ${where} now`);
  const message = `${formatDecision(result)}: ${result.message}`;
  return { reached: toCheckResult(result) === 'allow', message: flattenDenial(message) };
}

/** Finds the pod's guard and asks etcd directly whether its member is a healthy voter. */
export async function checkPodHealth(
  guards: Pick<GuardAccess, 'namespace' | 'find'>,
  pod: string,
): Promise<PollResult> {
  const snapshots = filterEffectiveGuards(await guards.find(guards.namespace));
  const matches = keepGuardsWithPrecedence(
    snapshots.filter(({ cluster }) => cluster.pods.some(({ name }) => name === pod)),
  );
  const [snapshot] = matches;
  const where = `in namespace ${guards.namespace}`;
  if (snapshot === undefined)
    return notReached(`no EtcdGuard ${where} has a pod ${pod} now${describeUnreadableGuards(snapshots)}`);
  if (matches.length > 1) return notReached(`${matches.length} EtcdGuards ${where} select ${pod}`);
  return checkMemberHealth(pod, snapshot);
}

/** Describes the guards that could not be read, since the pod may belong to one of them. */
function describeUnreadableGuards(snapshots: readonly GuardSnapshot[]): string {
  const failures = snapshots.flatMap(({ cluster: { guard, pods, failure } }) =>
    pods.length === 0 && failure !== undefined ? [`${guard.name}: ${failure}`] : [],
  );
  return failures.length === 0 ? '' : `, as far as is known (${failures.join('; ')})`;
}

async function checkMemberHealth(pod: string, { cluster }: GuardSnapshot): Promise<PollResult> {
  if (cluster.failure !== undefined) return notReached(`its cluster can't be queried: ${cluster.failure}`);
  const { view, answers } = await askMembers(cluster);
  if (hasNoAnswers(view)) {
    return notReached(`no member answers from here (${pod}: ${describeAnswer(answers.get(pod))})`);
  }
  const missingListReason = describeMissingMemberList(view.memberListState);
  if (missingListReason !== null) return notReached(missingListReason);
  const member = view.members.find(({ pods }) => pods.includes(pod));
  if (member === undefined) return notReached(`${pod} runs no member`);
  if (member.learner) return notReached(`${pod} is a learner`);
  if (member.health !== 'Healthy') {
    return notReached(`${pod} is ${member.health.toLowerCase()} (${describeHealthProblem(member)})`);
  }
  const counts = `${view.healthyVoters}/${view.voters} voters are healthy`;
  return { reached: true, message: `${pod} is healthy; ${counts}` };
}

function notReached(message: string): PollResult {
  return { reached: false, message: toSingleLine(message) };
}
