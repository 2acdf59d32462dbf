import { leads, memberName } from '../../decision/cluster-view.ts';
import { BREAK_GLASS_ANNOTATION } from '../../decision/rules/break-glass.ts';
import { guardCommand } from '../../decision/words/guard-command.ts';
import {
  fitsShell,
  healthyVoters,
  names,
  ONE_GUARD_ONLY,
  SAVE_FIRST,
  whyNoList,
} from '../../decision/words/wording.ts';
import { guardKey } from '../../cluster/guards/guard-name.ts';
import { oneLine } from '../../text/plain.ts';
import { refusalText, type Advice, type RefusalParts } from '../../text/refusal.ts';
import type { ClaimDecision, ClaimReason, JudgedClaim } from './table.ts';

/**
 * Formats the message and warnings of a decision. A denial says what would be lost and what to do next. An allow for a
 * claim that holds data warns about what is lost.
 */
export function toldOf({ kind, reason, judged: c }: ClaimDecision) {
  const isNotInForce = kind === 'allow' && reason === 'Unverifiable';
  const said = isNotInForce ? unchecked(c, NOT_IN_FORCE) : MESSAGES[reason](c);
  const message = typeof said === 'string' ? oneLine(said) : refusalText(said);
  const isShutDown = reason === 'NotRunningHere' && !c.situation.claim.empty;
  const isLoss = kind === 'allow' && (LOSSES.has(reason) || isShutDown);
  return { message, warnings: isLoss ? [message] : [] };
}

const NOT_IN_FORCE = 'its EtcdGuard has never reached a quorum of this etcd';

const LOSSES: ReadonlySet<ClaimReason> = new Set([
  'Unverifiable',
  'Suspended',
  'BreakGlass',
  'ExemptCaller',
  'NothingToLose',
]);

const MESSAGES: Readonly<Record<ClaimReason, (c: JudgedClaim) => string | RefusalParts>> = {
  NotGuarded: (c) => `${claimOf(c)} holds no data of a guarded etcd.`,
  AlreadyGoing: (c) => `${holds(c)}, which goes already.`,
  NotRunningHere: (c) =>
    c.situation.claim.empty
      ? `${claimOf(c)} has no volume.`
      : unchecked(c, 'its etcd is scaled to 0 or deleted'),
  NotAMember: (c) =>
    c.situation.claim.unused
      ? `${claimOf(c)} is used by no member that etcd lists.`
      : `${claimOf(c)} is of ${c.view?.list === 'agreed' ? 'no member that etcd lists' : 'pods without a sign of etcd'}.`,
  Learner: (c) => `${claimOf(c)} is of a learner, which gets its data from the others.`,
  Suspended: (c) => unchecked(c, 'its EtcdGuard is suspended (spec.suspend)'),
  BreakGlass: (c) => unchecked(c, `${BREAK_GLASS_ANNOTATION} is set`),
  ExemptCaller: (c) => unchecked(c, 'policy.exempt names the caller'),
  NothingToLose: (c) =>
    `${names(c.situation.claim.pods)} comes back empty; the others have all data. Next: remove its member from etcd and add it again. The steps: ${guardCommand('explain DataInUse')}`,
  AmbiguousGuard: (c) => {
    const all = names(c.situation.guards.map(guardKey));
    const why = `${holds(c)}, and ${c.situation.guards.length} EtcdGuards select its pod (${all}).`;
    return { why: [why], next: [ONE_GUARD_ONLY] };
  },
  Unverifiable: (c) =>
    describeLastCopy(c) ?? {
      why: [`${holds(c)}, and the others may not have all of it (${whyUnclear(c)}).`],
      next: [['retry once etcd is healthy'], override(c)],
    },
  QuorumLost: (c) => ({
    why: [`${holds(c)}, which has no leader: this may be the last copy.`],
    next: [["bring back the members that don't answer"], SAVE_FIRST, override(c)],
  }),
  QuorumAtRisk: (c) => ({
    why: [`${holds(c)}, which needs it.`],
    next: [bringBack(c), override(c)],
    numbers: `${healthyVoters(c.remainingHealthyVoters.length)} would keep the data, quorum ${c.view?.quorum ?? '?'}`,
  }),
  DataInUse: (c) => ({
    why: [`${holds(c)}: it would be lost as soon as the pod ends.`, describeUnreachable(c)],
    next: [replace(c), override(c)],
  }),
};

function claimOf({ situation: { claim } }: JudgedClaim): string {
  return `PersistentVolumeClaim ${claim.name}`;
}

/** For example: `PersistentVolumeClaim data-etcd-2 holds the data of etcd-2 in etcd cluster default/etcd`. */
function holds(c: JudgedClaim): string {
  const { claim, guards } = c.situation;
  const [guard] = guards;
  const cluster = guard === undefined ? '' : ` in etcd cluster ${guardKey(guard)}`;
  return `${claimOf(c)} holds the data of ${names(claim.pods)}${cluster}`;
}

function unchecked(c: JudgedClaim, why: string): string {
  return `etcd-guard lets ${claimOf(c)} go unchecked: ${why}. The data of ${names(c.situation.claim.pods)} goes with it.`;
}

function describeLastCopy(c: JudgedClaim): RefusalParts | null {
  const [guard] = c.situation.guards;
  if (c.lastCopyRisk === null || guard === undefined) return null;
  return {
    why: [`${holds(c)}, and may be the last good copy: ${c.lastCopyRisk.cause}.`],
    next: [...c.lastCopyRisk.next(guard), override(c)],
  };
}

/** Explains why a member that gives the guard no status counts as in use; empty for any other member. */
function describeUnreachable({ members: [member], view }: JudgedClaim): string {
  if (member?.lag !== null || leads(view, member.id)) return '';
  return `etcd-guard can't talk to it (${member.why}), but its pod is Ready, so it may be serving clients.`;
}

function whyUnclear({ view, unproven }: JudgedClaim): string {
  if (unproven !== '') return unproven;
  return whyNoList(view?.list ?? 'none') ?? 'no quorum of voters agrees on a leader';
}

/** Advises repairing the other voters that are unhealthy or about to lose their data. */
function bringBack({ view, members }: JudgedClaim): Advice {
  const others = (view?.members ?? []).filter((one) => !one.learner && !members.includes(one));
  const found = others.flatMap((one) => {
    const why = one.health === 'Healthy' ? one.losing && `its data is ${one.losing}` : one.why;
    return why === null ? [] : `${memberName(one)} (${why})`;
  });
  return [found.length === 0 ? 'add members first' : `first repair ${names(found)}`];
}

/** Builds the commands that replace a healthy member without losing a write. */
function replace(c: JudgedClaim): Advice {
  const { namespace, name } = c.situation.claim;
  const [member] = c.members;
  const [pod] = member?.pods ?? [];
  const [well] = c.remainingHealthyVoters.flatMap(({ pods }) => pods);
  if (member === undefined || pod === undefined || well === undefined || !fitsShell(member)) {
    return ['remove the member from etcd first. The steps', guardCommand('explain DataInUse')];
  }
  const first = leads(c.view, member.id)
    ? `${guardCommand(`handoff ${pod} -n ${namespace} --yes`)} && `
    : '';
  const etcdctl = `kubectl -n ${namespace} exec ${well} -- etcdctl`;
  const remove = `${etcdctl} member remove ${member.id}`;
  const empty = `kubectl -n ${namespace} delete pvc/${name} pod/${pod}`;
  const add = `${etcdctl} member add ${member.name} --peer-urls=${member.peerUrls.join(',')}`;
  return [
    'to replace the member, first have its pod start with --initial-cluster-state=existing, or it never joins. Then run this',
    `${first}${remove} && ${empty} && ${add}`,
  ];
}

function override({ situation: { claim } }: JudgedClaim): Advice {
  const overwrite = claim.breakGlass === null ? '' : ' --overwrite';
  return [
    'override (its data is lost): annotate the claim, then delete it again',
    `kubectl annotate${overwrite} pvc ${claim.name} -n ${claim.namespace} ${BREAK_GLASS_ANNOTATION}="REASON"`,
  ];
}
