import { describe, expect, test } from 'vitest';
import type { GuardLookup } from '../../../src/webhook/admission/guard-source.ts';
import { KubernetesSource } from '../../../src/kubernetes/guards/kubernetes-source.ts';
import { eviction } from '../../fakes/requests.ts';
import { GuardedStatefulSet } from '../../faults/guarded-stateful-set.ts';
import { crashed, edit, guard, node, oneDown, type Step } from '../../faults/steps.ts';
import { reviewPod } from './reviewing.ts';

const restarted = edit('Pod', 'etcd-2', { status: { containerStatuses: [{ name: 'etcd', state: { running: {} } }] } });

describe.each<GuardLookup>(['list', 'name'])(
  'a reservation that was not used, with EtcdGuards read by %s',
  (lookup) => {
    /** etcd-1 has the reservation. */
    async function setUp() {
      const guarded = new GuardedStatefulSet();
      const apply = (...steps: readonly Step[]) => steps.map((step) => step(guarded));
      const evict = async (pod: string) => {
        const { verdict } = await reviewPod(new KubernetesSource(guarded.reader, lookup), eviction(pod));
        return `${verdict.kind} ${verdict.reason}`;
      };
      /** Runs `action` after the next review has read the pods, and before etcd answers that review. */
      const beforeQuery = (action: () => unknown) => {
        guarded.etcd.hold = async () => {
          guarded.etcd.hold = () => undefined;
          await action();
        };
      };
      apply(node(true));
      expect(await evict('etcd-1')).toBe('allow Spared');
      return { guarded, apply, evict, beforeQuery };
    }

    test('is reused without a write while a PDB holds the drain up', async () => {
      const { guarded, evict } = await setUp();
      const before = guarded.api.at('EtcdGuard', 'etcd');
      for (let retry = 0; retry < 3; retry += 1) expect(await evict('etcd-1')).toBe('allow Spared');
      expect(guarded.api.at('EtcdGuard', 'etcd')).toEqual(before);
    });

    test('is reused without a write if the status changes during the review', async () => {
      const { guarded, apply, evict, beforeQuery } = await setUp();
      let before: unknown;
      beforeQuery(() => {
        apply(guard({ status: { lastCheckTime: new Date().toISOString() } }));
        before = guarded.api.at('EtcdGuard', 'etcd');
      });
      expect(await evict('etcd-1')).toBe('allow Spared');
      expect(guarded.api.at('EtcdGuard', 'etcd')).toEqual(before);
    });

    test.each<[string, readonly Step[]]>([
      ['is reserved', [restarted]],
      [
        'is terminating, and its reservation has been dropped',
        [
          edit('Pod', 'etcd-2', { metadata: { deletionTimestamp: '2026-03-04T05:06:07Z' } }),
          guard({ status: { disruptedPods: { 'uid-of-etcd-2': null } } }),
        ],
      ],
    ])('is not reused if a member crashes and restarts during the review, and %s', async (_, laterSteps) => {
      const { guarded, apply, evict, beforeQuery } = await setUp();
      const verdicts: string[] = [];
      beforeQuery(async () => {
        apply(oneDown, crashed);
        verdicts.push(await evict('etcd-2'));
        guarded.etcd.start('etcd-2');
        apply(...laterSteps);
      });
      verdicts.push(await evict('etcd-1'));
      expect(verdicts).toEqual(['allow KnownDown', 'deny QuorumAtRisk']);
    });

    test("is not reused if another member's PVC is reserved during the review", async () => {
      const { guarded, evict, beforeQuery } = await setUp();
      beforeQuery(() => guarded.reserve('etcd-2', { claim: 'data-etcd-2' }));
      expect(await evict('etcd-1')).toBe('deny QuorumAtRisk');
    });

    test('keeps a crashed member that has restarted and been counted on before its own reservation is written', async () => {
      const { guarded, apply, evict } = await setUp();
      const verdicts: string[] = [];
      apply(oneDown, crashed);
      guarded.api.hold = async ({ verb }) => {
        if (verb !== 'replace') return;
        guarded.api.hold = () => undefined;
        guarded.etcd.start('etcd-2');
        verdicts.push(await evict('etcd-1'));
      };
      verdicts.push(await evict('etcd-2'));
      expect(verdicts).toEqual(['allow Spared', 'deny QuorumAtRisk']);
    });
  },
);
