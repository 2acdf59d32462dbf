import { describe, expect, test } from 'vitest';
import { buildEventObject, CONTROL_CHARACTER, SANITIZED_TEXT, listTexts, RAW_TEXT } from '../../text/written.ts';
import { buildLockStatus } from '../../../src/addons/locks/cluster/status.ts';
import { parseLock } from '../../../src/addons/locks/cluster/resource.ts';
import { buildFalseCondition } from '../../../src/kubernetes/api/metav1.ts';
import { evaluateChange } from '../../../src/addons/locks/evaluate.ts';
import { buildEvents } from '../../../src/addons/locks/cluster/webhook.ts';
import { lockObject } from './cluster/lock-objects.ts';
import { change, lock } from './world.ts';

function lockStatus(spec: Readonly<Record<string, unknown>>, why: string): unknown {
  return buildLockStatus(
    {
      parsedLock: parseLock(lockObject(spec)),
      enforcementGap: buildFalseCondition('ResourceNotAsked', why),
      unknownResources: [],
      matched: 0,
      uncountedResources: [],
    },
    'enforce',
  );
}

describe('user input is sanitised in', () => {
  const locked = evaluateChange(change(), [lock({ reason: RAW_TEXT })], 0);
  const message = locked.kind === 'deny' ? locked.message : null;
  test.each<readonly [string, unknown]>([
    ['a refusal by a lock', { lines: message?.split(/\n(?=Next: |Override | {2}kubectl )/) }],
    ['the Event of a refusal', buildEventObject(buildEvents(change(), locked)[0])],
    ['an Event that names the caller', buildEventObject(buildEvents(change({ by: RAW_TEXT }), locked)[0])],
    ['the status of a lock', lockStatus({}, RAW_TEXT)],
    ['the column EXCLUSIVE', lockStatus({ exclusive: [{ kind: 'User', name: RAW_TEXT }] }, '')],
  ])('%s', (_, output) => {
    const texts = listTexts(output);
    expect(texts.some((text) => text.includes(SANITIZED_TEXT))).toBe(true);
    expect(texts.filter((text) => CONTROL_CHARACTER.test(text))).toEqual([]);
  });
});
