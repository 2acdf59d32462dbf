import { NO_ANSWER, type HealthProblem, type PodCause, type NamedMember } from '../cause.ts';
import type { MemberView } from '../cluster-view.ts';
import type { ProofFailure } from '../proof.ts';
import { describeCertificateProblem } from '../../text/certificate-problem.ts';
import { formatNames } from '../../text/names.ts';

// The one place that puts causes into words. In all phrases, "it" is the member.

/** The phrases of the causes that have no details. */
const PHRASES = {
  NoAnswer: 'no answer',
  NoAddress: 'no address yet',
  NameNotFound: 'name does not resolve',
  NoNameServer: 'name does not resolve (no name server answers)',
  NoRoute: 'no route to it',
  ConnectionRefused: 'connection refused',
  ConnectionReset: 'connection reset',
  ConnectionTimedOut: 'connection timed out',
  ConnectionLost: 'connection lost',
  NothingBehindProxy: 'no answer behind its proxy',
  NodeCordoned: 'its pod has no node: a node that could run it is cordoned',
  Starting: 'it is starting',
  ContainerIdle: "its container's command only idles",
  NotSent: 'the request could not be sent',
  NotGrpc: 'it does not speak gRPC',
  NotTls: 'TLS: it answers without TLS',
  ClosedAtOnce: 'it closed the connection at once (does it want TLS?)',
  ClosedInHandshake: 'TLS: it closed the connection during the handshake (does it speak TLS?)',
  ClosedAfterHandshake: "TLS: it closed the connection once it had etcd-guard's certificate",
  NoMemberId: 'it answers Status without a member id',
  NotEtcdMetrics: "its answer is not etcd's metrics",
  PageTooLarge: "its answer is too large for etcd's metrics",
  HealthCheckFailed: '/health fails',
  NoPod: 'it has no pod',
  NoKnownPod: 'no pod is known to run it',
  NoMemberList: 'gives no member list',
  OtherLeader: 'does not name the confirmed leader',
  CorruptAlarm: 'has a CORRUPT alarm',
  Terminating: 'its pod is terminating',
  StandInDown: 'its stand-in does not run',
  AheadOfLeader: 'is ahead of the leader, so it may hold data that the others have lost',
};

/** Returns a phrase such as `connection refused` or `is 5000 entries behind`. */
// oxlint-disable-next-line complexity -- one case for each kind reads better than several functions
export function describeCause(cause: HealthProblem): string {
  switch (cause.kind) {
    case 'Timeout':
      return `no answer within ${(cause.ms / 1000).toFixed(1)} s`;
    case 'NameTimeout':
      return `name did not resolve: ${describeCause({ kind: 'Timeout', ms: cause.ms })}`;
    case 'Unscheduled':
      return `its pod has no node: ${cause.reason}`;
    case 'ContainerWaiting':
      return `its container has not started${cause.reason === null ? '' : `: ${cause.reason}`}`;
    case 'ContainerEnded':
      return describeEndedContainer(cause);
    case 'InvalidAddress':
      return `'${cause.text}' is not host:port`;
    case 'InvalidTlsSettings':
      return `TLS settings that cannot be used: ${cause.text}`;
    case 'LookupFailed':
      return `name look-up failed: ${cause.text}`;
    case 'CertificateRejected':
    case 'TlsAlert':
      return `TLS: it rejected the handshake (${cause.text})`;
    case 'UntrustedCertificate':
      return `TLS: its certificate ${describeCertificateProblem(cause.problem)}`;
    case 'TlsError':
      return `TLS: ${cause.text}`;
    case 'LoginRejected':
    case 'NoPortForward':
    case 'Unimplemented':
    case 'Other':
      return cause.text;
    case 'UserMissing':
      return `this etcd wants a user for ${cause.method}, and none is configured (user name is empty)`;
    case 'UserUnknown':
      return cause.user === null
        ? `this etcd wants a user for ${cause.method}: the client certificate's common name is not one, and no other is configured (user name not found)`
        : `this etcd has no user '${cause.user}' (user name not found)`;
    case 'RoleMissing':
      return `${cause.user === null ? "the client certificate's user" : `user '${cause.user}'`} lacks the root role, which this etcd wants for ${cause.method} (permission denied)`;
    case 'LoginFailed':
      return `authentication as '${cause.user}' failed: ${describeCause(cause.cause)}`;
    case 'NoStatus':
      return `${cause.first === null ? 'it answered MemberList' : describeCause(cause.first)}; then ${describeCause(cause.cause)}`;
    case 'OtherMemberList':
      return `gives another member list${listMembers(', which also has', cause.extra)}${listMembers(', and lacks', cause.missing)}`;
    case 'Reserved':
      return describeReservation(cause);
    case 'Behind':
      return `is ${cause.lag} entries behind`;
    case 'NoReads':
      return `serves no reads (${describeCause(cause.cause)})`;
    default:
      return PHRASES[cause.kind];
  }
}

/** Says why a member is not healthy. */
export function describeHealthProblem({ problem }: Pick<MemberView, 'problem'>): string {
  return describeCause(problem ?? NO_ANSWER);
}

/** Like `describeHealthProblem`, without the figures that change by the second. Each change would rewrite a status. */
export function summarizeHealthProblem(member: Pick<MemberView, 'problem'>): string {
  if (member.problem?.kind === 'Behind') return 'is too many entries behind';
  return member.problem?.kind === 'Reserved' ? 'its deletion was allowed' : describeHealthProblem(member);
}

function listMembers(prefix: string, members: readonly NamedMember[]): string {
  const names = members.map(({ id, name }) => `${name} ${id}`.trim());
  return names.length === 0 ? '' : `${prefix} ${formatNames(names)}`;
}

function describeEndedContainer({ exitCode, reason, restarts }: Extract<PodCause, { kind: 'ContainerEnded' }>): string {
  const parts = [
    `exit code ${exitCode ?? '?'}`,
    ...(reason === null ? [] : [reason]),
    ...(restarts === 0 ? [] : [`after ${restarts} restart${restarts === 1 ? '' : 's'}`]),
  ];
  return `its container has ended with ${parts.join(', ')}`;
}

function describeReservation({ ageMs, expiresInMs }: Extract<HealthProblem, { kind: 'Reserved' }>): string {
  const allowed = `its deletion was allowed ${Math.round(ageMs / 1000)} s ago`;
  if (expiresInMs === undefined) return allowed;
  return `${allowed}; if it stays, it counts as healthy again in ${Math.ceil(expiresInMs / 1000)} s`;
}

const PROOF_PHRASES = {
  NoLeader: 'no leader',
  LeaderDisrupted: "the leader's own pod is about to be deleted",
  JustElected: 'it has just been elected leader',
  NotConnected: 'they reach the leader, but too few of each other to elect a new one',
  NoVoterLeft: 'no healthy voter would be left',
  NoStatusAfterRead: 'did not answer after its read',
  OtherIdentity: 'changed its identity',
  OtherLeader: 'names another leader after its read',
  UnnamedLeader: 'has a leader, but no member has shown that it is that leader',
};

/** Says why the remaining voters have not shown that they work without the target. */
export function describeProofFailure(failure: ProofFailure): string {
  const phrase =
    failure.kind === 'ReadNotServed'
      ? `did not serve a linearizable read (${describeCause(failure.cause)})`
      : PROOF_PHRASES[failure.kind];
  return 'pods' in failure ? `${failure.pods.join('/')} ${phrase}` : phrase;
}
