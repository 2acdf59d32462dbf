import { describe, expect, test } from 'vitest';
import { FakeEtcd } from '../../fakes/etcd.ts';
import { PODS } from '../../faults/guarded-stateful-set.ts';
import { all, down, edit, guard, set, type Step } from '../../faults/steps.ts';
import { readReport } from './read-fake-report.ts';

const OPERATOR = { apiVersion: 'example.com/v1', kind: 'EtcdCluster', name: 'main', uid: 'uid-of-main' };
const ownedByOperator = edit('StatefulSet', 'etcd', { metadata: { ownerReferences: [OPERATOR] } });
const replacing = edit('StatefulSet', 'etcd', {
  metadata: { annotations: { 'etcd-guard.io/replace': '{"pod":"etcd-1"}' } },
});

function crashing(pod: string): Step {
  const container = {
    name: 'etcd',
    restartCount: 5,
    state: { waiting: { reason: 'CrashLoopBackOff' } },
    lastState: { terminated: { exitCode: 2 } },
  };
  return all(down(pod), edit('Pod', pod, { status: { containerStatuses: [container] } }));
}

function removed(...pods: readonly string[]): Step {
  const removeMembers: Step = (guarded) => (guarded.etcd = new FakeEtcd(PODS.filter((pod) => !pods.includes(pod))));
  return all(...pods.map(crashing), removeMembers);
}

async function readNotes(...steps: readonly Step[]): Promise<string> {
  return (await readReport(steps)).notes.join('\n');
}

async function readDenial(...steps: readonly Step[]): Promise<string | undefined> {
  return (await readReport(steps)).item.pods.at(-1)?.message;
}

describe('for a pod whose member was removed, status', () => {
  test('advises waiting and then replace, instead of a scale-up', async () => {
    const notes = await readNotes(removed('etcd-1'));
    expect(notes).toMatch(/Next: wait for etcd-1 to join again.*`etcd-guard replace etcd-1 -n default`/);
    expect(notes).not.toMatch(/#add-a-member|shrink/);
  });

  test('says first to finish a shrink, if the pod has the highest ordinal', async () => {
    expect(await readNotes(removed('etcd-2'))).toMatch(/#shrink-an-etcd-cluster.*`etcd-guard replace etcd-2 /);
  });

  test.each<[string, Step]>([
    ['a scale-up from one member', all(removed('etcd-1', 'etcd-2'), guard({ status: { voters: 1 } }))],
    ['a scale-up that has reached two members', all(removed('etcd-2'), guard({ status: { voters: 2 } }))],
    ['a scale-down', all(removed('etcd-2'), set({ replicas: 2 }), guard({ spec: { members: { voters: 3 } } }))],
    ["an operator's StatefulSet", all(removed('etcd-1'), ownedByOperator)],
  ])('does not name replace for %s', async (_, step) => {
    const notes = await readNotes(step);
    expect(notes).toContain('no member');
    expect(notes).not.toContain('etcd-guard replace');
  });

  test('does not advise waiting during its replacement', async () => {
    expect(await readNotes(removed('etcd-1'), replacing)).not.toContain('join again');
  });

  test("and the denial of another pod agree, also for an operator's StatefulSet", async () => {
    expect(await readDenial(removed('etcd-1'))).toContain('etcd-guard replace etcd-1 -n default');
    expect(await readDenial(removed('etcd-1'), ownedByOperator)).toMatch(/^(?!.*etcd-guard replace).*join again/s);
  });
});

describe('for a member that crashes, status', () => {
  const STEPS = /`kubectl logs etcd-1 -c etcd -n default`\. Only if .* damaged.*`etcd-guard replace etcd-1 -n default`/;

  test('advises reading its log, and replace if its data is damaged', async () => {
    expect(await readNotes(crashing('etcd-1'))).toMatch(STEPS);
  });

  test('has the same steps where etcd is out of reach, from the stored status', async () => {
    const { conditions = [] } = (await readReport([crashing('etcd-1')])).item.status;
    const stored = guard({ status: { conditions: conditions.map((condition) => ({ ...condition })) } });
    const { item, notes } = await readReport([stored, ...PODS.map(down)], 'auto');
    expect(item.recorded).toBeDefined();
    expect(notes.join('\n')).toMatch(STEPS);
  });

  test("leaves the replacement in an operator's StatefulSet to that operator", async () => {
    expect(await readNotes(crashing('etcd-1'), ownedByOperator)).toMatch(
      /kubectl logs .* operator of EtcdCluster main/,
    );
  });

  test.each<[string, Step]>([
    ['during its replacement', all(crashing('etcd-1'), replacing)],
    ['without a quorum', all(crashing('etcd-1'), crashing('etcd-2'))],
    ['if it only does not answer, as while its node reboots', down('etcd-1')],
  ])('has no such steps %s', async (_, step) => {
    expect(await readNotes(step)).not.toMatch(/kubectl logs|damaged/);
  });
});
