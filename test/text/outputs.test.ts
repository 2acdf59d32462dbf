import { describe, expect, test } from 'vitest';
import { allowed, denied, errored, badRequest } from '../../src/webhook/admission/response.ts';
import { buildStatusWrite } from '../../src/status/status-write.ts';
import { buildClusterStatus } from '../../src/status/cluster-status.ts';
import { buildGuardingCondition } from '../../src/status/accepted-condition.ts';
import { createLogger, formatPrettyLine } from '../../src/telemetry/logger.ts';
import { guardObject } from '../fakes/kubernetes-objects.ts';
import { buildEventObject, OBEYED, SHOWN, listTexts, WRITTEN } from './written.ts';

const ASKED = { apiVersion: 'admission.k8s.io/v1', uid: 'u' } as const;

function captureLog(pretty: boolean): string {
  let text = '';
  const write = (line: string): void => void (text += line);
  const log = createLogger('info', { write }, pretty ? (line) => formatPrettyLine(line, false) : undefined);
  log.info({ user: WRITTEN, err: new Error(WRITTEN) }, WRITTEN);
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
        message: WRITTEN,
      }),
    ],
    ['a refusal', denied(ASKED, { operation: 'delete', message: WRITTEN })],
    ['the refusal of an eviction', denied(ASKED, { operation: 'eviction', message: WRITTEN })],
    ['an error', errored(ASKED, WRITTEN)],
    ['a BadRequest response', badRequest(ASKED, WRITTEN)],
    ['a warning, which becomes a header', allowed(ASKED, { warnings: [WRITTEN] })],
    ['the audit log', allowed(ASKED, { audit: { member: WRITTEN } })],
    ['the status of an EtcdGuard', guardStatus(WRITTEN)],
  ])('%s', (_, output) => {
    const texts = listTexts(output);
    expect(texts.some((text) => text.includes(SHOWN))).toBe(true);
    expect(texts.filter((text) => OBEYED.test(text))).toEqual([]);
  });

  test('the JSON log, which escapes them without loss', () => {
    const line = captureLog(false);
    expect(line).not.toMatch(OBEYED);
    expect(JSON.parse(line)).toMatchObject({ msg: WRITTEN, user: WRITTEN });
  });

  test('the pretty log', () => {
    const line = captureLog(true);
    expect(line).not.toMatch(OBEYED);
    expect(line).toContain(` ${SHOWN} user=`);
  });
});
