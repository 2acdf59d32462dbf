import { describe, expect, test } from 'vitest';
import {
  allowed,
  denied,
  errored,
  buildMalformedReply,
  patched,
  badRequest,
} from '../../../src/webhook/admission/response.ts';

const REVIEW_ID = { uid: 'u1' };

describe('the response', () => {
  test('to an allowed request is minimal', () => {
    expect(allowed(REVIEW_ID)).toEqual({
      apiVersion: 'admission.k8s.io/v1',
      kind: 'AdmissionReview',
      response: { uid: 'u1', allowed: true },
    });
  });

  test('carries warnings and audit annotations', () => {
    const audit = { decision: 'allow', reason: 'Spared', guard: 'default/etcd', member: '' };
    expect(allowed(REVIEW_ID, { warnings: ['last'], audit })).toEqual({
      apiVersion: 'admission.k8s.io/v1',
      kind: 'AdmissionReview',
      response: {
        uid: 'u1',
        allowed: true,
        warnings: ['last'],
        auditAnnotations: { decision: 'allow', reason: 'Spared', guard: 'default/etcd' },
      },
    });
  });

  test('to a mutation carries a JSON Patch in base64, and none if nothing changes', () => {
    const operations = [{ op: 'add', path: '/metadata/labels/a~1b', value: 'ü' }];
    const { response } = patched(REVIEW_ID, operations, { warnings: ['so'] });
    const { patch = '', ...rest } = response;
    expect(rest).toEqual({ uid: 'u1', allowed: true, warnings: ['so'], patchType: 'JSONPatch' });
    expect(JSON.parse(Buffer.from(patch, 'base64').toString())).toEqual(operations);
    expect(patched(REVIEW_ID, [], {})).toEqual(allowed(REVIEW_ID));
  });

  test('leaves out warnings and annotations that are empty', () => {
    expect(allowed(REVIEW_ID, { warnings: ['', ' \n'], audit: {} }).response).toEqual({
      uid: 'u1',
      allowed: true,
    });
  });

  test('to a denied DELETE is 403 Forbidden', () => {
    expect(denied(REVIEW_ID, { operation: 'delete', message: 'it leads', reason: null }).response).toEqual({
      uid: 'u1',
      allowed: false,
      status: { status: 'Failure', message: 'it leads', reason: 'Forbidden', code: 403 },
    });
  });

  test('to a denied eviction is 429 with the cause DisruptionBudget', () => {
    const audit = { reason: 'LeaderProtected' };
    const message = 'it leads\nReason: LeaderProtected';
    expect(denied(REVIEW_ID, { operation: 'eviction', message: 'it leads', ...audit, audit }).response).toEqual({
      uid: 'u1',
      allowed: false,
      status: {
        status: 'Failure',
        message,
        reason: 'TooManyRequests',
        code: 429,
        details: {
          causes: [{ reason: 'DisruptionBudget', message }, { reason: 'LeaderProtected' }],
        },
      },
      auditAnnotations: { reason: 'LeaderProtected' },
    });
  });

  test('to an internal failure or an unusable request is a refusal too', () => {
    expect(errored(REVIEW_ID, 'the guard failed').response).toEqual({
      uid: 'u1',
      allowed: false,
      status: {
        status: 'Failure',
        message: 'the guard failed\nReason: InternalError',
        reason: 'InternalError',
        code: 500,
        details: { causes: [{ reason: 'InternalError' }] },
      },
    });
    expect(badRequest(REVIEW_ID, 'no pod').response).toEqual({
      uid: 'u1',
      allowed: false,
      status: {
        status: 'Failure',
        message: 'no pod\nReason: BadRequest',
        reason: 'BadRequest',
        code: 400,
        details: { causes: [{ reason: 'BadRequest' }] },
      },
    });
    expect(buildMalformedReply('no')).toEqual({ status: 400, body: { error: 'no' } });
  });
});

describe('a warning', () => {
  test('is kept whole up to 256 characters, and truncated with an ellipsis beyond that', () => {
    expect(warn('x'.repeat(256))).toEqual(['x'.repeat(256)]);
    expect(warn('x'.repeat(257))).toEqual([`${'x'.repeat(255)}…`]);
  });

  test('is never cut inside the link at its end', () => {
    const link = '(https://example.com/docs/repair/README.md#save-a-snapshot).';
    expect(warn(`short ${link}`)).toEqual([`short ${link}`]);
    expect(warn(`${'x'.repeat(230)} ${link}`)).toEqual(['x'.repeat(230), link]);
  });

  test('is never cut inside a character', () => {
    expect(warn(`${'x'.repeat(254)}😀😀`)).toEqual([`${'x'.repeat(254)}…`]);
  });

  test('is one line of well-formed text', () => {
    expect(warn('two\r\nlines\u0000and \ud800')).toEqual(['two lines and \ufffd']);
  });
});

function warn(text: string): readonly string[] | undefined {
  return allowed(REVIEW_ID, { warnings: [text] }).response.warnings;
}
