import { Etcd3 } from 'etcd3';
import { describe, expect, test } from 'vitest';

import { Authentication } from '../../src/etcd/authentication.ts';
import type { Requester } from '../../src/etcd/authentication.ts';
import { systemClock } from '../../src/concurrency/clock.ts';
import { type Failure, type Outcome, classifyError, TIMED_OUT } from '../../src/etcd/failure.ts';
import type { MemberRequest } from '../../src/etcd/member-connection.ts';
import { createRequestWindow } from '../../src/etcd/member-connection.ts';
import { STATUS } from '../../src/etcd/queries.ts';
import { describeOutcome } from './asking.ts';

const CREDENTIALS = { username: 'guard', password: 'secret' };

// What is sent for real is the integration tests' business.
const CLIENT = new Etcd3();
CLIENT.mock({ exec: async () => JSON.parse('{"token":"issued"}') });

function refusal(message: string): Failure {
  return classifyError(new Error(`2 UNKNOWN: etcdserver: ${message}`));
}

/** A member that refuses Status with these words, one a request, and then answers it. */
class FakeMember implements Requester {
  readonly log: string[] = [];
  readonly #refusals: string[];
  authenticate: () => Promise<Failure | null> = () => Promise.resolve(null);

  constructor(...refusals: readonly string[]) {
    this.#refusals = [...refusals];
  }

  request: Requester['request'] = async <T>(
    request: MemberRequest<T>,
    _window: unknown,
    token: unknown,
  ): Promise<Outcome<T>> => {
    const value = await request.send(CLIENT, {});
    if (request.method === null) {
      this.log.push('authenticate');
      const failure = await this.authenticate();
      return failure === null ? { ok: true, value } : { ok: false, failure };
    }
    this.log.push(token === null ? 'without token' : 'with token');
    const message = this.#refusals.shift();
    return message === undefined ? { ok: true, value } : { ok: false, failure: refusal(message) };
  };
}

function learner(): FakeMember {
  const member = new FakeMember('user name is empty');
  member.authenticate = () => Promise.resolve(refusal('rpc not supported for learner'));
  return member;
}

function ask(
  authentication: Authentication,
  member: FakeMember,
  onRefusal: (failure: Failure) => void = () => undefined,
): Promise<Outcome<unknown>> {
  const window = createRequestWindow(systemClock, systemClock.now() + 1000);
  return authentication.request(member, STATUS, window, onRefusal);
}

describe('Authentication', () => {
  test('does not authenticate when etcd does not require it', async () => {
    const member = new FakeMember();
    const outcome = await ask(new Authentication(CREDENTIALS, systemClock), member);
    expect(outcome).toMatchObject({ ok: true });
    expect(member.log).toEqual(['without token']);
  });

  test.each(['user name is empty', 'user name not found', 'permission denied'])(
    'authenticates once after "%s", and reports that the member has answered',
    async (message) => {
      const authentication = new Authentication(CREDENTIALS, systemClock);
      const member = new FakeMember(message);
      const reported: Failure[] = [];
      const first = await ask(authentication, member, (failure) => reported.push(failure));
      expect(first).toMatchObject({ ok: true });
      expect(reported).toEqual([refusal(message)]);
      await ask(authentication, member);
      await ask(authentication, new FakeMember());
      expect(member.log).toEqual(['without token', 'authenticate', 'with token', 'with token']);
    },
  );

  test('shares one authentication among the requests to a member', async () => {
    const authentication = new Authentication(CREDENTIALS, systemClock);
    const member = new FakeMember('user name is empty', 'user name is empty');
    await Promise.all([ask(authentication, member), ask(authentication, member)]);
    expect(member.log.filter((entry) => entry === 'authenticate')).toHaveLength(1);
  });

  test('does not wait for the authentication of another member', async () => {
    const authentication = new Authentication(CREDENTIALS, systemClock);
    const hung = new FakeMember('user name is empty');
    hung.authenticate = () => Promise.withResolvers<null>().promise;
    void ask(authentication, hung);
    expect(await ask(authentication, new FakeMember('user name is empty'))).toMatchObject({
      ok: true,
    });
  });

  test.each(['invalid auth token', 'revision of auth store is old'])(
    'authenticates again after "%s"',
    async (message) => {
      const authentication = new Authentication(CREDENTIALS, systemClock);
      await ask(authentication, new FakeMember('user name is empty'));
      const member = new FakeMember(message);
      expect(await ask(authentication, member)).toMatchObject({ ok: true });
      expect(member.log).toEqual(['with token', 'authenticate', 'with token']);
    },
  );

  test('gives up on a member that rejects every token', async () => {
    const refusals = Array.from({ length: 9 }, () => 'invalid auth token');
    const member = new FakeMember(...refusals);
    expect(describeOutcome(await ask(new Authentication(CREDENTIALS, systemClock), member))).toBe(
      'error: invalid auth token',
    );
    expect(member.log.filter((entry) => entry === 'authenticate')).toHaveLength(2);
  });

  test('says which permission is missing', async () => {
    const member = new FakeMember('permission denied', 'permission denied');
    expect(describeOutcome(await ask(new Authentication(CREDENTIALS, systemClock), member))).toBe(
      "error: user 'guard' lacks the root role, which this etcd wants for Status (permission denied)",
    );
  });

  test.each([
    ['user name is empty', 'this etcd wants a user for Status, and none is configured (user name is empty)'],
    [
      'user name not found',
      "this etcd wants a user for Status: the client certificate's common name is not one, and no other is configured (user name not found)",
    ],
  ])('says after "%s" that a user is missing', async (message, said) => {
    const member = new FakeMember(message);
    expect(describeOutcome(await ask(new Authentication(null, systemClock), member))).toBe(`error: ${said}`);
  });

  test.each(['user name not found', 'permission denied'])(
    'does not reveal a hidden user name after "%s"',
    async (message) => {
      const hidden = new Authentication({ ...CREDENTIALS, shownAs: 'hidden' }, systemClock);
      const outcome = await ask(hidden, new FakeMember('user name is empty', message));
      expect(describeOutcome(outcome)).toContain("user 'hidden'");
    },
  );

  test('says when etcd does not know the user', async () => {
    const member = new FakeMember('user name is empty', 'user name not found');
    expect(describeOutcome(await ask(new Authentication(CREDENTIALS, systemClock), member))).toBe(
      "error: this etcd has no user 'guard' (user name not found)",
    );
  });

  describe('at a learner', () => {
    test('uses the token of a voter that is asked at the same time', async () => {
      const authentication = new Authentication(CREDENTIALS, systemClock);
      const voter = new FakeMember('user name is empty');
      const silent = new FakeMember('user name is empty');
      silent.authenticate = () => Promise.withResolvers<null>().promise;
      void ask(authentication, silent);
      const outcomes = [learner(), voter].map((member) => ask(authentication, member));
      expect(await Promise.all(outcomes)).toMatchObject([{ ok: true }, { ok: true }]);
      expect(voter.log.filter((entry) => entry === 'authenticate')).toHaveLength(1);
    });

    test('fails when no voter is asked', async () => {
      expect(describeOutcome(await ask(new Authentication(CREDENTIALS, systemClock), learner()))).toBe(
        "error: authentication as 'guard' failed: rpc not supported for learner",
      );
    });
  });

  test('reports an error, not silence, when authenticating times out', async () => {
    const member = new FakeMember('user name is empty');
    member.authenticate = () => Promise.resolve(TIMED_OUT);
    expect(describeOutcome(await ask(new Authentication(CREDENTIALS, systemClock), member))).toBe(
      "error: authentication as 'guard' failed: no answer within 5.0 s",
    );
  });
});
