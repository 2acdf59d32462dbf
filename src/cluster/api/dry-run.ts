import { z } from 'zod';
import { noticedReason } from '../../webhook/admission/response.ts';
import { REASONS, type Operation, type Reason } from '../../decision/situation.ts';
import { oneLine, onlyLines } from '../../text/plain.ts';
import { parseJson } from '../../text/json.ts';
import {
  refusal,
  saysNoSuchObject,
  statusOf,
  type ApiReply,
  type ApiAction,
} from './api-failure.ts';
import type { Call } from './transport.ts';
import { podsIn } from './resources.ts';

export interface DryRunRequest {
  readonly namespace: string;
  readonly name: string;
  /** The uid precondition, which excludes a replacement pod of the same name. Null matches any pod of that name. */
  readonly uid: string | null;
  readonly operation: Operation;
}

/** The result of the whole admission chain, including the guard's webhook. */
export type DryRunAnswer =
  | {
      readonly kind: 'allowed';
      readonly warnings: readonly string[];
      /** The guard's reason, or null if the guard was not called or no guard selects the pod. */
      readonly reason: Reason | null;
    }
  | {
      readonly kind: 'refused';
      /** The guard's reason, or null if something else denied the request. */
      readonly reason: Reason | null;
      readonly message: string;
      readonly warnings: readonly string[];
    }
  /** The request would be denied because a webhook did not answer. */
  | { readonly kind: 'unanswered'; readonly message: string }
  /** The pod no longer exists. */
  | { readonly kind: 'gone' };

type Send = (call: Call) => Promise<ApiReply>;

/** Returns the request in RBAC terms. */
export function dryRunAction({ namespace, name, operation }: DryRunRequest): ApiAction {
  const resource = podsIn(namespace);
  return operation === 'delete'
    ? { verb: 'delete', resource, name }
    : { verb: 'create', resource, name, subresource: 'eviction' };
}

/** Sends the request as a dry run. Rejects with an ApiError if the caller lacks permission or gets no response. */
export async function dryRun(request: DryRunRequest, send: Send): Promise<DryRunAnswer> {
  const action = dryRunAction(request);
  const { namespace, name, uid, operation } = request;
  // Set dryRun in both the query and the body, so that the pod survives if a proxy drops one of them.
  const query = { dryRun: 'All' };
  const options = { dryRun: ['All'], preconditions: { uid } };
  const body =
    operation === 'delete'
      ? { apiVersion: 'v1', kind: 'DeleteOptions', ...options }
      : {
          apiVersion: await evictionVersion(action, send),
          kind: 'Eviction',
          metadata: { name, namespace },
          deleteOptions: options,
        };
  return read(await send({ ...action, query, body }), request, action);
}

const resourcesSchema = z.object({
  resources: z.array(
    z.object({ name: z.string(), group: z.string().optional(), version: z.string().optional() }),
  ),
});

/** Finds the version of evictions: policy/v1 from Kubernetes 1.22 on, policy/v1beta1 before. */
async function evictionVersion(action: ApiAction, send: Send): Promise<string> {
  const answer = await send({ ...action, path: '/api/v1' });
  const list = resourcesSchema.safeParse(parseJson(answer.text)).data;
  const found = list?.resources.find(({ name }) => name === 'pods/eviction');
  return `${found?.group ?? 'policy'}/${found?.version ?? 'v1'}`;
}

const BY_WEBHOOK = /^admission webhook ".*?" denied the request: /s;
const NO_WEBHOOK = /failed (calling|to call) webhook/;
/** Matches the conflict that means another pod now has the name. */
const ANOTHER_POD = /UID in (the )?precondition/i;
/** Matches RBAC's message, to tell it from a 403 of admission. */
const NO_RIGHT = / cannot \w+ resource /;

function read(answer: ApiReply, { name }: DryRunRequest, action: ApiAction): DryRunAnswer {
  if (answer.status < 300) {
    const warnings = warningsIn(answer);
    const reasons = warnings.map(noticedReason);
    return {
      kind: 'allowed',
      warnings: warnings.filter((_warning, at) => reasons[at] === null),
      reason: reasons.find((reason) => reason !== null) ?? null,
    };
  }
  const { message = '', details } = statusOf(parseJson(answer.text));
  const said = onlyLines(message);
  const isAnother = answer.status === 409 && ANOTHER_POD.test(said);
  if (isAnother || saysNoSuchObject(answer, name)) return { kind: 'gone' };
  const causes = new Set(details?.causes.map(({ reason }) => reason));
  const refused = refusedBy(answer, said, causes);
  if (refused === null) throw refusal(action, answer);
  return refused;
}

/** Parses a denial. Returns null if the error did not come from admission. */
function refusedBy(
  answer: ApiReply,
  said: string,
  causes: ReadonlySet<string | undefined>,
): DryRunAnswer | null {
  const message = said.replace(BY_WEBHOOK, '');
  const byWebhook = message !== said;
  if (NO_WEBHOOK.test(said) || (byWebhook && answer.status >= 500)) {
    return { kind: 'unanswered', message: oneLine(message) };
  }
  if (!byWebhook && !causes.has('DisruptionBudget') && !isPolicy(answer, said)) return null;
  const reason = REASONS.find((one) => byWebhook && causes.has(one)) ?? null;
  // Keep line breaks only in the guard's own messages.
  const shown = reason === null ? oneLine(message) : message;
  return { kind: 'refused', reason, message: shown, warnings: warningsIn(answer) };
}

/** True if built-in admission denied the request, such as a quota or a ValidatingAdmissionPolicy. */
function isPolicy({ status }: ApiReply, said: string): boolean {
  return status === 422 || (status === 403 && !NO_RIGHT.test(said));
}

/** Parses the Warning headers, each of the form `299 - "text"`. Node joins repeated headers with commas. */
function warningsIn({ headers }: ApiReply): readonly string[] {
  const { warning: header = '' } = headers;
  const found = header.matchAll(/\d{3} \S+ "((?:[^"\\]|\\.)*)"/g);
  return [...found].map(([, text = '']) => oneLine(text.replaceAll(/\\(.)/g, '$1')));
}
