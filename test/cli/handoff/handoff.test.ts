import { describe, expect, test } from 'vitest';
import type { NewEvent } from '../../../src/webhook/admission/events.ts';
import type { GuardSource } from '../../../src/webhook/admission/guard-source.ts';
import { defineCommand } from '../../../src/cli/command.ts';
import type { GuardAccess } from '../../../src/cli/guards/access.ts';
import { moveLeadership } from '../../../src/cli/handoff/handoff.ts';
import type { ConfigOf } from '../../../src/cli/options.ts';
import type { GuardSnapshot } from '../../../src/status/observation.ts';
import { AUTO_MADE_LABELS } from '../../../src/kubernetes/guards/auto-made.ts';
import { guardObject } from '../../fakes/kubernetes-objects.ts';
import { FakeEtcd } from '../../fakes/etcd.ts';
import { loadedGuard, createSource } from '../../fakes/guards.ts';
import { captureOutput } from '../capture-output.ts';

const PODS = ['etcd-0', 'etcd-1', 'etcd-2'];

interface Setting {
  readonly etcd?: FakeEtcd;
  /** Each with all the pods. */
  readonly guards?: readonly string[];
  /** Changes the snapshot that is found. */
  readonly found?: (found: GuardSnapshot) => GuardSnapshot;
  /** The user's answer to the prompt. Absent if there is no terminal. */
  readonly answer?: () => string | null;
  /** Why Events can't be written. */
  readonly unwritten?: string;
  /** Pods on cordoned nodes. Absent if nodes are unknown. */
  readonly cordoned?: readonly string[];
}

/** Guards of namespace default over one cluster, which etcd-0 leads. */
function setUp({
  etcd = new FakeEtcd(PODS),
  guards = ['etcd'],
  found = (one) => one,
  answer,
  unwritten,
  cordoned,
}: Setting = {}) {
  const source = createSource(etcd, ...guards.map((name) => loadedGuard({ name, pods: PODS })));
  const announced: NewEvent[] = [];
  const asked: string[] = [];
  let closed = 0;
  const opened: GuardAccess = {
    namespace: 'default',
    source: cordoned === undefined ? source : onNodes(source, cordoned),
    api: null,
    find: async () => source.guards.map((guard) => found(guard.snapshot())),
    readPod: async () => null,
    async recordEvent(newEvent) {
      announced.push(newEvent);
      return unwritten ?? null;
    },
    close: () => void (closed += 1),
  };
  const { streams, stop, out, err } = captureOutput();
  const ask =
    answer === undefined
      ? null
      : async (question: string) => {
          asked.push(question);
          return answer();
        };
  /** Exit code and what was written; without a question unless `yes` is false. */
  async function run(options: Partial<ConfigOf<'handoff'>> = {}) {
    const config: ConfigOf<'handoff'> = {
      command: 'handoff',
      kubectl: 'kubectl',
      guards: { kind: 'files', files: [] },
      pod: null,
      guard: null,
      to: null,
      namespace: null,
      yes: true,
      dryRun: false,
      timeoutMs: 60_000,
      ...options,
    };
    const around = { streams: { ...streams, ask }, environment: {}, addOns: [] };
    const code = await defineCommand(async () => opened, moveLeadership)(config, around);
    return { code, out: out(), err: err() };
  }
  return { etcd, source, stop, announced, asked, closed: () => closed, run };
}

/** The same guards, where it is known which pods are on cordoned nodes. */
function onNodes(source: GuardSource, cordoned: readonly string[]): GuardSource {
  return {
    async read(subject, withinMs) {
      const found = await source.read(subject, withinMs);
      const clusters = found.clusters.map((cluster) => ({
        ...cluster,
        withSuccessorFacts: async () => cluster.pods.map((pod) => ({ ...pod, cordoned: cordoned.includes(pod.name) })),
      }));
      return { ...found, clusters };
    },
  };
}

describe('a hand-off', () => {
  test('goes only to a member that serves a read', async () => {
    const fixture = setUp();
    fixture.etcd.member('etcd-1').reach = 'servesNoRead';
    // The fake would wait out each time limit.
    const prove = fixture.etcd.prove.bind(fixture.etcd);
    fixture.etcd.prove = (endpoints) => prove(endpoints, 0);
    expect(await fixture.run({ to: 'etcd-1' })).toMatchObject({
      code: 1,
      err: expect.stringMatching(/etcd-1 \(serves no reads \(no answer within .* s\)\)/),
    });
    await fixture.run();
    expect(fixture.etcd.moves).toEqual(['etcd-2']);
  });

  test('moves leadership, prints it, records an Event on the pod and the EtcdGuard, and closes its connections', async () => {
    const fixture = setUp();
    expect(await fixture.run()).toEqual({
      code: 0,
      out: 'default/etcd: leadership moved from etcd-0 to etcd-1\n',
      err: '',
    });
    expect(fixture.etcd.leader).toBe('etcd-1');
    expect(fixture.source.guards.map(({ ledger }) => ledger.size)).toEqual([0]);
    expect(fixture.announced).toEqual([
      {
        involvedObjects: [
          { kind: 'Pod', namespace: 'default', name: 'etcd-0', uid: null },
          { kind: 'EtcdGuard', namespace: 'default', name: 'etcd', uid: null },
        ],
        type: 'Normal',
        reason: 'LeadershipMoved',
        action: 'MovedLeadership',
        message:
          'Leadership of etcd cluster default/etcd was moved from etcd-0 to etcd-1 by hand (etcd-guard handoff).',
      },
    ]);
    expect(fixture.closed()).toBe(1);
  });

  test('moves leadership to the member given by --to', async () => {
    const { etcd, run } = setUp();
    expect(await run({ pod: 'etcd-0', to: 'etcd-2' })).toMatchObject({ code: 0 });
    expect(etcd.leader).toBe('etcd-2');
  });

  test('prefers a member whose node is not cordoned', async () => {
    const { etcd, source, run } = setUp({ cordoned: ['etcd-1'] });
    expect(await run({ dryRun: true })).toMatchObject({
      out: 'default/etcd: leadership would be moved from etcd-0 to etcd-2\n',
    });
    expect(await run()).toMatchObject({ code: 0 });
    expect(etcd.leader).toBe('etcd-2');
    expect(source.guards.map(({ ledger }) => ledger.size)).toEqual([0]);
  });

  test('succeeds even when its Event can’t be written', async () => {
    const { run } = setUp({ unwritten: 'missing permission "create"' });
    expect(await run()).toEqual({
      code: 0,
      out: 'default/etcd: leadership moved from etcd-0 to etcd-1\n',
      err: 'etcd-guard: the Event about it could not be written: missing permission "create"\n',
    });
  });

  test.each([
    [{ to: 'etcd-0' }, 'etcd-0 leads already'],
    [{ pod: 'etcd-1' }, 'etcd-0 leads, not etcd-1'],
  ])('is not needed for %j', async (options, why) => {
    const { etcd, announced, run } = setUp();
    expect(await run(options)).toEqual({
      code: 0,
      out: `default/etcd: nothing to do: ${why}\n`,
      err: '',
    });
    expect([etcd.moves, announced]).toEqual([[], []]);
  });

  test('is only printed in a dry run', async () => {
    const { etcd, announced, run } = setUp();
    expect(await run({ yes: false, dryRun: true })).toEqual({
      code: 0,
      out: 'default/etcd: leadership would be moved from etcd-0 to etcd-1\n',
      err: '',
    });
    expect([etcd.moves, announced]).toEqual([[], []]);
  });
});

describe('the confirmation prompt', () => {
  test.each(['y', 'YES\n', ' yes '])('takes %j as yes', async (answer) => {
    const { etcd, asked, run } = setUp({ answer: () => answer });
    expect(await run({ yes: false })).toMatchObject({ code: 0 });
    expect(asked).toEqual(['Move leadership of default/etcd from etcd-0 to etcd-1? [y/N] ']);
    expect(etcd.leader).toBe('etcd-1');
  });

  test.each(['', 'n', 'yep', null])('takes %j as no', async (answer) => {
    const { etcd, run } = setUp({ answer: () => answer });
    expect(await run({ yes: false })).toEqual({
      code: 1,
      out: '',
      err: 'etcd-guard: nothing was moved\n',
    });
    expect(etcd.moves).toEqual([]);
  });

  test('is skipped with --yes', async () => {
    const { asked, run } = setUp({ answer: () => 'n' });
    expect(await run()).toMatchObject({ code: 0 });
    expect(asked).toEqual([]);
  });

  test('fails without a terminal unless --yes is given', async () => {
    const { etcd, closed, run } = setUp();
    expect(await run({ yes: false })).toEqual({
      code: 2,
      out: '',
      err: expect.stringContaining('--yes'),
    });
    expect([etcd.calls, closed()]).toEqual([[], 1]);
  });

  test('moves nothing when the leader has changed before the answer', async () => {
    const etcd = new FakeEtcd(PODS);
    const { run } = setUp({
      etcd,
      answer() {
        etcd.setLeader('etcd-2');
        return 'y';
      },
    });
    expect(await run({ yes: false })).toEqual({
      code: 1,
      out: '',
      err: 'etcd-guard: another member has become the leader; nothing was moved, try again\n',
    });
    expect(etcd.moves).toEqual([]);
  });

  test('exits with 130 on Ctrl-C', async () => {
    const fixture = setUp({
      answer() {
        fixture.stop.abort(130);
        return null;
      },
    });
    expect(await fixture.run({ yes: false })).toMatchObject({ code: 130 });
    expect(fixture.etcd.moves).toEqual([]);
  });
});

describe('choosing the EtcdGuard', () => {
  test('requires --guard when there are several', async () => {
    const { run } = setUp({ guards: ['main', 'events'] });
    expect(await run()).toEqual({
      code: 2,
      out: '',
      err: expect.stringMatching(/--guard .*main, events\n$/),
    });
  });

  test('points to the auto-made EtcdGuard while the given one awaits its first quorum', async () => {
    const metadata = { name: 'auto', namespace: 'default', uid: 'a', resourceVersion: '1' };
    const object = {
      ...guardObject({ status: { voters: 3 } }),
      metadata: { ...metadata, labels: AUTO_MADE_LABELS },
    };
    const { run } = setUp({
      guards: ['mine', 'auto'],
      found: (one) => (one.cluster.guard.name === 'auto' ? { ...one, object } : one),
    });
    expect(await run({ guard: 'mine' })).toEqual({
      code: 4,
      out: '',
      err: "etcd-guard: EtcdGuard 'mine' does not apply until it has seen a quorum: its pods are guarded by auto. Pass that name to --guard\n",
    });
  });

  test.each([
    [{}, 'no EtcdGuard in namespace default'],
    [{ pod: 'etcd-0' }, 'no EtcdGuard in namespace default'],
    [{ guard: 'events' }, "no EtcdGuard 'events' in namespace default"],
  ])('exits with 4 when there is no EtcdGuard, given %j', async (options, why) => {
    const { run } = setUp({ guards: [] });
    expect(await run(options)).toEqual({ code: 4, out: '', err: `etcd-guard: ${why}\n` });
  });

  test.each([
    [{ pod: 'web-0' }, 'no EtcdGuard with a pod web-0 in namespace default'],
    [{ guard: 'events' }, "no EtcdGuard 'events' in namespace default"],
    [{ to: 'etcd-9' }, 'default/etcd has no pod etcd-9'],
  ])('exits with 4 when nothing matches %j', async (options, why) => {
    const { run } = setUp();
    expect(await run(options)).toEqual({ code: 4, out: '', err: `etcd-guard: ${why}\n` });
  });

  test('moves nothing when two EtcdGuards select the leader’s pod', async () => {
    const { etcd, run } = setUp({ guards: ['main', 'events'] });
    expect(await run({ guard: 'main' })).toEqual({
      code: 1,
      out: '',
      err: 'etcd-guard: default/main does not select etcd-0, or another EtcdGuard does too; nothing was moved\n',
    });
    expect(etcd.moves).toEqual([]);
  });
});

describe('a hand-off that fails', () => {
  const members = [
    { pod: 'etcd-0', id: 'a1', role: 'Leader', health: 'Healthy' },
    { pod: 'etcd-1', id: 'a2', role: 'Follower', health: 'Healthy' },
  ];
  const withRecord = (one: GuardSnapshot): GuardSnapshot => ({
    ...one,
    object: { ...one.object, status: { members } },
  });
  const way = 'kubectl -n default exec etcd-0 -- etcdctl move-leader a2, which moves leadership to etcd-1.\n';

  test('prints the cause and a workaround when etcd can’t be asked', async () => {
    const fault = 'Secret default/tls does not exist';
    const { run } = setUp({
      found: (one) => withRecord({ ...one, cluster: { ...one.cluster, failure: fault } }),
    });
    const { code, err } = await run();
    expect(code).toBe(3);
    expect(err).toMatch(/^etcd-guard: default\/etcd .*: Secret default\/tls does not exist\. /);
    expect(err.endsWith(way)).toBe(true);
  });

  test('prints a workaround when no member answers from here', async () => {
    const etcd = new FakeEtcd(PODS);
    for (const pod of PODS) etcd.stop(pod);
    const { run } = setUp({ etcd, found: withRecord });
    const { code, err } = await run();
    expect(code).toBe(3);
    expect(err).toMatch(/^etcd-guard: default\/etcd .+ \(etcd-0: connection refused, .+\)\. /);
    expect(err.endsWith(way)).toBe(true);
  });

  test('exits with 3 when the leader is not known', async () => {
    const etcd = new FakeEtcd(PODS);
    etcd.stop('etcd-0');
    etcd.stop('etcd-1');
    const { code, err } = await setUp({ etcd }).run();
    expect(code).toBe(3);
    expect(err).toMatch(/^etcd-guard: leadership of default\/etcd is not moved, because the leader is not known: /);
  });

  test('exits with 1 when no other member can lead', async () => {
    const etcd = new FakeEtcd(['etcd-0']);
    const { code, err } = await setUp({ etcd }).run();
    expect(code).toBe(1);
    expect(err).toBe('etcd-guard: leadership of default/etcd was not transferred: it is the only member\n');
  });

  test.each([
    ['fails', 'leadership was not moved: '],
    ['ignores', 'leadership may or may not have moved: no quorum has confirmed etcd-1 yet'],
  ] as const)('says what is known when the fake leader is set to "%s"', async (whenMoved, words) => {
    const etcd = new FakeEtcd(PODS);
    etcd.whenMoved = whenMoved;
    const { announced, closed, run } = setUp({ etcd });
    const { code, out, err } = await run({ timeoutMs: 1 });
    expect([code, out]).toEqual([1, '']);
    expect(err.startsWith(`etcd-guard: ${words}`)).toBe(true);
    expect([announced, closed()]).toEqual([[], 1]);
  });
});
