import type { Advice } from '../../text/refusal.ts';
import { neededWithout, type Case } from '../case.ts';
import { leads, memberName, type MemberView } from '../cluster-view.ts';
import { CONNECTION_REFUSED, NODE_CORDONED } from '../situation.ts';
import { guardCommand } from './guard-command.ts';
import {
  addressOf,
  ago,
  fitsShell,
  guardName,
  names,
  NAMES_SHOWN,
  onceEnded,
  sharedAddress,
  suspendCommand,
  thenRetry,
} from './wording.ts';

/** A clause that explains why a voter does not count towards the quorum, and the suggested steps. */
interface Absence {
  readonly cause: string;
  readonly next: readonly [Advice, ...Advice[]];
  /** Set if the voter was taken down on purpose and will come back by itself. */
  readonly passes?: true;
  /** Set if the first step says only that the voter has to come back. */
  readonly isPlain?: true;
}

/** Describes the voters, other than the target, that don't count towards the quorum. */
export function missingVoters(c: Case): {
  cause: string;
  next: readonly Advice[];
  passes: boolean;
} {
  const members = (c.view?.members ?? []).filter(
    (one) => !one.learner && one.id !== c.memberId && !c.remainingHealthyVoters.includes(one),
  );
  const all = members
    .slice(0, NAMES_SHOWN)
    .map((one) => drained(one, c) ?? leaving(one, c) ?? withoutPod(one, c) ?? unwell(one, c));
  const cause = all.map((one) => one.cause).join('; ');
  const passes = all.every((one) => one.passes === true);
  if (all.length <= 1) return { cause, passes, next: all.flatMap((one) => one.next) };
  // For several voters, say how many are needed, then add each voter's first step unless it is
  // generic.
  const needed = neededWithout(c) - c.remainingHealthyVoters.length;
  const who = `${needed < members.length ? `${needed} of ` : ''}${names(members.map(memberName))}`;
  const firsts = all.filter((one) => !(one.passes ?? one.isPlain)).map(({ next }) => next[0]);
  const distinct = new Map(firsts.map((one) => [one.join(), one])).values();
  return {
    cause,
    passes,
    next: [[`${passes ? 'wait for' : 'bring back'} ${who}${thenRetry(c)}`], ...distinct],
  };
}

/** Describes a member whose stand-in was evicted by a drain. Returns null for any other member. */
function drained(member: MemberView, c: Case): Absence | null {
  if (c.guard?.membersRunOnNodes !== true) return null;
  const own = c.situation.pods.filter(({ name }) => podsPerhaps(member, c).includes(name));
  if (own.some(({ pending, terminating }) => pending !== true && !terminating)) return null;
  const node = `the node of ${member.name || member.id}`;
  return {
    cause: `${node} is still drained, or down`,
    next: [[`uncordon ${node} once it is back${thenRetry(c)}`]],
  };
}

function leaving(member: MemberView, { situation }: Case): Absence | null {
  if (member.leavingBecause === null) return null;
  const name = memberName(member);
  const retry = `retry once ${name} is healthy again`;
  const isDeleted = situation.pods.some((one) => one.terminating && member.pods.includes(one.name));
  const entry = situation.reservations.find(({ pod }) => member.pods.includes(pod));
  if (isDeleted || entry === undefined) {
    return { cause: `${name} is being deleted`, next: [[retry]], passes: true };
  }
  if (entry.supposed) return { cause: `${name} would go first`, next: [[retry]], passes: true };
  return {
    cause: `the deletion of ${name} was allowed ${ago(entry)}`,
    next: [[`${retry}, or ${onceEnded(entry)} if it was never deleted`]],
    passes: true,
  };
}

function withoutPod(member: MemberView, c: Case): Absence | null {
  if (member.pods.length > 0) return null;
  const name = memberName(member);
  const perhaps = podsPerhaps(member, c);
  const clash = sharedAddress(c.situation.pods.filter((one) => perhaps.includes(one.name)));
  if (clash !== null) {
    const next = [[`give each pod an address of its own${thenRetry(c)}`]] as const;
    return { cause: `${name} can't be asked (${clash})`, next };
  }
  if (perhaps.length === 0) return unselected(member, c);
  const cause = `${name} doesn't answer (its pod may be ${names(perhaps)})`;
  return { cause, next: [bringBack(member, c)], isPlain: true };
}

/** Describes a voter that has no pod. Only the user can know whether the pod will be recreated. */
function unselected(member: MemberView, c: Case): Absence {
  const name = memberName(member);
  const [selects, settings, unless] =
    c.guard?.podsFrom === 'addresses'
      ? ['names', 'addresses', '']
      : ['selects', "selector and the pods' labels", ' (after a scale-down, scale up again)'];
  const cause = `${name} has no pod that EtcdGuard ${guardName(c)} ${selects}`;
  const check = `check the EtcdGuard's ${settings}`;
  if (leads(c.view, member.id)) return { cause: `the leader ${cause}`, next: [[check]] };
  // Don't print `member remove ID`: running it while the pod is only being recreated would lose the
  // member.
  const gone = ['only if it is gone for good, remove it from etcd. The steps', steps(c)] as const;
  return { cause, next: [[`wait for the pod of ${name}${unless}, or ${check}`], gone] };
}

/**
 * Returns a warning if the leader has no pod, or an empty string. Most likely the pod exists but
 * the guard does not select it.
 */
export function leaderWithoutPod(c: Case): string {
  const leader = c.view?.members.find(({ id }) => leads(c.view, id));
  if (leader === undefined || podsPerhaps(leader, c).length > 0) return '';
  const { cause, next } = unselected(leader, c);
  return `${cause}: ${next[0][0]}.`;
}

/** Returns the member's pods or, if it has none, the silent pods that could be running it. */
function podsPerhaps({ id, pods }: MemberView, { situation, view }: Case): readonly string[] {
  if (pods.length > 0) return pods;
  const all = situation.pods.map(({ name }) => name);
  return all.filter((name) => view?.readingsOf(name).includes(id));
}

function unwell(member: MemberView, c: Case): Absence {
  const name = memberName(member);
  if (member.health === 'Unknown') return down(member, c) ?? silent(member, c);
  if (member.health === 'Unhealthy') {
    const next = [[`retry once ${name} is healthy again`]] as const;
    return { cause: `${name} is not healthy (${member.why})`, next, isPlain: true };
  }
  return {
    cause: `${name} would lose its data with its pod (${member.losing})`,
    next: [[`replace ${name} first. The steps`, guardCommand('explain ClaimTerminating', c.guard)]],
  };
}

/** Describes a silent member whose pod status shows the cause. Returns null if it does not. */
function down(member: MemberView, c: Case): Absence | null {
  const name = memberName(member);
  const cause = `${name} is down (${member.why})`;
  if (member.why === NODE_CORDONED && c.guard !== null) {
    const uncordon = [
      'uncordon that node; waiting does not help',
      'kubectl uncordon NODE',
    ] as const;
    const suspend = 'override (etcd stops until the node is back): suspend the guard';
    return { cause, next: [uncordon, [suspend, suspendCommand(c.guard)]] };
  }
  const answer = c.situation.answers?.get(name);
  if (answer?.kind !== 'silent' || answer.ended === undefined) return null;
  const logs = `kubectl logs ${name} -c ${answer.ended.container} -n ${c.situation.target.namespace}`;
  const otherwise = answer.ended.isLasting ? replacement(member, c) : deleteInstead(name, c);
  return { cause, next: [[`see why ${name} has ended`, logs], otherwise] };
}

function silent(member: MemberView, c: Case): Absence {
  const name = memberName(member);
  const address = addressOf(c, name);
  // A member that refuses connections may have stopped permanently.
  const instead = member.why === CONNECTION_REFUSED ? [deleteInstead(name, c)] : [];
  return {
    cause: `${name} doesn't answer (${address === null ? '' : `${address}: `}${member.why})`,
    next: [bringBack(member, c), ...instead],
    isPlain: true,
  };
}

function bringBack(member: MemberView, c: Case): Advice {
  return [`bring ${memberName(member)} back${thenRetry(c)}`];
}

function deleteInstead(pod: string, { situation: { target } }: Case): Advice {
  const command = `kubectl delete pod ${pod} -n ${target.namespace} --dry-run=server`;
  return [`to see whether ${pod} may be deleted instead`, command];
}

function steps({ guard }: Case): string {
  return guardCommand('explain QuorumAtRisk', guard);
}

/**
 * Suggests removing the member and adding it back with the same name and URLs, so that no other
 * configuration has to change.
 */
function replacement({ id, name, peerUrls }: MemberView, c: Case): Advice {
  const words = "only if the log says that it can't rejoin, replace the member";
  const others = (c.view?.members ?? []).filter((one) => !one.learner && one.id !== id);
  // etcd rejects `member add` while another member is down. A member that is named as leader is
  // still running.
  const isPossible = !leads(c.view, id) && others.every(({ health }) => health === 'Healthy');
  const [well] = others.flatMap(({ pods }) => pods);
  if (!isPossible || well === undefined || !fitsShell({ name, peerUrls })) {
    return [`${words}. The steps`, steps(c)];
  }
  const etcdctl = `kubectl -n ${c.situation.target.namespace} exec ${well} -- etcdctl`;
  return [
    `${words}, then start it with an empty data directory and --initial-cluster-state=existing`,
    `${etcdctl} member remove ${id} && ${etcdctl} member add ${name} --peer-urls=${peerUrls.join(',')}`,
  ];
}
