import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { ClusterReader } from '../../../src/kubernetes/guards/cluster-reader.ts';
import { KubernetesSource } from '../../../src/kubernetes/guards/kubernetes-source.ts';
import { FakeEtcd } from '../../fakes/etcd.ts';
import { FakeKubernetes } from '../../fakes/fake-kubernetes.ts';
import { guardObject, podObject } from '../../fakes/kubernetes-objects.ts';
import type { RequestOptions } from '../../fakes/requests.ts';
import type { KubernetesObject, Resource, WriteOptions } from '../../../src/kubernetes/api/api.ts';
import { buildDeletion, reviewInFakeTime } from './reviewing.ts';

const PODS = ['etcd-0', 'etcd-1', 'etcd-2'];
const POLICY = { unknown: 'AllowUntilSeen' };

let etcd: FakeEtcd;
let api: FakeKubernetes;
let readers: ClusterReader[];

beforeEach(() => {
  vi.useFakeTimers({ now: Date.parse('2026-03-04T05:06:07.000Z') });
  readers = [];
  etcd = new FakeEtcd(PODS);
  useApi(new FakeKubernetes());
});
afterEach(() => {
  for (const reader of readers) reader.close();
  vi.useRealTimers();
});

function useApi(next: FakeKubernetes): void {
  api = next;
  api.put(guardObject({ spec: { policy: POLICY } }));
  for (const pod of PODS) api.put(podObject(pod));
}

/** By a replica that has just started, and so remembers nothing. */
async function getVerdict(name: string, request: RequestOptions = {}) {
  const reader = new ClusterReader({
    api,
    connect: () => etcd,
    nowMs: () => Date.now(),
    onView: () => undefined,
  });
  readers.push(reader);
  return (await reviewInFakeTime(new KubernetesSource(reader), buildDeletion(api.at('Pod', name), request))).verdict;
}

async function getOutcome(name: string, request: RequestOptions = {}): Promise<string> {
  const { kind, reason } = await getVerdict(name, request);
  return `${kind} ${reason}`;
}

function silenceAll(): void {
  for (const pod of PODS) etcd.stop(pod);
}

function readStatus(): Readonly<Record<string, unknown>> {
  return { ...Object(api.at('EtcdGuard', 'etcd')['status']) };
}

describe('an EtcdGuard that has never seen a quorum', () => {
  test('allows a deletion that it can’t judge, with a warning and a reservation', async () => {
    silenceAll();
    const verdict = await getVerdict('etcd-0');
    expect(verdict).toMatchObject({ kind: 'allow', reason: 'Unverifiable' });
    expect(verdict.warnings.join()).toMatch(/^EtcdGuard default\/etcd is not enforcing yet: /);
    expect(verdict.warnings.every((text) => text.length <= 256)).toBe(true);
    expect(Object(readStatus()['disruptedPods'])).toMatchObject({
      [api.at('Pod', 'etcd-0').metadata.uid]: { reason: 'Unverifiable' },
    });
    expect(await getOutcome('etcd-1')).toBe('allow Unverifiable');
  });

  test('allows a deletion when a Secret is missing', async () => {
    const members = { tls: { secretName: 'etcd-tls' } };
    api.put(guardObject({ spec: { members, policy: POLICY } }));
    expect(await getOutcome('etcd-0')).toBe('allow Unverifiable');
    api.put(guardObject({ spec: { members, policy: POLICY }, status: { voters: 3 } }));
    expect(await getOutcome('etcd-0')).toBe('deny Unverifiable');
  });

  test('refuses when etcd can’t be asked only because of a timeout', async () => {
    etcd.hold = () => new Promise(() => undefined);
    expect(await getOutcome('etcd-0')).toBe('deny Unverifiable');
    const members = { tls: { secretName: 'etcd-tls' } };
    api.put(guardObject({ spec: { members, policy: POLICY } }));
    api.fault = ({ plural }) => (plural === 'secrets' ? 'hangs' : null);
    expect(await getOutcome('etcd-0')).toBe('deny Unverifiable');
  });

  test('refuses to delete a leader that etcd has just named, although later reads fail', async () => {
    api.put(guardObject({ spec: { policy: { unknown: 'Allow' } } }));
    api.hold = ({ verb }, at) => {
      if (verb === 'replace' && at === 'end') api.fault = () => 'hangs';
    };
    expect(await getOutcome('etcd-0')).toBe('deny LeaderProtected');
  });

  test.each([
    ['refusing to delete the leader', 'etcd-0', 'deny LeaderProtected'],
    ['allowing a follower’s deletion', 'etcd-2', 'allow Spared'],
  ])('is in force from its first review on, after %s', async (_, pod, first) => {
    expect(await getOutcome(pod)).toBe(first);
    expect(readStatus()).toMatchObject({ quorumSeenTime: '2026-03-04T05:06:07.000Z' });
    silenceAll();
    expect(await getOutcome('etcd-1')).toBe('deny Unverifiable');
  });

  test('refuses when another replica sees a quorum during the review', async () => {
    silenceAll();
    etcd.hold = (_, at) => {
      if (at === 'end') api.put({ ...api.at('EtcdGuard', 'etcd'), status: { quorumSeenTime: 'now' } });
    };
    expect(await getOutcome('etcd-0')).toBe('deny Unverifiable');
  });

  test('writes nothing in a dry run', async () => {
    expect(await getOutcome('etcd-0', { dryRun: true })).toBe('deny LeaderProtected');
    silenceAll();
    expect(await getOutcome('etcd-0', { dryRun: true })).toBe('allow Unverifiable');
    expect(api.calls.filter(({ verb }) => verb === 'replace')).toEqual([]);
  });

  test('judges by etcd’s answers when quorumSeenTime can’t be stored', async () => {
    useApi(
      new (class extends FakeKubernetes {
        override replace<T extends KubernetesObject>(resource: Resource<T>, object: T, options: WriteOptions) {
          const { quorumSeenTime: _, ...known } = { ...Object(object['status']) };
          return super.replace(resource, { ...object, status: known }, options);
        }
      })(),
    );
    expect(await getOutcome('etcd-0')).toBe('deny LeaderProtected');
    expect(await getOutcome('etcd-2')).toBe('allow Spared');
  });
});

describe('a pod without any sign of etcd', () => {
  const labels = { app: 'web' };
  const pod = podObject('web-0', { labels, spec: { containers: [{ name: 'web', ports: [] }] } });
  const selector = { matchLabels: labels };

  test('is not a member while its EtcdGuard has never seen a quorum', async () => {
    api.put(guardObject({ spec: { selector, inject: { readinessGate: true } } }));
    api.put(pod);
    expect(await getOutcome('web-0')).toBe('allow NotAMember');
  });

  test('may be a member once its EtcdGuard has seen a quorum', async () => {
    api.put(guardObject({ spec: { selector }, status: { quorumSeenTime: '2026-03-04T05:06:07Z' } }));
    api.put(pod);
    expect(await getOutcome('web-0')).toBe('deny Unverifiable');
  });
});
