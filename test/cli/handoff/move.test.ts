import { describe, expect, test } from 'vitest';
import { buildClusterView } from '../../../src/decision/cluster-view.ts';
import type { GuardedCluster } from '../../../src/webhook/admission/guard-source.ts';
import { CommandError } from '../../../src/cli/command.ts';
import { executeMove, type MoveOptions } from '../../../src/cli/handoff/move.ts';
import { planMove, type Plan, type MoveRequest } from '../../../src/cli/handoff/plan.ts';
import type { Reservation } from '../../../src/decision/situation.ts';
import { EtcdRequestError } from '../../../src/etcd/types.ts';
import { FakeEtcd } from '../../fakes/etcd.ts';
import { loadedGuard, createSource } from '../../fakes/guards.ts';

const PODS = ['etcd-0', 'etcd-1', 'etcd-2'];
const ANYBODY: MoveRequest = { pod: null, to: null };

const STAYS = 'leadership of default/etcd was not transferred';

function refusal(exitCode: number, message: string) {
  return { exitCode, message };
}

/** etcd-0 leads. */
function setUp(etcd = new FakeEtcd(PODS)) {
  const source = createSource(etcd, loadedGuard({ pods: etcd.members.map(({ pod }) => pod) }));
  const [guard] = source.guards;
  if (guard === undefined) throw new Error('there is one');
  const read = (pod = 'etcd-0'): GuardedCluster => guard.clusterFor(pod);
  const plan = async (wanted: MoveRequest = ANYBODY, cluster = read()): Promise<Plan> => {
    // Only a member that hangs uses this time, and it uses all of it.
    const answers = await etcd.ask(cluster.endpoints, 10);
    const round = { answers, view: buildClusterView(cluster, answers) };
    return planMove(wanted, { cluster, object: { metadata: {} }, kubectl: 'kubectl' }, round);
  };
  return { etcd, ledger: guard.ledger, read, plan };
}

function buildMoveOptions({ read, plan }: ReturnType<typeof setUp>, more: Partial<MoveOptions> = {}): MoveOptions {
  return {
    async replan() {
      const cluster = read();
      const made = await plan(ANYBODY, cluster);
      if (made.kind !== 'move') throw new Error(made.kind);
      return { cluster, plan: made };
    },
    timeoutMs: 60_000,
    stop: new AbortController().signal,
    ...more,
  };
}

describe('planning a hand-off', () => {
  test('chooses the successor that the webhook would choose', async () => {
    const fixture = setUp();
    expect(await fixture.plan()).toMatchObject({
      kind: 'move',
      from: { pod: 'etcd-0' },
      to: { pod: 'etcd-1' },
    });
    const first = fixture.etcd.members[1];
    if (first !== undefined) first.lagEntries = 5;
    expect(await fixture.plan()).toMatchObject({ to: { pod: 'etcd-2' } });
    expect(await fixture.plan({ pod: 'etcd-0', to: 'etcd-1' })).toMatchObject({
      to: { pod: 'etcd-1' },
    });
  });

  test('has nothing to do when another pod leads', async () => {
    const { plan } = setUp();
    expect(await plan({ pod: 'etcd-1', to: null })).toEqual({ kind: 'done', leader: 'etcd-0' });
  });

  test('has nothing to do when the requested member already leads', async () => {
    const { plan } = setUp();
    const done = { kind: 'done', leader: 'etcd-0' };
    expect(await plan({ pod: null, to: 'etcd-0' })).toEqual(done);
    expect(await plan({ pod: 'etcd-1', to: 'etcd-0' })).toEqual(done);
  });

  test('fails for a pod that does not exist, whoever leads', async () => {
    const { plan } = setUp();
    const none = refusal(4, 'default/etcd has no pod etcd-9');
    await expect(plan({ pod: null, to: 'etcd-9' })).rejects.toMatchObject(none);
    await expect(plan({ pod: 'etcd-1', to: 'etcd-9' })).rejects.toMatchObject(none);
    await expect(plan({ pod: 'etcd-9', to: null })).rejects.toMatchObject(none);
  });

  test('still plans a move when only a bare quorum is healthy', async () => {
    const { etcd, plan } = setUp();
    const member = etcd.members[1];
    if (member !== undefined) member.running = false;
    expect(await plan()).toMatchObject({ kind: 'move', to: { pod: 'etcd-2' } });
  });

  test('does not choose an unhealthy, reserved or unknown member, or a learner', async () => {
    const fixture = setUp(new FakeEtcd(PODS, ['etcd-3']));
    const silent = fixture.etcd.members[1];
    if (silent !== undefined) silent.reach = 'hangs';
    const held = fixture.read('etcd-2');
    await held.reserve({
      reason: 'Spared',
      by: 'alice',
      gracePeriodSeconds: null,
      handOffTo: null,
    });
    await expect(fixture.plan()).rejects.toThrow(
      /: no other member can lead: etcd-1 \(.+\), etcd-2 \(its deletion was allowed 0 s ago; .+ in 1\d\d s\), etcd-3 \(a learner\)$/,
    );
    await expect(fixture.plan({ pod: null, to: 'etcd-3' })).rejects.toMatchObject({
      exitCode: 1,
      message: expect.stringContaining(': etcd-3 (a learner)'),
    });
    await expect(fixture.plan({ pod: null, to: 'web-0' })).rejects.toMatchObject(
      refusal(4, 'default/etcd has no pod web-0'),
    );
  });

  test('does not choose a member whose PVC is being deleted', async () => {
    const { read, plan } = setUp();
    const dataAtRisk = 'on its PVC, which is being deleted';
    const pods = read().pods.map((pod) => (pod.name === 'etcd-1' ? { ...pod, dataAtRisk } : pod));
    const cluster = { ...read(), pods };
    expect(await plan(ANYBODY, cluster)).toMatchObject({ to: { pod: 'etcd-2' } });
    await expect(plan({ pod: null, to: 'etcd-1' }, cluster)).rejects.toMatchObject({
      exitCode: 1,
      message: expect.stringContaining(`: etcd-1 (its data is ${dataAtRisk})`),
    });
  });

  test('fails while another hand-off is under way', async () => {
    const { etcd, plan, read } = setUp();
    const handOffTo = etcd.members[1]?.id ?? null;
    await read().reserve({ reason: 'Spared', by: 'a', gracePeriodSeconds: null, handOffTo });
    await expect(plan()).rejects.toMatchObject(
      refusal(1, `${STAYS}: a leadership transfer from etcd-0 is already in progress (for 0 s); try again later`),
    );
  });

  test('fails when the leader is already being deleted', async () => {
    const { plan, read } = setUp();
    const cluster = read();
    const pods = cluster.pods.map((pod) => ({ ...pod, terminating: pod.name === 'etcd-0' }));
    await expect(plan(ANYBODY, { ...cluster, pods })).rejects.toThrow(
      `${STAYS}: etcd-0 is the leader, but is already being deleted; when it has stopped, another member becomes the leader`,
    );
  });

  test('fails when the leader is not known', async () => {
    const { etcd, plan } = setUp();
    for (const member of etcd.members.slice(1)) member.reach = 'hangs';
    await expect(plan()).rejects.toMatchObject({
      exitCode: 3,
      message: expect.stringContaining('is not moved, because the leader is not known: '),
    });
    for (const member of etcd.members) member.reach = 'hangs';
    await expect(plan()).rejects.toMatchObject({
      exitCode: 3,
      message: expect.stringContaining("can't be reached from here: "),
    });
  });

  test('fails when the leader does not answer', async () => {
    const { etcd, plan } = setUp();
    const leader = etcd.members[0];
    if (leader !== undefined) leader.reach = 'hangs';
    await expect(plan()).rejects.toThrow(
      /: etcd-0 leads but does not answer \(.+\), and only the leader can transfer leadership/,
    );
  });
});

describe('a move', () => {
  /** For tests in which the timeout has to expire. No test depends on finishing before a timeout. */
  const TIMES_OUT = { timeoutMs: 1 };

  test('holds a reservation while it runs, and releases it afterwards', async () => {
    const fixture = setUp();
    const seen: (readonly Reservation[])[] = [];
    fixture.etcd.hold = (call, at) => {
      if (call === 'moveLeader' && at === 'start') seen.push(fixture.read().reservations);
    };
    expect(await executeMove(buildMoveOptions(fixture))).toBe('etcd-1');
    expect(fixture.etcd.moves).toEqual(['etcd-1']);
    const handOffTo = fixture.etcd.members[1]?.id;
    // A delete of the pod that comes meanwhile may be allowed by this reason.
    const entry = { pod: 'etcd-0', isForTarget: true, reason: 'Spared', handOffTo };
    expect(seen).toMatchObject([[entry]]);
    expect(fixture.ledger.size).toBe(0);
  });

  test('succeeds when its answer is lost', async () => {
    const fixture = setUp();
    fixture.etcd.whenMoved = 'losesItsAnswer';
    expect(await executeMove(buildMoveOptions(fixture, TIMES_OUT))).toBe('etcd-1');
    expect(fixture.ledger.size).toBe(0);
  });

  test.each(['fails', 'hangs', 'ignores'] as const)(
    'throws and leaves no reservation when the fake leader is set to "%s"',
    async (whenMoved) => {
      const fixture = setUp();
      fixture.etcd.whenMoved = whenMoved;
      await expect(executeMove(buildMoveOptions(fixture, TIMES_OUT))).rejects.toThrow(
        whenMoved === 'ignores' ? CommandError : EtcdRequestError,
      );
      expect(fixture.ledger.size).toBe(0);
    },
  );

  test('is planned again when somebody else reserves first', async () => {
    const fixture = setUp();
    const moving = buildMoveOptions(fixture);
    const replan: MoveOptions['replan'] = async () => {
      const planned = await moving.replan();
      if (fixture.ledger.size === 0) {
        const other = fixture.read('etcd-1');
        await other.reserve({
          reason: 'Spared',
          by: 'alice',
          gracePeriodSeconds: null,
          handOffTo: null,
        });
      }
      return planned;
    };
    expect(await executeMove({ ...moving, replan })).toBe('etcd-2');
  });

  test('does not begin after an interrupt', async () => {
    const fixture = setUp();
    await expect(executeMove(buildMoveOptions(fixture, { stop: AbortSignal.abort() }))).rejects.toThrow(
      'it was interrupted before the move',
    );
    expect(fixture.etcd.moves).toEqual([]);
    expect(fixture.ledger.size).toBe(0);
  });
});
