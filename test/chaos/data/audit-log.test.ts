import { expect, test } from 'vitest';
import { parseAuditLine } from './audit-log.ts';

function formatLine(fields: object): string {
  return JSON.stringify({
    requestReceivedTimestamp: '1970-01-01T00:00:01.000000Z',
    stageTimestamp: '1970-01-01T00:00:02.500000Z',
    user: { username: 'alice' },
    objectRef: { resource: 'persistentvolumeclaims', name: 'data-etcd-0' },
    responseStatus: { code: 200 },
    responseObject: { metadata: { uid: 'u' } },
    ...fields,
  });
}

test('reads which PVC was deleted, and when', () => {
  expect(parseAuditLine(formatLine({}))).toMatchObject([
    {
      resource: 'claim',
      uid: 'u',
      from: 1_000,
      t: 2_500,
      dryRun: false,
    },
  ]);
});

test('reads each PVC of a deleted collection', () => {
  const items = ['a', 'b'].map((uid) => ({ metadata: { name: `data-${uid}`, uid } }));
  const line = formatLine({
    objectRef: { resource: 'persistentvolumeclaims' },
    responseObject: { metadata: {}, items },
  });
  expect(parseAuditLine(line)).toMatchObject([
    { name: 'data-a', uid: 'a' },
    { name: 'data-b', uid: 'b' },
  ]);
});

test.each([
  ['allowed', { annotations: { 'claims.etcd-guard.io/reason': 'NotAMember' } }],
  [
    'failedOpen',
    {
      annotations: {
        'failed-open.validating.webhook.admission.k8s.io/round_0_index_0': 'claims.etcd-guard.io',
      },
    },
  ],
  ['denied', { responseStatus: { code: 403, message: 'admission webhook "x" denied the request: no' } }],
  [
    'denied',
    {
      responseStatus: {
        code: 403,
        message: "ValidatingAdmissionPolicy 'x' with binding 'x' denied request: no",
      },
    },
  ],
  ['error', { responseStatus: { code: 404, message: 'not found' } }],
])('recognizes the outcome %s', (outcome, fields) => {
  expect(parseAuditLine(formatLine(fields))).toMatchObject([{ outcome }]);
});
