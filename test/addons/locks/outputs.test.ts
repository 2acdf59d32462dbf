import { describe, expect, it } from 'vitest';
import { eventOf, OBEYED, SHOWN, textsIn, WRITTEN } from '../../text/written.ts';
import { lockStatusOf } from '../../../src/addons/locks/cluster/status.ts';
import { decodeLock } from '../../../src/addons/locks/cluster/resource.ts';
import { isFalse } from '../../../src/cluster/api/metav1.ts';
import { judgeChange } from '../../../src/addons/locks/judge.ts';
import { eventsFor } from '../../../src/addons/locks/cluster/webhook.ts';
import { lockObject } from './cluster/lock-objects.ts';
import { change, lock } from './world.ts';

function lockStatus(spec: Readonly<Record<string, unknown>>, why: string): unknown {
  return lockStatusOf({
    lock: decodeLock(lockObject(spec)),
    notHeld: isFalse('ResourceNotAsked', why),
    unknown: [],
    matched: 0,
    uncounted: [],
  });
}

describe('what users write stays text in', () => {
  const locked = judgeChange(change(), [lock({ reason: WRITTEN })], 0);
  const message = locked.kind === 'deny' ? locked.message : null;
  it.each<readonly [string, unknown]>([
    ['a refusal by a lock', { lines: message?.split(/\n(?=Next: |Override | {2}kubectl )/) }],
    ['an Event of it', eventOf(eventsFor(change(), locked)[0])],
    ['an Event of whoever asks', eventOf(eventsFor(change({ by: WRITTEN }), locked)[0])],
    ['the status of a lock', lockStatus({}, WRITTEN)],
    ['its column EXCLUSIVE', lockStatus({ exclusive: [{ kind: 'User', name: WRITTEN }] }, '')],
  ])('%s', (_, output) => {
    const texts = textsIn(output);
    expect(texts.some((text) => text.includes(SHOWN))).toBe(true);
    expect(texts.filter((text) => OBEYED.test(text))).toEqual([]);
  });
});
