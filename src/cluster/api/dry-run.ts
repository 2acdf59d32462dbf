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
  /** The pod that is meant, and none that has come after it; null: whichever pod has the name. */
  readonly uid: string | null;
  readonly operation: Operation;
}

/** What all of admission said, the guard's webhook among others. */
export type DryRunAnswer =
  | {
      readonly kind: 'allowed';
      readonly warnings: readonly string[];
      /** The guard's; null: no guard was asked, or none selects the pod. */
      readonly reason: Reason | null;
    }
  | {
      readonly kind: 'refused';
      /** null: it was not the guard who refused. */
      readonly reason: Reason | null;
      readonly message: string;
      readonly warnings: readonly string[];
    }
  /** It would be refused, because a webhook gave no answer. */
  | { readonly kind: 'unanswered'; readonly message: string }
  /** There is no such pod any more. */
  | { readonly kind: 'gone' };

type Send = (call: Call) => Promise<ApiReply>;

/** What is asked, in the words of RBAC. */
export function dryRunAction({ namespace, name, operation }: DryRunRequest): ApiAction {
  const resource = podsIn(namespace);
  return operation === 'delete'
    ? { verb: 'delete', resource, name }
    : { verb: 'create', resource, name, subresource: 'eviction' };
}

/** Sends the request as a dry run. Rejects with an ApiError where the caller may not ask, or there is no answer. */
export async function dryRun(request: DryRunRequest, send: Send): Promise<DryRunAnswer> {
  const action = dryRunAction(request);
  const { namespace, name, uid, operation } = request;
  // Said twice, since whichever of the two a proxy loses, the pod must stay.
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
/** Another pod has taken the name. */
const ANOTHER_POD = /UID in (the )?precondition/i;
/** RBAC's way to say it; admission says 403 too. */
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

/** Reads a refusal; null: it was not admission who refused. */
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
  // Only the guard's lines are known to be its own.
  const shown = reason === null ? oneLine(message) : message;
  return { kind: 'refused', reason, message: shown, warnings: warningsIn(answer) };
}

/** Whether admission that is built into the API server refused: a quota, a ValidatingAdmissionPolicy. */
function isPolicy({ status }: ApiReply, said: string): boolean {
  return status === 422 || (status === 403 && !NO_RIGHT.test(said));
}

/** `299 - "text"`, as often as there are warnings; Node joins headers of one name by commas. */
function warningsIn({ headers }: ApiReply): readonly string[] {
  const { warning: header = '' } = headers;
  const found = header.matchAll(/\d{3} \S+ "((?:[^"\\]|\\.)*)"/g);
  return [...found].map(([, text = '']) => oneLine(text.replaceAll(/\\(.)/g, '$1')));
}
