import type { NewEvent } from '../../src/webhook/admission/events.ts';
import { buildEvent } from '../../src/kubernetes/events/event-object.ts';

/** Text that a user may put into a reason or a member's name, with control sequences for terminals, logs and HTML. */
export const RAW_TEXT = 'do not\u001B[2J\u009B31m \u202Etouch\u0085 this <b>';

export const SANITIZED_TEXT = 'do not [2J 31m touch this <b>';

export const CONTROL_CHARACTER = /[[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]--[\u200C\u200D]]/v;

export function buildEventObject(newEvent: NewEvent | undefined): unknown {
  if (newEvent === undefined) throw new Error('nothing is announced');
  const on = { kind: 'Pod', namespace: 'default', name: 'etcd-0', uid: null } as const;
  const series = {
    name: 'etcd-0.1',
    involvedObject: on,
    newEvent,
    firstMs: 0,
    lastMs: 0,
    count: 1,
  };
  return buildEvent(series, 'host');
}

/** Every string in it. */
export function listTexts(output: unknown): readonly string[] {
  const texts: string[] = [];
  JSON.stringify(output, (_key, value: unknown) => {
    if (typeof value === 'string') texts.push(value);
    return value;
  });
  return texts;
}
