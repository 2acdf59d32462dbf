import { setTimeout as delay } from 'node:timers/promises';
import type { ConfigOf } from '../options.ts';
import { whyNoList } from '../../decision/words/wording.ts';
import { heardNobody } from '../../status/dry-run.ts';
import { answerWords, askMembers, type GuardSnapshot } from '../../status/observation.ts';
import { unlessAborted } from '../../sharing/abort.ts';
import { oneLine } from '../../text/plain.ts';
import { unfolded } from '../../text/refusal.ts';
import { askAboutNamed, outcomeOf, verdictWords } from '../check/dry-run.ts';
import { command, explained } from '../command.ts';
import { prevailing } from '../../cluster/guards/auto-made.ts';
import { guardsThatCount, openGuards } from '../guards/guards.ts';
import type { Guards } from '../guards/access.ts';

interface WaitState {
  readonly reached: boolean;
  readonly words: string;
}

const POLL_MS = 500;

/**
 * `etcd-guard wait`. Polls at least once, even with a zero timeout, and prints what it is waiting
 * for whenever that changes.
 */
export const wait = command(openGuards, async (config: ConfigOf<'wait'>, guards, streams) => {
  const { pod, condition, timeoutMs } = config;
  const endsAtMs = performance.now() + timeoutMs;
  // The loop retries anyway, so report API failures instead of waiting them out.
  if (timeoutMs > 0) guards.api?.failFast();
  const timeUp = AbortSignal.timeout(Math.max(1, Math.ceil(timeoutMs)));
  let said = '';
  for (;;) {
    const looking = look(guards, config);
    // Resolves with null on timeout.
    const inTime = unlessAborted(looking, timeUp).catch(() => null);
    const progress = await (timeoutMs === 0 ? looking : inTime);
    if (progress?.reached === true) {
      streams.out(`${progress.words}\n`);
      return 0;
    }
    if (progress !== null && progress.words !== said) {
      said = progress.words;
      streams.err(`etcd-guard: waiting: ${said}\n`);
    }
    const leftMs = endsAtMs - performance.now();
    if (leftMs <= 0) {
      streams.err(`etcd-guard: ${pod} was not ${condition} within ${timeoutMs / 1_000} s\n`);
      return 1;
    }
    await delay(Math.min(POLL_MS, leftMs));
  }
});

/** Checks the condition once. An error, such as an API server outage, counts as "not yet". */
async function look(guards: Guards, config: ConfigOf<'wait'>): Promise<WaitState> {
  try {
    const isHealth = config.condition === 'healthy';
    return await (isHealth ? healthIn(guards, config.pod) : deletable(guards, config));
  } catch (error) {
    return waiting(explained(error));
  }
}

/**
 * Reached if a delete would be allowed, unless only because the policy allows unverifiable
 * deletions.
 */
async function deletable(guards: Guards, { pod, via }: ConfigOf<'wait'>): Promise<WaitState> {
  // Discard notes about falling back to the API server.
  const question = { guards, via, operation: 'delete', note: () => undefined } as const;
  const finding = await askAboutNamed(pod, question);
  const where = `in namespace ${guards.namespace}`;
  if (finding === null) return waiting(`there is no pod ${pod} ${where} now`);
  const words = `${verdictWords(finding)}: ${finding.message}`;
  return { reached: outcomeOf(finding) === 'allow', words: unfolded(words) };
}

/** Finds the pod's guard and asks etcd directly whether its member is a healthy voter. */
export async function healthIn(
  guards: Pick<Guards, 'namespace' | 'find'>,
  pod: string,
): Promise<WaitState> {
  const all = guardsThatCount(await guards.find(guards.namespace));
  const found = prevailing(
    all.filter(({ cluster }) => cluster.pods.some(({ name }) => name === pod)),
  );
  const [only] = found;
  const where = `in namespace ${guards.namespace}`;
  if (only === undefined) return waiting(`no guard ${where} has a pod ${pod} now${unread(all)}`);
  if (found.length > 1) return waiting(`${found.length} guards ${where} select ${pod}`);
  return healthOf(pod, only);
}

/** Describes the guards that could not be read, since the pod may belong to one of them. */
function unread(all: readonly GuardSnapshot[]): string {
  const faults = all.flatMap(({ cluster: { guard, pods, fault } }) =>
    pods.length === 0 && fault !== undefined ? [`${guard.name}: ${fault}`] : [],
  );
  return faults.length === 0 ? '' : `, as far as can be told (${faults.join('; ')})`;
}

async function healthOf(pod: string, { cluster }: GuardSnapshot): Promise<WaitState> {
  if (cluster.fault !== undefined) return waiting(`its cluster can't be asked: ${cluster.fault}`);
  const { view, answers } = await askMembers(cluster);
  if (heardNobody(view)) {
    return waiting(`no member answers from here (${pod}: ${answerWords(answers.get(pod))})`);
  }
  const noList = whyNoList(view.list);
  if (noList !== null) return waiting(noList);
  const member = view.members.find(({ pods }) => pods.includes(pod));
  if (member === undefined) return waiting(`${pod} runs no member`);
  if (member.learner) return waiting(`${pod} is a learner`);
  if (member.health !== 'Healthy') {
    return waiting(`${pod} is ${member.health.toLowerCase()} (${member.why})`);
  }
  const counts = `${view.healthyVoters}/${view.voters} voters are`;
  return { reached: true, words: `${pod} is healthy; ${counts}` };
}

function waiting(words: string): WaitState {
  return { reached: false, words: oneLine(words) };
}
