import { parseAuditWarning } from '../../webhook/admission/audit-mode.ts';
import { parseDryRunNotice } from '../../webhook/admission/response.ts';
import { REASONS, type Operation, type Reason } from '../../decision/situation.ts';
import { removeReason } from '../../text/denial.ts';
import { toSingleLine, stripControlCharacters } from '../../text/sanitize.ts';
import { parseJson } from '../../text/json.ts';
import { buildResponseError, isObjectNotFound, parseApiStatus, type ApiReply, type ApiAction } from './api-failure.ts';
import type { Call } from './transport.ts';
import { podsIn } from './resources.ts';

export interface DryRunRequest {
  readonly namespace: string;
  readonly name: string;
  /** Sent as a precondition, so that a replacement pod of the same name does not match. Null matches any uid. */
  readonly uid: string | null;
  readonly operation: Operation;
}

/** The result of the whole admission chain, including etcd-guard's webhook. In audit mode, the result of enforcing. */
export type DryRunAnswer =
  | {
      readonly kind: 'allowed';
      readonly warnings: readonly string[];
      /** etcd-guard's reason, or null if its webhook was not called or no EtcdGuard selects the pod. */
      readonly reason: Reason | null;
    }
  | {
      readonly kind: 'refused';
      /** etcd-guard's reason, or null if something else denied the request. */
      readonly reason: Reason | null;
      readonly message: string;
      readonly warnings: readonly string[];
      readonly isAuditMode?: true;
    }
  /** The request would be denied because a webhook did not answer. */
  | { readonly kind: 'unanswered'; readonly message: string; readonly isAuditMode?: true }
  /** The pod no longer exists. */
  | { readonly kind: 'gone' };

type Send = (call: Call) => Promise<ApiReply>;

/** Returns the request in RBAC terms. */
export function getDryRunAction({ namespace, name, operation }: DryRunRequest): ApiAction {
  const resource = podsIn(namespace);
  return operation === 'delete'
    ? { verb: 'delete', resource, name }
    : { verb: 'create', resource, name, subresource: 'eviction' };
}

/** Sends the request as a dry run. Rejects with an ApiError if the caller lacks permission or gets no response. */
export async function dryRun(request: DryRunRequest, send: Send): Promise<DryRunAnswer> {
  const action = getDryRunAction(request);
  const { namespace, name, uid, operation } = request;
  // Set dryRun in both the query and the body, so that the pod survives if a proxy drops one of them.
  const query = { dryRun: 'All' };
  const options = { dryRun: ['All'], preconditions: { uid } };
  const body =
    operation === 'delete'
      ? { apiVersion: 'v1', kind: 'DeleteOptions', ...options }
      : {
          apiVersion: 'policy/v1',
          kind: 'Eviction',
          metadata: { name, namespace },
          deleteOptions: options,
        };
  return parseDryRunResponse(await send({ ...action, query, body }), request, action);
}

const WEBHOOK_DENIAL = /^admission webhook ".*?" denied the request: /s;
const WEBHOOK_FAILURE = /failed (calling|to call) webhook/;
/** Matches the error for a failed uid precondition, which means that another pod now has the name. */
const UID_CONFLICT = /UID in (the )?precondition/i;
/** Matches the message of a 403 from RBAC, to distinguish it from a 403 from admission control. */
const RBAC_DENIAL = / cannot \w+ resource /;

function parseDryRunResponse(response: ApiReply, { name }: DryRunRequest, action: ApiAction): DryRunAnswer {
  const warnings = parseWarnings(response);
  // Enforcing would have denied the request before a later step, such as a PodDisruptionBudget, could.
  const auditedDenial = findAuditedDenial(warnings);
  if (auditedDenial !== null) return auditedDenial;
  if (response.status < 300) {
    const reasons = warnings.map(parseDryRunNotice);
    return {
      kind: 'allowed',
      warnings: warnings.filter((_warning, index) => reasons[index] === null),
      reason: reasons.find((reason) => reason !== null) ?? null,
    };
  }
  const { message = '', details } = parseApiStatus(parseJson(response.text));
  const text = stripControlCharacters(message);
  const isReplaced = response.status === 409 && UID_CONFLICT.test(text);
  if (isReplaced || isObjectNotFound(response, name)) return { kind: 'gone' };
  const causes = new Set(details?.causes.flatMap(({ reason }) => reason ?? []));
  // Without its last line, the message is the same as that of a direct check.
  const denial = parseDenial(response, [...causes].reduce(removeReason, text), causes);
  if (denial === null) throw buildResponseError(action, response);
  return denial;
}

/** Matches the API server's warning for one of etcd-guard's admission policies, which warn only in audit mode. */
const POLICY_WARNING = /^Validation failed for ValidatingAdmissionPolicy '[^']*\.etcd-guard\.io' /;

/** Returns the denial that a warning of audit mode stands for, or null if there is no such warning. */
function findAuditedDenial(allWarnings: readonly string[]): DryRunAnswer | null {
  const warnings = allWarnings.filter(
    (warning) => !POLICY_WARNING.test(warning) && (parseAuditWarning(warning) ?? parseDryRunNotice(warning)) === null,
  );
  // The API server evaluates policies before it calls webhooks.
  const byPolicy = allWarnings.find((warning) => POLICY_WARNING.test(warning));
  if (byPolicy !== undefined) return { kind: 'refused', reason: null, message: byPolicy, warnings, isAuditMode: true };
  const [audited] = allWarnings.flatMap((warning) => parseAuditWarning(warning) ?? []);
  if (audited === undefined) return null;
  if (audited.reason === 'InternalError') return { kind: 'unanswered', message: audited.cause, isAuditMode: true };
  const reason = REASONS.find((candidate) => candidate === audited.reason) ?? null;
  return { kind: 'refused', reason, message: audited.cause, warnings, isAuditMode: true };
}

/** Parses a denial. Returns null if the error did not come from admission. */
function parseDenial(response: ApiReply, text: string, causes: ReadonlySet<string>): DryRunAnswer | null {
  const message = text.replace(WEBHOOK_DENIAL, '');
  const byWebhook = message !== text;
  if (WEBHOOK_FAILURE.test(text) || (byWebhook && response.status >= 500)) {
    return { kind: 'unanswered', message: toSingleLine(message) };
  }
  if (!byWebhook && !causes.has('DisruptionBudget') && !isPolicyDenial(response, text)) return null;
  const reason = REASONS.find((candidate) => byWebhook && causes.has(candidate)) ?? null;
  // Keep line breaks only in etcd-guard's own messages.
  const shownMessage = reason === null ? toSingleLine(message) : message;
  return { kind: 'refused', reason, message: shownMessage, warnings: parseWarnings(response) };
}

/** True if built-in admission denied the request, such as a quota or a ValidatingAdmissionPolicy. */
function isPolicyDenial({ status }: ApiReply, text: string): boolean {
  return status === 422 || (status === 403 && !RBAC_DENIAL.test(text));
}

/** Parses the Warning headers, each of the form `299 - "text"`. Node joins repeated headers with commas. */
function parseWarnings({ headers }: ApiReply): readonly string[] {
  const { warning: header = '' } = headers;
  const matches = header.matchAll(/\d{3} \S+ "((?:[^"\\]|\\.)*)"/g);
  return [...matches].map(([, text = '']) => toSingleLine(text.replaceAll(/\\(.)/g, '$1')));
}
