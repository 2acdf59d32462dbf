import { describe, expect, it } from 'vitest';
import type { Announcement } from '../../src/webhook/admission/announce.ts';
import { isFalse } from '../../src/cluster/api/metav1.ts';
import { allowed, denied, errored, unusable } from '../../src/webhook/admission/response.ts';
import { withStatus } from '../../src/status/next-status.ts';
import { eventObject } from '../../src/cluster/events/event-object.ts';
import { announcementsOf } from '../../src/addons/locks/cluster/webhook.ts';
import { decodeLock } from '../../src/addons/locks/cluster/resource.ts';
import { lockStatusOf } from '../../src/addons/locks/cluster/status.ts';
import { judgeChange } from '../../src/addons/locks/judge.ts';
import { clusterStatus } from '../../src/status/cluster-status.ts';
import { accepted } from '../../src/status/spec-acceptance.ts';
import { html } from '../../src/addons/page/html.ts';
import { createLogger, prettyLog } from '../../src/telemetry/logger.ts';
import { guardObject } from '../fakes/kubernetes-objects.ts';
import { lockObject } from '../addons/locks/cluster/lock-objects.ts';
import { change, lock } from '../addons/locks/world.ts';

/** What a user may write into a reason, or call a member, with what a terminal, a line or a page would obey. */
const WRITTEN = 'do not\u001B[2J\u009B31m \u202Etouch\u0085 this <b>';
const SHOWN = 'do not [2J 31m touch this <b>';
const OBEYED = /[[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]--[\u200C\u200D]]/v;

const ASKED = { apiVersion: 'admission.k8s.io/v1', uid: 'u' } as const;

function eventOf(announcement: Announcement | undefined): unknown {
  if (announcement === undefined) throw new Error('nothing is announced');
  const on = { kind: 'Pod', namespace: 'default', name: 'etcd-0', uid: null } as const;
  const series = { name: 'etcd-0.1', on, announcement, firstMs: 0, lastMs: 0, count: 1 };
  return eventObject(series, 'host');
}

function logged(pretty: boolean): string {
  let text = '';
  const write = (line: string): void => void (text += line);
  const log = createLogger('info', pretty ? prettyLog(write, { color: false }) : { write });
  log.info({ user: WRITTEN, err: new Error(WRITTEN) }, WRITTEN);
  return text.trimEnd();
}

function lockStatus(spec: Readonly<Record<string, unknown>>, why: string): unknown {
  return lockStatusOf({
    lock: decodeLock(lockObject(spec)),
    notHeld: isFalse('ResourceNotAsked', why),
    unknown: [],
    matched: 0,
    uncounted: [],
  });
}

function guardStatus(fault: string): unknown {
  const { apiVersion, kind, metadata } = guardObject();
  const object = { apiVersion, kind, metadata: { ...metadata, uid: 'u', resourceVersion: '1' } };
  const unasked = clusterStatus({ fault }, accepted(0), '2026-03-04T05:06:07Z');
  const status = { ...unasked, leader: fault };
  const seen = {
    object,
    status,
    recorded: {},
    reading: null,
    holdWords: false,
    renewAfterMs: 60_000,
  };
  return withStatus(seen)?.object['status'];
}

describe('what users write stays text in', () => {
  const locked = judgeChange(change(), [lock({ reason: WRITTEN })], 0);
  const message = locked.kind === 'deny' ? locked.message : null;
  it.each<readonly [string, unknown]>([
    ['a refusal by a lock', { message }],
    ['an Event of it', eventOf(announcementsOf(change(), locked)[0])],
    ['an Event of whoever asks', eventOf(announcementsOf(change({ by: WRITTEN }), locked)[0])],
    ['a refusal', denied(ASKED, { operation: 'delete', message: WRITTEN })],
    ['the refusal of an eviction', denied(ASKED, { operation: 'eviction', message: WRITTEN })],
    ['an error', errored(ASKED, WRITTEN)],
    ['what can’t be used', unusable(ASKED, WRITTEN)],
    ['a warning, which becomes a header', allowed(ASKED, { warnings: [WRITTEN] })],
    ['the audit log', allowed(ASKED, { audit: { member: WRITTEN } })],
    ['the status of a lock', lockStatus({}, WRITTEN)],
    ['its column EXCLUSIVE', lockStatus({ exclusive: [{ kind: 'User', name: WRITTEN }] }, '')],
    ['the status of an EtcdGuard', guardStatus(WRITTEN)],
  ])('%s', (_, output) => {
    const texts: string[] = [];
    JSON.stringify(output, (_key, value: unknown) => {
      if (typeof value === 'string') texts.push(value);
      return value;
    });
    expect(texts.some((text) => text.includes(SHOWN))).toBe(true);
    expect(texts.filter((text) => OBEYED.test(text))).toEqual([]);
  });

  it('a page', () => {
    const page = html`<p title="${WRITTEN}">${WRITTEN}</p>`.toString();
    const text = 'do not [2J 31m  touch  this &#60;b&#62;';
    expect(page).toBe(`<p title="${text}">${text}</p>`);
  });

  it('a log for programs, which loses nothing of it', () => {
    const line = logged(false);
    expect(line).not.toMatch(OBEYED);
    expect(JSON.parse(line)).toMatchObject({ msg: WRITTEN, user: WRITTEN });
  });

  it('a log for people', () => {
    const line = logged(true);
    expect(line).not.toMatch(OBEYED);
    expect(line).toContain(` ${SHOWN} user=`);
  });
});
