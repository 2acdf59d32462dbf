import { describeChartUpgrade } from '../../text/chart-value.ts';
import type { Advice } from '../../text/denial.ts';
import { isInForce } from '../etcd-access.ts';
import type { MessageContext } from '../rule-context.ts';
import { type Answer, findCause, type Guard } from '../situation.ts';
import { formatGuardName } from './format.ts';
import { describeLocalInit, formatRetryCommand, buildSuspendWithWarning } from './guard-command.ts';
import { MESH_LINK, type ConnectionEvidence } from './proxy.ts';
import { formatRepairLink } from './repair-page.ts';
import { suggestsOtherProtocol } from './tls-switch.ts';
import { findRejectedSetting } from '../cause.ts';

export const PASSWORD_LINK = 'docs/reference/etcdguard.md#add-a-password';
const REPAIR_LINK = formatRepairLink('the-ca-or-the-password-changes');

/** What has changed since connecting last worked, and the steps that follow from it. */
interface Change {
  readonly why: string;
  readonly next: readonly Advice[];
}

/** True if the member requires a user, and the guard has none. */
export function lacksUser(answer: Answer | undefined): boolean {
  return findCause(answer)?.kind === 'UserMissing';
}

/**
 * Says how to give a guard in Kubernetes a user. `autoProtect.secrets` is no alternative, because auto-protect finds
 * only passwords that etcd's pods use.
 */
export function formatCredentialsAdvice({ namespace, name }: Pick<Guard, 'namespace' | 'name'>): string {
  return `put the password of etcd's root user into a Secret, name it in spec.members.auth of EtcdGuard ${namespace}/${name}, and give etcd-guard a Role to read that Secret (see ${PASSWORD_LINK})`;
}

/**
 * Says how to find the certificate of etcd's user, if the guard has TLS settings and no user. In etcd-guard's pod,
 * `init` can't read Secrets, and takes the members' own certificate.
 */
export function describeCertificateLogin(guard: Guard): string | null {
  if (!mayLogInByCertificate(guard)) return null;
  return `If etcd's user logs in by certificate, keep this EtcdGuard, ${describeLocalInit(guard)}`;
}

function mayLogInByCertificate({ usesTls, login }: Guard): boolean {
  return usesTls === true && login === undefined;
}

/** Returns the next step if members want a certificate that auto-protect may not read, or else null. */
export function findSecretsAdvice(guard: Guard | undefined, { pods, answers }: ConnectionEvidence) {
  const wantsTls = pods.some(
    ({ name, servesTls }) => servesTls !== false && getRejectedSetting(answers?.get(name)) === 'tls',
  );
  if (!guard?.lacksSecrets || !wantsTls) return null;
  return `if etcd now needs a Secret, protect it by hand (docs/protect/protect-your-etcd.md). Or let etcd-guard read all Secrets: ${describeChartUpgrade('autoProtect.secrets=true')}`;
}

/**
 * Explains why members now reject etcd-guard's certificate or login, although connecting worked before. Returns null if
 * no member rejects these credentials, or if the connection settings might never have been right.
 */
export function describeChangedCredentials(context: MessageContext): Change | null {
  const { guard, situation } = context;
  // EtcdGuards from files (`podsFrom` is 'addresses') don't record whether they have seen a quorum, and can't be
  // suspended with kubectl.
  if (guard === null || !isInForce(guard) || guard.podsFrom === 'addresses') return null;
  const secretsAdvice = findSecretsAdvice(guard, situation);
  if (secretsAdvice !== null)
    return { why: 'Its TLS settings or its credentials have changed.', next: [[secretsAdvice]] };
  const rejectsTls = guard.usesTls === true && listAnswers(context).map(getRejectedSetting).includes('tls');
  const change = rejectsTls ? describeChangedTls(guard, context) : describeChangedLogin(guard, context);
  const retry = ['then make its controller retry at once', formatRetryCommand(situation.target)] as const;
  return change && { why: change.why, next: [...change.next, retry] };
}

function describeChangedLogin(guard: Guard, context: MessageContext): Change | null {
  const answers = listAnswers(context);
  if (!answers.map(getRejectedSetting).includes('login')) return null;
  if (answers.some(lacksUser)) {
    return { why: 'etcd now requires authentication.', next: [[formatCredentialsAdvice(guard)]] };
  }
  // Without a password, etcd can only have rejected the user that it takes from the certificate's common name.
  if (mayLogInByCertificate(guard)) {
    return {
      why: `The client certificate in spec.members.tls of EtcdGuard ${formatGuardName(context)} names no etcd user with the role root. That certificate was replaced, or etcd's authentication has changed.`,
      next: [
        [`if etcd's user logs in by certificate, ${describeLocalInit(guard)}`],
        [`if that user has a password, ${formatCredentialsAdvice(guard)}`],
      ],
    };
  }
  return {
    why: 'Authentication worked before, so the user or the password has changed, in etcd or in the Secret.',
    next: [
      [`make spec.members.auth of EtcdGuard ${formatGuardName(context)} and etcd agree (see ${REPAIR_LINK})`],
      buildSuspendWithWarning('if that requires a restart of etcd, suspend its EtcdGuard until that is done', guard),
    ],
  };
}

function describeChangedTls(guard: Guard, context: MessageContext): Change {
  // Until a pod has the new template, nothing shows whether the peers switch too. A rollout without checks would then stop etcd.
  if (listAnswers(context).some((answer) => suggestsOtherProtocol(findCause(answer)))) {
    return {
      why: 'The EtcdGuard uses TLS, but its members seem not to.',
      next: [
        [
          `if you have just added spec.members.tls to EtcdGuard ${formatGuardName(context)}, remove it until all members serve TLS. Otherwise check for a service mesh or a proxy: see ${MESH_LINK}`,
        ],
      ],
    };
  }
  if (listAnswers(context).some(rejectsOwnCertificate)) {
    return {
      why: "TLS worked before, but etcd now rejects etcd-guard's client certificate: it has expired, is revoked, or is from another CA.",
      next: [
        [
          `put a certificate that etcd accepts into spec.members.tls of EtcdGuard ${formatGuardName(context)}, or into the Secret named there`,
        ],
        buildSuspendWithWarning(
          `only if etcd has to restart for a new CA, suspend its EtcdGuard until that is done (see ${REPAIR_LINK})`,
          guard,
        ),
      ],
    };
  }
  return {
    why: 'TLS worked before, so the CA has changed, a certificate has expired, or spec.members.tls was edited.',
    next: [
      buildSuspendWithWarning(
        `to restart etcd with new ones, suspend its EtcdGuard until that is done (see ${REPAIR_LINK})`,
        guard,
      ),
    ],
  };
}

/** Returns the advice for a single member whose TLS connection with etcd-guard fails. Null for any other answer. */
export function buildCertificateAdvice(pod: string, { guard, situation }: MessageContext): Advice | null {
  if (guard?.usesTls !== true || getRejectedSetting(situation.answers?.get(pod)) !== 'tls') return null;
  if (rejectsOwnCertificate(situation.answers?.get(pod))) {
    return [
      `give etcd-guard a client certificate that ${pod} accepts, or restart ${pod} if it has the old CA: see ${REPAIR_LINK}`,
    ];
  }
  return [`renew the certificates of ${pod}, or restart it if it has the old CA: see ${REPAIR_LINK}`];
}

/** Returns the advice for a single member that requires a user. Null for any other answer, and for guards from files. */
export function buildCredentialsAdvice(pod: string, { guard, situation }: MessageContext): Advice | null {
  if (guard === null || guard.podsFrom === 'addresses' || !lacksUser(situation.answers?.get(pod))) return null;
  return [formatCredentialsAdvice(guard)];
}

function listAnswers({ situation }: MessageContext): readonly Answer[] {
  return [...(situation.answers?.values() ?? [])];
}

function getRejectedSetting(answer: Answer | undefined) {
  return findRejectedSetting(findCause(answer));
}

/** True if etcd-guard has accepted the member's certificate, and the member has then refused etcd-guard's. */
function rejectsOwnCertificate(answer: Answer | undefined): boolean {
  const kind = findCause(answer)?.kind;
  return kind === 'ClosedAfterHandshake' || kind === 'CertificateRejected';
}
