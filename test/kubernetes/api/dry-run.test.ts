import { describe, expect, test } from 'vitest';
import { formatAuditWarning } from '../../../src/webhook/admission/audit-mode.ts';
import { formatDryRunNotice, allowed, denied, errored } from '../../../src/webhook/admission/response.ts';

import { ApiError } from '../../../src/kubernetes/api/api.ts';
import type { ApiReply } from '../../../src/kubernetes/api/api-failure.ts';
import { dryRun, type DryRunAnswer, type DryRunRequest } from '../../../src/kubernetes/api/dry-run.ts';
import { getMethod, buildPath } from '../../../src/kubernetes/api/transport.ts';
import { REFUSED } from '../../harness/guard/admission-webhook.ts';
import { status } from './fake-api-server.ts';

const POD: DryRunRequest = { namespace: 'shop', name: 'etcd-0', uid: 'u-1', operation: 'delete' };
const REVIEW_ID = { uid: 'r-1' };

function buildReply(code: number, body: unknown, headers: ApiReply['headers'] = {}): ApiReply {
  return { status: code, headers, text: JSON.stringify(body) };
}

/** As the API server passes a webhook's refusal on. */
function buildRefusal(review: ReturnType<typeof denied>): ApiReply {
  const { status: refusal } = review.response;
  if (refusal === undefined) throw new Error('it was allowed');
  return buildReply(refusal.code, {
    kind: 'Status',
    ...refusal,
    message: `${REFUSED}${refusal.message}`,
  });
}

async function runDryRun(
  answer: ApiReply,
  request = POD,
): Promise<{ readonly heard: DryRunAnswer; readonly calls: readonly object[] }> {
  const calls: object[] = [];
  const heard = await dryRun(request, (call) => {
    calls.push({ method: getMethod(call), path: buildPath(call), body: call.body });
    return Promise.resolve(answer);
  });
  return { heard, calls };
}

async function getAnswer(answer: ApiReply): Promise<DryRunAnswer> {
  return (await runDryRun(answer)).heard;
}

describe('a dry run through the API server', () => {
  test('sets dryRun in both the query and the body, with the pod’s uid as a precondition', async () => {
    const { calls } = await runDryRun(buildReply(200, {}));
    expect(calls).toMatchObject([
      {
        method: 'DELETE',
        path: '/api/v1/namespaces/shop/pods/etcd-0?dryRun=All',
        body: { dryRun: ['All'], preconditions: { uid: 'u-1' } },
      },
    ]);
  });

  test('evicts with one request, which has dryRun in both the query and the body', async () => {
    const { calls } = await runDryRun(buildReply(201, {}), { ...POD, operation: 'eviction' });
    expect(calls).toMatchObject([
      {
        method: 'POST',
        path: '/api/v1/namespaces/shop/pods/etcd-0/eviction?dryRun=All',
        body: {
          apiVersion: 'policy/v1',
          kind: 'Eviction',
          deleteOptions: { dryRun: ['All'], preconditions: { uid: 'u-1' } },
        },
      },
    ]);
  });

  test('returns a refusal by etcd-guard with its reason and its whole message', async () => {
    const message = `etcd-0 leads ${'and leads '.repeat(100)}`.trim();
    for (const operation of ['delete', 'eviction'] as const) {
      const refusal = denied(REVIEW_ID, { operation, message, reason: 'LeaderProtected' });
      expect(await getAnswer(buildRefusal(refusal))).toStrictEqual({
        kind: 'refused',
        reason: 'LeaderProtected',
        message,
        warnings: [],
      });
    }
  });

  test('parses several warnings, including ones with quotes', async () => {
    const warning = '299 - "first, of two", 299 - "second \\"quoted\\" \\\\ one"';
    expect(await getAnswer(buildReply(200, {}, { warning }))).toStrictEqual({
      kind: 'allowed',
      warnings: ['first, of two', 'second "quoted" \\ one'],
      reason: null,
    });
  });

  test('takes the reason from etcd-guard’s notice, and ignores an unknown reason', async () => {
    const notice = formatDryRunNotice('etcd-0', 'Spared');
    const { warnings = [] } = allowed(REVIEW_ID, { warnings: [notice, 'one more'] }).response;
    const warning = warnings.map((text) => `299 - "${text}"`).join(', ');
    expect(await getAnswer(buildReply(200, {}, { warning }))).toStrictEqual({
      kind: 'allowed',
      warnings: ['one more'],
      reason: 'Spared',
    });
    const forged = '299 - "etcd-guard would let etcd-0 go (Gladly)."';
    expect(await getAnswer(buildReply(200, {}, { warning: forged }))).toMatchObject({ reason: null });
  });

  test('treats a pod as gone when another pod has taken its name', async () => {
    const message =
      'Operation cannot be fulfilled on Pod "etcd-0": the UID in the precondition (a) does not match the UID in record (b). The object might have been deleted and then recreated';
    const conflict = { kind: 'Status', code: 409, reason: 'Conflict', message };
    expect(await getAnswer(buildReply(409, conflict))).toStrictEqual({ kind: 'gone' });
    const other = buildReply(409, { ...conflict, message: 'try again' });
    await expect(getAnswer(other)).rejects.toMatchObject({ code: 'conflict' });
  });

  test('treats a failing or unreachable etcd-guard as unanswered', async () => {
    expect(await getAnswer(buildRefusal(errored(REVIEW_ID, 'it failed')))).toStrictEqual({
      kind: 'unanswered',
      message: 'it failed',
    });
    const message = 'Internal error occurred: failed calling webhook "pods.etcd-guard.io": connection refused';
    expect(await getAnswer(buildReply(500, status(500, 'InternalError', { message })))).toStrictEqual({
      kind: 'unanswered',
      message,
    });
  });

  test('distinguishes a refusal by a PDB or another webhook from a missing permission', async () => {
    const other = { kind: 'refused', reason: null, warnings: [] };
    const budget = {
      ...status(429, 'TooManyRequests', { message: 'would violate the disruption budget' }),
      details: { causes: [{ reason: 'DisruptionBudget', message: 'needs 3' }] },
    };
    expect(await getAnswer(buildReply(429, budget))).toMatchObject(other);
    const webhook = { message: 'admission webhook "other.io" denied the request: not today' };
    expect(await getAnswer(buildReply(403, status(403, 'Forbidden', webhook)))).toStrictEqual({
      ...other,
      message: 'not today',
    });
    const policy = { message: 'pods "etcd-0" is forbidden: policy \'floor\' denied request: no' };
    expect(await getAnswer(buildReply(422, status(422, 'Invalid', policy)))).toMatchObject(other);
    const right = {
      message: 'pods "etcd-0" is forbidden: User "me" cannot delete resource "pods" in API group ""',
    };
    await expect(getAnswer(buildReply(403, status(403, 'Forbidden', right)))).rejects.toMatchObject({
      code: 'forbidden',
    });
  });

  test('recognises a pod that is gone, and throws on unrelated errors', async () => {
    const gone = status(404, 'NotFound', { name: 'etcd-0' });
    expect(await getAnswer(buildReply(404, gone))).toStrictEqual({ kind: 'gone' });
    for (const code of [401, 404, 409, 429, 503]) {
      await expect(getAnswer(buildReply(code, status(code, 'Other')))).rejects.toBeInstanceOf(ApiError);
    }
  });

  test('strips terminal control codes from a message', async () => {
    const message = `${REFUSED}red \u001B[31malert\nnext line`;
    expect(await getAnswer(buildReply(403, status(403, 'Forbidden', { message })))).toMatchObject({
      message: 'red [31malert next line',
    });
  });
});

test('keeps the line breaks of a refusal by etcd-guard, but not those of other webhooks', async () => {
  const refusal = { operation: 'delete', message: 'No.\nNext:\n  wait' } as const;
  const ours = denied(REVIEW_ID, { ...refusal, reason: 'QuorumLost' });
  expect(await getAnswer(buildRefusal(ours))).toMatchObject({ message: refusal.message });
  expect(await getAnswer(buildRefusal(denied(REVIEW_ID, { ...refusal, reason: null })))).toMatchObject({
    message: 'No. Next: wait',
  });
});

test("leaves the reason of a lock's denial off the line of its last command", async () => {
  const lock = denied(REVIEW_ID, { operation: 'delete', message: 'No.\nOverride:\n  unlock', reason: 'Locked' });
  expect(await getAnswer(buildRefusal(lock))).toMatchObject({ reason: null, message: 'No. Override: unlock' });
});

function audited(reason: string): string {
  return formatAuditWarning(reason, 'The cause.\nNext: retry.');
}

function toHeaders(...warnings: readonly string[]): ApiReply['headers'] {
  return { warning: warnings.map((text) => `299 - "${text}"`).join(', ') };
}

describe('a dry run in audit mode gives the answer of enforcing', () => {
  const POLICY = `Validation failed for ValidatingAdmissionPolicy 'leader-floor.etcd-guard.io' with binding 'b': etcd-0 leads`;
  const BUDGET = { kind: 'Status', message: 'Cannot evict pod', details: { causes: [{ reason: 'DisruptionBudget' }] } };
  const refused = { kind: 'refused', message: 'The cause.', warnings: [], isAuditMode: true };

  test.each<[string, ApiReply, object]>([
    [
      'for the leader',
      buildReply(200, {}, toHeaders(audited('LeaderProtected'), 'one more')),
      { ...refused, reason: 'LeaderProtected', warnings: ['one more'] },
    ],
    [
      'if a PodDisruptionBudget denies the request afterwards',
      buildReply(429, BUDGET, toHeaders(audited('Unverifiable'))),
      { ...refused, reason: 'Unverifiable' },
    ],
    [
      'for a locked follower',
      buildReply(200, {}, toHeaders(formatDryRunNotice('etcd-0', 'Spared'), audited('Locked'))),
      { ...refused, reason: null },
    ],
    [
      'after an error',
      buildReply(200, {}, toHeaders(audited('InternalError'))),
      { kind: 'unanswered', message: 'The cause.', isAuditMode: true },
    ],
    [
      'if the fallback policy warns while etcd-guard is down',
      buildReply(200, {}, toHeaders(POLICY)),
      { ...refused, reason: null, message: POLICY },
    ],
    [
      "but not for another product's policy",
      buildReply(200, {}, toHeaders(POLICY.replace('etcd-guard.io', 'example.com'))),
      { kind: 'allowed', reason: null, warnings: [POLICY.replace('etcd-guard.io', 'example.com')] },
    ],
  ])('%s', async (_case, reply, expected) => {
    expect(await getAnswer(reply)).toStrictEqual(expected);
  });
});
