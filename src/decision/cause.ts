import type { CertificateProblem } from '../text/certificate-problem.ts';

/**
 * Why a member gave no answer, or failed a request. `text` is what etcd, gRPC or TLS said: it is only ever shown.
 * `messages/causes.ts` puts causes into words.
 */
export type Cause = NetworkCause | PodCause | ErrorCause;

/** Nothing answered. */
type NetworkCause =
  | {
      readonly kind:
        | 'NoAnswer'
        | 'NoAddress'
        | 'NameNotFound'
        | 'NoNameServer'
        | 'NoRoute'
        | 'ConnectionRefused'
        | 'ConnectionReset'
        | 'ConnectionTimedOut'
        | 'ConnectionLost'
        | 'NothingBehindProxy';
    }
  | { readonly kind: 'Timeout' | 'NameTimeout'; readonly ms: number }
  /** `replace` could not send its request, which says nothing about the member. */
  | { readonly kind: 'NoPortForward'; readonly text: string };

/** The pod's status shows why its member is silent. `reason` is Kubernetes' own, such as `ImagePullBackOff`. */
export type PodCause =
  /** The pod has no node, and a node that could run it is cordoned. */
  | { readonly kind: 'NodeCordoned' }
  | { readonly kind: 'Unscheduled'; readonly reason: string }
  | { readonly kind: 'Starting' }
  /** The container runs, but its command only waits. */
  | { readonly kind: 'ContainerIdle' }
  | { readonly kind: 'ContainerWaiting'; readonly reason: string | null }
  | {
      readonly kind: 'ContainerEnded';
      readonly container: string;
      readonly exitCode: number | null;
      readonly reason: string | null;
      readonly restarts: number;
      /** True if the container has been down for minutes or keeps restarting. */
      readonly isStuck: boolean;
    };

/** Something answered, or the request could not be made. */
type ErrorCause =
  | {
      readonly kind:
        | 'NotSent'
        | 'NotGrpc'
        | 'NotTls'
        | 'ClosedAtOnce'
        | 'ClosedInHandshake'
        | 'ClosedAfterHandshake'
        | 'NoMemberId'
        | 'NotEtcdMetrics'
        | 'PageTooLarge'
        | 'HealthCheckFailed';
    }
  | {
      readonly kind:
        | 'InvalidAddress'
        | 'InvalidTlsSettings'
        | 'LookupFailed'
        | 'CertificateRejected'
        | 'TlsAlert'
        | 'TlsError'
        | 'LoginRejected'
        | 'Unimplemented'
        | 'Other';
      readonly text: string;
    }
  /** etcd-guard rejects the member's certificate. With `CertificateRejected`, the member rejects etcd-guard's. */
  | { readonly kind: 'UntrustedCertificate'; readonly problem: CertificateProblem }
  /** etcd wants another user for `method`. `user` is null if none is configured. */
  | {
      readonly kind: 'UserMissing' | 'UserUnknown' | 'RoleMissing';
      readonly method: string | null;
      readonly user: string | null;
    }
  | { readonly kind: 'LoginFailed'; readonly user: string; readonly cause: Cause }
  /** The member responded, with the error `first` or else to MemberList, but then gave no Status. */
  | { readonly kind: 'NoStatus'; readonly first: Cause | null; readonly cause: Cause };

export interface NamedMember {
  readonly id: string;
  readonly name: string;
}

/** Why a listed member does not count as healthy. */
export type HealthProblem =
  | Cause
  | {
      readonly kind:
        | 'NoPod'
        /** Some pod may run the member, but it is not known which. */
        | 'NoKnownPod'
        | 'NoMemberList'
        | 'OtherLeader'
        | 'CorruptAlarm'
        | 'Terminating'
        | 'StandInDown'
        | 'AheadOfLeader';
    }
  | { readonly kind: 'Reserved'; readonly ageMs: number; readonly expiresInMs: number | undefined }
  /** `extra` are the members that only this one lists, and `missing` those that only the others list. */
  | {
      readonly kind: 'OtherMemberList';
      readonly extra: readonly NamedMember[];
      readonly missing: readonly NamedMember[];
    }
  | { readonly kind: 'Behind'; readonly lag: bigint }
  | { readonly kind: 'NoReads'; readonly cause: Cause };

/** The cause for a pod of which there is no answer on record. */
export const NO_ANSWER: Cause = { kind: 'NoAnswer' };

/** True if nothing at all came back, as from a member that hangs, or behind a firewall that drops packets. */
export function isTimeout(cause: Cause | null): boolean {
  return cause?.kind === 'Timeout' || cause?.kind === 'ConnectionTimedOut';
}

/** The part of the EtcdGuard's connection settings that a member does not accept. A retry fails in the same way. */
export type RejectedSetting = 'tls' | 'login' | 'protocol';

const REJECTED_SETTINGS: Partial<Readonly<Record<Cause['kind'], RejectedSetting>>> = {
  NotTls: 'tls',
  ClosedAtOnce: 'tls',
  ClosedInHandshake: 'tls',
  ClosedAfterHandshake: 'tls',
  CertificateRejected: 'tls',
  UntrustedCertificate: 'tls',
  TlsAlert: 'tls',
  TlsError: 'tls',
  LoginRejected: 'login',
  UserMissing: 'login',
  UserUnknown: 'login',
  RoleMissing: 'login',
  NotGrpc: 'protocol',
};

/** Returns the setting that the member does not accept, or null if the cause is another. */
export function findRejectedSetting(cause: Cause | null): RejectedSetting | null {
  if (cause === null) return null;
  if (cause.kind === 'LoginFailed') return findRejectedSetting(cause.cause);
  return REJECTED_SETTINGS[cause.kind] ?? null;
}
