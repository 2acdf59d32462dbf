import type { Advice } from '../../text/refusal.ts';
import { neededWithout, type Case } from '../case.ts';
import { leads, memberName, type MemberView } from '../cluster-view.ts';
import { CONNECTION_REFUSED, NODE_CORDONED } from '../situation.ts';
import { guardCommand } from './guard-command.ts';
import * as say from './wording.ts';

/** Why a voter does not count, in half a sentence, and what helps. */
interface Absence {
  readonly cause: string;
  readonly next: readonly [Advice, ...Advice[]];
  /** It is away on purpose, and comes back by itself. */
  readonly passes?: true;
  /** Its first step says only that it has to be back. */
  readonly isPlain?: true;
}

/** The other voters that don't count. */
export function missingVoters(c: Case): {
  cause: string;
  next: readonly Advice[];
  passes: boolean;
} {
  const members = (c.view?.members ?? []).filter(
    (one) => !one.learner && one.id !== c.memberId && !c.remainingHealthyVoters.includes(one),
  );
  const all = members
    .slice(0, say.NAMES_SHOWN)
    .map((one) => drained(one, c) ?? leaving(one, c) ?? withoutPod(one, c) ?? unwell(one, c));
  const cause = all.map((one) => one.cause).join('; ');
  const passes = all.every((one) => one.passes === true);
  if (all.length <= 1) return { cause, passes, next: all.flatMap((one) => one.next) };
  // Of several: how many are needed, and the first step for each that says more than that.
  const needed = neededWithout(c) - c.remainingHealthyVoters.length;
  const who = `${needed < members.length ? `${needed} of ` : ''}${say.names(members.map(memberName))}`;
  const firsts = all.filter((one) => !(one.passes ?? one.isPlain)).map(({ next }) => next[0]);
  const distinct = new Map(firsts.map((one) => [one.join(), one])).values();
  return {
    cause,
    passes,
    next: [[`${passes ? 'wait for' : 'bring back'} ${who}${say.thenRetry(c)}`], ...distinct],
  };
}

/** A drain has taken its stand-in, and the node is to come back. */
function drained(member: MemberView, c: Case): Absence | null {
  if (c.guard?.membersRunOnNodes !== true) return null;
  const own = c.situation.pods.filter(({ name }) => podsPerhaps(member, c).includes(name));
  if (own.some(({ pending, terminating }) => pending !== true && !terminating)) return null;
  const node = `the node of ${member.name || member.id}`;
  return {
    cause: `${node} is still drained, or down`,
    next: [[`uncordon ${node} once it is back${say.thenRetry(c)}`]],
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
    cause: `the deletion of ${name} was allowed ${say.ago(entry)}`,
    next: [[`${retry}, or ${say.onceEnded(entry)} if it was never deleted`]],
    passes: true,
  };
}

function withoutPod(member: MemberView, c: Case): Absence | null {
  if (member.pods.length > 0) return null;
  const name = memberName(member);
  const perhaps = podsPerhaps(member, c);
  const clash = say.sharedAddress(c.situation.pods.filter((one) => perhaps.includes(one.name)));
  if (clash !== null) {
    const next = [[`give each pod an address of its own${say.thenRetry(c)}`]] as const;
    return { cause: `${name} can't be asked (${clash})`, next };
  }
  if (perhaps.length === 0) return unselected(member, c);
  const cause = `${name} doesn't answer (its pod may be ${say.names(perhaps)})`;
  return { cause, next: [bringBack(member, c)], isPlain: true };
}

/** A deleted pod stays a voter; whether another one comes in its place only people know. */
function unselected(member: MemberView, c: Case): Absence {
  const name = memberName(member);
  const [selects, settings, unless] =
    c.guard?.podsFrom === 'addresses'
      ? ['names', 'addresses', '']
      : ['selects', "selector and the pods' labels", ' (after a scale-down, scale up again)'];
  const cause = `${name} has no pod that EtcdGuard ${say.guardName(c)} ${selects}`;
  const check = `check the EtcdGuard's ${settings}`;
  if (leads(c.view, member.id)) return { cause: `the leader ${cause}`, next: [[check]] };
  // No command with an id: copied while a pod is only being replaced, it would cost the member.
  const gone = ['only if it is gone for good, remove it from etcd. The steps', steps(c)] as const;
  return { cause, next: [[`wait for the pod of ${name}${unless}, or ${check}`], gone] };
}

/** For a warning: its pod is there, most likely, but no guard selects it. Empty if all is well with it. */
export function leaderWithoutPod(c: Case): string {
  const leader = c.view?.members.find(({ id }) => leads(c.view, id));
  if (leader === undefined || podsPerhaps(leader, c).length > 0) return '';
  const { cause, next } = unselected(leader, c);
  return `${cause}: ${next[0][0]}.`;
}

/** A silent pod that matches nothing may run any member that no other pod runs. */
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

/** Its pod tells why it is silent. */
function down(member: MemberView, c: Case): Absence | null {
  const name = memberName(member);
  const cause = `${name} is down (${member.why})`;
  if (member.why === NODE_CORDONED && c.guard !== null) {
    const uncordon = [
      'uncordon that node; waiting does not help',
      'kubectl uncordon NODE',
    ] as const;
    const suspend = 'override (etcd stops until the node is back): suspend the guard';
    return { cause, next: [uncordon, [suspend, say.suspendCommand(c.guard)]] };
  }
  const answer = c.situation.answers?.get(name);
  if (answer?.kind !== 'silent' || answer.ended === undefined) return null;
  const logs = `kubectl logs ${name} -c ${answer.ended.container} -n ${c.situation.target.namespace}`;
  const otherwise = answer.ended.isLasting ? replacement(member, c) : deleteInstead(name, c);
  return { cause, next: [[`see why ${name} has ended`, logs], otherwise] };
}

function silent(member: MemberView, c: Case): Absence {
  const name = memberName(member);
  const address = say.addressOf(c, name);
  // A member that refuses connections may have ended for good.
  const instead = member.why === CONNECTION_REFUSED ? [deleteInstead(name, c)] : [];
  return {
    cause: `${name} doesn't answer (${address === null ? '' : `${address}: `}${member.why})`,
    next: [bringBack(member, c), ...instead],
    isPlain: true,
  };
}

function bringBack(member: MemberView, c: Case): Advice {
  return [`bring ${memberName(member)} back${say.thenRetry(c)}`];
}

function deleteInstead(pod: string, { situation: { target } }: Case): Advice {
  const command = `kubectl delete pod ${pod} -n ${target.namespace} --dry-run=server`;
  return [`to see whether ${pod} may be deleted instead`, command];
}

function steps({ guard }: Case): string {
  return guardCommand('explain QuorumAtRisk', guard);
}

/** Adds the member again by its former name and URL, so that nothing else has to be changed. */
function replacement({ id, name, peerUrls }: MemberView, c: Case): Advice {
  const words = "only if the log says that it can't rejoin, replace the member";
  const others = (c.view?.members ?? []).filter((one) => !one.learner && one.id !== id);
  // Etcd adds no member while another is away, and one that is named leader runs.
  const isPossible = !leads(c.view, id) && others.every(({ health }) => health === 'Healthy');
  const [well] = others.flatMap(({ pods }) => pods);
  if (!isPossible || well === undefined || !say.fitsShell({ name, peerUrls })) {
    return [`${words}. The steps`, steps(c)];
  }
  const etcdctl = `kubectl -n ${c.situation.target.namespace} exec ${well} -- etcdctl`;
  return [
    `${words}, then start it with an empty data directory and --initial-cluster-state=existing`,
    `${etcdctl} member remove ${id} && ${etcdctl} member add ${name} --peer-urls=${peerUrls.join(',')}`,
  ];
}
