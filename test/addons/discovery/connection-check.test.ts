import { expect, it } from 'vitest';
import { classifyAnswers } from '../../../src/addons/discovery/connection-check.ts';
import type { Answer } from '../../../src/decision/situation.ts';
import { classifyError } from '../../../src/etcd/failure.ts';

function refusedWith(message: string): Answer {
  return { kind: 'refused', cause: classifyError(new Error(message)).message };
}

it.each([
  ['Failed to connect', 'refused'],
  [
    '14 UNAVAILABLE: No connection established. Last error: Error: write EPROTO 80:error:0A00010B:SSL routines:ssl3_get_record:wrong version number',
    'refused',
  ],
  [
    '14 UNAVAILABLE: No connection established. Last error: Client network socket disconnected before secure TLS connection was established',
    'refused',
  ],
  ['14 UNAVAILABLE: No connection established. Last error: self-signed certificate', 'refused'],
  ['2 UNKNOWN: etcdserver: authentication failed, invalid user ID or password', 'refused'],
  ['14 UNAVAILABLE: etcdserver: no leader', 'inconclusive'],
])('a member that answers "%s" is %s', (message, kind) => {
  const answers = new Map([['etcd-0', refusedWith(message)]]);
  const view = { list: 'none', voters: 0, healthyVoters: 0, members: [] } as const;
  expect(classifyAnswers(view, answers, [{ pod: 'etcd-0', address: '10.0.0.1:2379' }]).kind).toBe(
    kind,
  );
});
