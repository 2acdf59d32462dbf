import { describe, expect, test } from 'vitest';
import { allowed, denied, errored, badRequest } from '../../src/webhook/admission/response.ts';
import { buildStatusWrite } from '../../src/status/status-write.ts';
import { buildClusterStatus } from '../../src/status/cluster-status.ts';
import { buildGuardingCondition } from '../../src/status/accepted-condition.ts';
import { createLogger, formatPrettyLine } from '../../src/telemetry/logger.ts';
import { guardObject } from '../fakes/kubernetes-objects.ts';
import { buildEventObject, CONTROL_CHARACTER, SANITIZED_TEXT, listTexts, RAW_TEXT } from './written.ts';

const REVIEW_ID = { uid: 'u' };

function captureLog(pretty: boolean): string {
  let text = '';
  const write = (line: string): void => void (text += line);
  const log = createLogger('info', { write }, pretty ? (line) => formatPrettyLine(line, false) : undefined);
  log.info({ user: RAW_TEXT, err: new Error(RAW_TEXT) }, RAW_TEXT);
  return text.trimEnd();
}

function guardStatus(fault: string): unknown {
  const { apiVersion, kind, metadata } = guardObject();
  const object = { apiVersion, kind, metadata: { ...metadata, uid: 'u', resourceVersion: '1' } };
  const unasked = buildClusterStatus({ failure: fault }, buildGuardingCondition(0), '2026-03-04T05:06:07Z');
  const status = { ...unasked, leader: fault };
  const seen = {
    object,
    status,
    storedStatus: {},
    snapshot: null,
    ignoreMessages: false,
    maxStatusAgeMs: 60_000,
    volumes: {},
  };
  return buildStatusWrite(seen)?.object['status'];
}

describe('control characters from users are neutralized in', () => {
  test.each<readonly [string, unknown]>([
    [
      'an Event',
      buildEventObject({
        involvedObjects: [],
        type: 'Normal',
        reason: 'Any',
        action: 'Allowed',
        message: RAW_TEXT,
      }),
    ],
    ['a refusal', denied(REVIEW_ID, { operation: 'delete', message: RAW_TEXT, reason: null })],
    ['the refusal of an eviction', denied(REVIEW_ID, { operation: 'eviction', message: RAW_TEXT, reason: null })],
    ['an error', errored(REVIEW_ID, RAW_TEXT)],
    ['a BadRequest response', badRequest(REVIEW_ID, RAW_TEXT)],
    ['a warning, which becomes a header', allowed(REVIEW_ID, { warnings: [RAW_TEXT] })],
    ['the audit log', allowed(REVIEW_ID, { audit: { member: RAW_TEXT } })],
    ['the status of an EtcdGuard', guardStatus(RAW_TEXT)],
  ])('%s', (_, output) => {
    const texts = listTexts(output).map((text) => text.replace(/\nReason: (InternalError|BadRequest)$/, ''));
    expect(texts.some((text) => text.includes(SANITIZED_TEXT))).toBe(true);
    expect(texts.filter((text) => CONTROL_CHARACTER.test(text))).toEqual([]);
  });

  test('the JSON log, which escapes them without loss', () => {
    const line = captureLog(false);
    expect(line).not.toMatch(CONTROL_CHARACTER);
    expect(JSON.parse(line)).toMatchObject({ msg: RAW_TEXT, user: RAW_TEXT });
  });

  test('the pretty log', () => {
    const line = captureLog(true);
    expect(line).not.toMatch(CONTROL_CHARACTER);
    expect(line).toContain(` ${SANITIZED_TEXT} user=`);
  });
});
