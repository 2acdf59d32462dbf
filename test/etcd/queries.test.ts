import { Etcd3 } from 'etcd3';
import { describe, expect, test } from 'vitest';

import { Authentication } from '../../src/etcd/authentication.ts';
import { classifyError } from '../../src/etcd/failure.ts';
import type { Outcome } from '../../src/etcd/failure.ts';
import { createRequestWindow } from '../../src/etcd/member-connection.ts';
import type { MemberRequest } from '../../src/etcd/member-connection.ts';
import { askProof } from '../../src/etcd/queries.ts';
import { systemClock } from '../../src/concurrency/clock.ts';

const CLIENT = new Etcd3();
CLIENT.mock({
  exec: async () =>
    JSON.parse('{"header":{"member_id":"1","cluster_id":"9"},"leader":"1","raftIndex":"5","errors":[]}'),
});

/** Answers everything but the linearizable read, to which it says this. */
function member(error: string) {
  return {
    resolving: false,
    discard: () => undefined,
    request: async <T>(request: MemberRequest<T>): Promise<Outcome<T>> =>
      request.method === 'Range'
        ? { ok: false, failure: classifyError(new Error(error)) }
        : { ok: true, value: await request.send(CLIENT, {}) },
  };
}

async function isServed(message: string): Promise<boolean | undefined> {
  const authentication = new Authentication(null, systemClock);
  const window = createRequestWindow(systemClock, systemClock.now() + 1000);
  const { promise: timeUp } = Promise.withResolvers<void>();
  const context = { authentication, window, timeoutMs: 1000, timeUp };
  return (await askProof(member(message), context)).served;
}

describe('a linearizable read that fails', () => {
  test.each([
    '7 PERMISSION_DENIED: etcdserver: permission denied',
    '3 INVALID_ARGUMENT: etcdserver: user name is empty',
    '3 INVALID_ARGUMENT: etcdserver: revision of auth store is old',
    '2 UNKNOWN: auth: revision in header is old',
  ])('still proves the quorum with "%s", which comes after the read index', async (error) => {
    expect(await isServed(error)).toBe(true);
  });

  test.each([
    '14 UNAVAILABLE: etcdserver: request timed out',
    '14 UNAVAILABLE: etcdserver: leader changed',
    '9 FAILED_PRECONDITION: etcdserver: rpc not supported for learner',
    '4 DEADLINE_EXCEEDED: Deadline exceeded',
  ])('proves nothing with "%s"', async (error) => {
    expect(await isServed(error)).toBe(false);
  });
});
