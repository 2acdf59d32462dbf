import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { truncateToBytes, buildEvent, generateEventName } from '../../../src/kubernetes/events/event-object.ts';
import type { EventSeries } from '../../../src/kubernetes/events/event-object.ts';

const SERIES: EventSeries = {
  name: 'etcd-0.1',
  involvedObject: { kind: 'Pod', namespace: 'default', name: 'etcd-0', uid: 'uid-of-etcd-0' },
  newEvent: {
    involvedObjects: [],
    type: 'Warning',
    reason: 'LeaderProtected',
    action: 'Refused',
    message: 'Delete of etcd-0 by alice denied: …',
  },
  firstMs: Date.parse('2026-03-04T05:06:07.089Z'),
  lastMs: Date.parse('2026-03-04T05:07:08.999Z'),
  count: 7,
};

describe('an Event', () => {
  test('has a multi-line refusal on one line', () => {
    const newEvent = { ...SERIES.newEvent, message: 'No.\nNext:\n  wait' };
    expect(buildEvent({ ...SERIES, newEvent }, 'host_1')).toMatchObject({
      message: 'No. Next: `wait`.',
    });
  });

  test('leaves out a command that does not fit instead of truncating it', () => {
    const message = `No.\nNext:\n  remove && ${'x'.repeat(1_024)} && add\n[3 voters]`;
    const newEvent = { ...SERIES.newEvent, message };
    expect(buildEvent({ ...SERIES, newEvent }, 'host_1')).toMatchObject({ message: 'No.' });
  });

  test('about a pod has all fields set', () => {
    expect(buildEvent(SERIES, 'host_1')).toStrictEqual({
      apiVersion: 'v1',
      kind: 'Event',
      metadata: { name: 'etcd-0.1', namespace: 'default' },
      involvedObject: {
        apiVersion: 'v1',
        kind: 'Pod',
        namespace: 'default',
        name: 'etcd-0',
        uid: 'uid-of-etcd-0',
      },
      type: 'Warning',
      reason: 'LeaderProtected',
      action: 'Refused',
      message: 'Delete of etcd-0 by alice denied: …',
      firstTimestamp: '2026-03-04T05:06:07Z',
      lastTimestamp: '2026-03-04T05:07:08Z',
      count: 7,
      source: { component: 'etcd-guard' },
      reportingComponent: 'etcd-guard',
      reportingInstance: 'host_1',
    });
  });

  test('refers to an EtcdGuard by its API version, and omits an unknown uid', () => {
    const guard = { ...SERIES.involvedObject, kind: 'EtcdGuard' as const, name: 'etcd', uid: 'u' };
    expect(buildEvent({ ...SERIES, involvedObject: guard }, 'h')).toMatchObject({
      involvedObject: { apiVersion: 'etcd-guard.io/v1alpha1', kind: 'EtcdGuard', uid: 'u' },
    });
    const pod = JSON.stringify(buildEvent({ ...SERIES, involvedObject: { ...SERIES.involvedObject, uid: null } }, 'h'));
    expect(pod).not.toContain('"uid"');
  });

  test('has a unique name', () => {
    const names = Array.from({ length: 100 }, () => generateEventName(SERIES.involvedObject));
    expect(new Set(names).size).toBe(100);
    expect(names[0]).toMatch(/^etcd-0\.[0-9a-f]{16}$/);
  });

  test('has a valid name, however long the object’s name is', () => {
    const name = `${'a'.repeat(198)}-.${'b'.repeat(53)}`;
    expect(generateEventName({ ...SERIES.involvedObject, name })).toMatch(/^a{198}\.[0-9a-f]{16}$/);
  });
});

describe('a message', () => {
  test('is truncated by bytes, but never inside a character', () => {
    expect(truncateToBytes('short', 5)).toBe('short');
    expect(truncateToBytes('äöüäöü', 9)).toBe('äöü…');
    expect(truncateToBytes('äöüäöü', 10)).toBe('äöü…');
    expect(truncateToBytes('😀😀', 7)).toBe('😀…');
    expect(truncateToBytes('😀😀', 8)).toBe('😀😀');
    expect(truncateToBytes('\ud83d', 8)).toBe('\ufffd');
  });

  test('stays within its limit for any text', () => {
    fc.assert(
      fc.property(fc.string({ unit: 'binary', maxLength: 30 }), fc.integer({ min: 3, max: 50 }), (text, most) => {
        const cut = truncateToBytes(text, most);
        expect(Buffer.byteLength(cut)).toBeLessThanOrEqual(most);
        expect(cut.isWellFormed()).toBe(true);
        const whole = text.toWellFormed();
        const kept = cut === whole ? whole : cut.slice(0, -1);
        expect(whole.startsWith(kept)).toBe(true);
        // No more than one character, of four bytes at most, is lost to being cut.
        const least = cut === whole ? 0 : most - 3;
        expect(Buffer.byteLength(cut)).toBeGreaterThanOrEqual(least);
      }),
    );
  });
});
