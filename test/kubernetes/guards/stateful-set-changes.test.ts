import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { ApiError } from '../../../src/kubernetes/api/api.ts';
import { ClusterReader } from '../../../src/kubernetes/guards/cluster-reader.ts';
import { KubernetesSource } from '../../../src/kubernetes/guards/kubernetes-source.ts';
import type { GuardedRequest } from '../../../src/webhook/admission/request.ts';
import { FakeEtcd } from '../../fakes/etcd.ts';
import { FakeKubernetes } from '../../fakes/fake-kubernetes.ts';
import {
  claimingSpec,
  claimObject,
  configFileObject,
  configFileSpec,
  guardObject,
  podObject,
  recordClaims,
  statefulSetObject,
  type PodOptions,
} from '../../fakes/kubernetes-objects.ts';
import { eviction } from '../../fakes/requests.ts';
import { buildDeletion, reviewInFakeTime } from './reviewing.ts';

const PODS = ['etcd-0', 'etcd-1', 'etcd-2'];
const EMPTY_DIR = { name: 'data', emptyDir: {} };
const FORMER_SET = { kind: 'StatefulSet', name: 'etcd', uid: 'uid-of-the-former-set' };

type BuildSpec = (pod: string) => NonNullable<PodOptions['spec']>;
const onEmptyDir: BuildSpec = (pod) => ({ ...claimingSpec(pod), volumes: [EMPTY_DIR] });

let etcd: FakeEtcd;
let api: FakeKubernetes;

beforeEach(() => void vi.useFakeTimers({ now: Date.parse('2026-03-04T05:06:07.000Z') }));
afterEach(() => void vi.useRealTimers());

function start(pods: readonly string[], buildSpec: BuildSpec, policy: object, options: PodOptions = {}): void {
  etcd = new FakeEtcd(pods);
  api = new FakeKubernetes(
    guardObject({ spec: { policy }, status: { volumes: recordClaims(pods) } }),
    statefulSetObject('etcd', pods.length),
    ...pods.map((pod) => podObject(pod, { owner: 'etcd', spec: buildSpec(pod), ...options })),
    ...pods.map((pod) => claimObject(`data-${pod}`)),
  );
}

async function review(request: GuardedRequest): Promise<string> {
  const reader = new ClusterReader({ api, connect: () => etcd, nowMs: () => Date.now(), onView: () => undefined });
  const { verdict } = await reviewInFakeTime(new KubernetesSource(reader), request);
  reader.close();
  return `${verdict.kind} ${verdict.reason}: ${verdict.message}`;
}

function reviewDeletion(pod: string): Promise<string> {
  return review(buildDeletion(api.at('Pod', pod)));
}

function scaleToZero(buildSpec: BuildSpec, policy: object = {}): void {
  start(PODS, buildSpec, { shutdown: 'Allow', ...policy });
  api.put(statefulSetObject('etcd', 0));
  api.remove('Pod', 'etcd-2');
  etcd.stop('etcd-2');
}

function holdRollout(buildSpec: BuildSpec, status: PodOptions['status'] = {}): void {
  const labels = { app: 'etcd', 'controller-revision-hash': 'old' };
  start(PODS, buildSpec, {}, { labels });
  api.put(podObject('etcd-0', { owner: 'etcd', labels, spec: buildSpec('etcd-0'), status }));
  const spec = { replicas: 3, updateStrategy: { type: 'RollingUpdate' } };
  api.put({ ...statefulSetObject('etcd', 3), spec, status: { updateRevision: 'new' } });
  etcd.stop('etcd-0');
}

const inState = (state: object, phase: string) => ({ phase, containerStatuses: [{ name: 'etcd', state }] });

describe('at 0 replicas, with etcd-2 gone already, the deletion of etcd-1', () => {
  test('is denied on emptyDirs, with the ways back and on', async () => {
    scaleToZero(onEmptyDir);
    const denial = await reviewDeletion('etcd-1');
    expect(denial).toMatch(/^deny QuorumAtRisk/);
    expect(denial).toContain('\n  kubectl scale statefulset etcd -n default --current-replicas=0 --replicas=3\n');
    expect(denial).toMatch(/lose its data.*\n {2}kubectl patch etcdguard etcd .*"suspend":true.* && kubectl annotate/);
  });

  test('is allowed on PVCs', async () => {
    scaleToZero(claimingSpec);
    expect(await reviewDeletion('etcd-1')).toMatch(/^allow Suspended/);
  });

  test('is denied on emptyDirs with quorum: Warn', async () => {
    scaleToZero(onEmptyDir, { quorum: 'Warn' });
    expect(await reviewDeletion('etcd-1')).toMatch(/^deny QuorumAtRisk/);
  });

  test('is allowed on emptyDirs with quorum: Warn and no deletion protection', async () => {
    scaleToZero(onEmptyDir, { quorum: 'Warn', deletionProtection: false });
    expect(await reviewDeletion('etcd-1')).toMatch(/^allow Suspended/);
  });

  test('is denied if its PVC is deleted with it', async () => {
    scaleToZero(claimingSpec);
    api.put(claimObject('data-etcd-1', { owner: { kind: 'Pod', name: 'etcd-1', uid: 'uid-of-etcd-1' } }));
    expect(await reviewDeletion('etcd-1')).toMatch(/^deny QuorumAtRisk/);
  });

  test.each([
    [true, /^allow Suspended/],
    [false, /^deny QuorumAtRisk/],
  ])('with a deleted owner of its PVC and deletionProtection: %s is %s', async (deletionProtection, verdict) => {
    scaleToZero(claimingSpec, { deletionProtection });
    api.put(claimObject('data-etcd-1', { owner: FORMER_SET }));
    expect(await reviewDeletion('etcd-1')).toMatch(verdict);
  });

  test.each([
    ['timeout', /^deny QuorumAtRisk/],
    ['forbidden', /^allow Suspended/],
  ] as const)('with the error %s for the config file is %s', async (code, verdict) => {
    scaleToZero(configFileSpec);
    api.put(configFileObject('/data/etcd'));
    expect(await reviewDeletion('etcd-1')).toMatch(/^allow Suspended/);
    api.put(guardObject({ spec: { policy: { shutdown: 'Allow' } }, status: {} }));
    api.fault = ({ plural }) => (plural === 'configmaps' ? new ApiError(code, 'not read') : null);
    expect(await reviewDeletion('etcd-1')).toMatch(verdict);
  });
});

describe('a rollout that is held up by etcd-0, which has the old template', () => {
  const ADVICE =
    /if the new template fixes etcd-0.*\n {2}kubectl patch statefulset etcd .*"partition":0.* && kubectl delete pod etcd-0 /;

  test('gets the commands that update etcd-0, although its container runs', async () => {
    holdRollout(claimingSpec);
    expect(await reviewDeletion('etcd-2')).toMatch(ADVICE);
  });

  test('gets them on an emptyDir if nothing has ever run in etcd-0', async () => {
    holdRollout(onEmptyDir, inState({ waiting: { reason: 'ImagePullBackOff' } }, 'Pending'));
    expect(await reviewDeletion('etcd-2')).toMatch(ADVICE);
  });

  test.each([
    ['runs', {}],
    ['has crashed', inState({ terminated: { exitCode: 1 } }, 'Running')],
  ])('does not get them if etcd-0 %s on an emptyDir', async (_, status) => {
    holdRollout(onEmptyDir, status);
    const denial = await reviewDeletion('etcd-2');
    expect(denial).toMatch(/^deny QuorumAtRisk/);
    expect(denial).not.toContain('new template');
  });

  test('does not get them if the PVC of etcd-0 is Terminating', async () => {
    holdRollout(claimingSpec);
    api.put(claimObject('data-etcd-0', { terminating: true }));
    const denial = await reviewDeletion('etcd-2');
    expect(denial).toMatch(/^deny QuorumAtRisk/);
    expect(denial).not.toContain('new template');
  });
});

test("the eviction of an only member whose PVC's owner is deleted is allowed after the step in its denial", async () => {
  start(['etcd-0'], claimingSpec, { quorum: 'Warn' });
  api.put(claimObject('data-etcd-0', { owner: FORMER_SET }));
  const denial = await review(eviction('etcd-0'));
  expect(denial).toMatch(/^deny .*\nNext: [^\n]*\n {2}kubectl patch pvc data-etcd-0 [^\n]*"ownerReferences":null/s);
  expect(denial).not.toMatch(/add members|break-glass/);
  api.put(claimObject('data-etcd-0'));
  expect(await review(eviction('etcd-0'))).toMatch(/^allow/);
});
