import { readFileSync, writeFileSync } from 'node:fs';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { deadlineFor } from '../../../src/webhook/admission/deadline.ts';
import { reviewRequest } from '../../../src/webhook/admission/review.ts';
import type { GuardedRequest } from '../../../src/webhook/admission/request.ts';
import { decodePod } from '../../../src/pods/pod.ts';
import { ApiError } from '../../../src/cluster/api/api.ts';
import { ClusterReader } from '../../../src/cluster/guards/cluster-reader.ts';
import { KubernetesSource } from '../../../src/cluster/guards/kubernetes-source.ts';
import { FakeEtcd } from '../../fakes/etcd.ts';
import { FakeKubernetes } from '../../fakes/fake-kubernetes.ts';
import { knownGuards, statusWith } from '../../fakes/known-guards.ts';
import {
  claimingSpec,
  claimObject,
  guardObject,
  nodeObject,
  podObject,
  secretObject,
  statefulSetObject,
} from '../../fakes/kubernetes-objects.ts';
import { deletion, eviction } from '../../fakes/requests.ts';

const PAGE = new URL('../../../docs/adr/0008-live-reads.md', import.meta.url);
const TABLE = /(^\| review \| .*\n\|[-|]+\|\n)(?:\|.*\n)*/m;

const PODS = ['etcd-0', 'etcd-1', 'etcd-2'];
const CONTROLLER = 'system:serviceaccount:kube-system:statefulset-controller';
/** How long each call takes: those that begin at one moment are made side by side. */
const CALL_MS = 10;

/** etcd-0 leads. */
let etcd: FakeEtcd;
let api: FakeKubernetes;
let reader: ClusterReader;
let source: KubernetesSource;
/** What was begun, by when. */
let begun: Map<number, string[]>;

function takesTime(name: string, at: 'start' | 'end'): Promise<void> | void {
  if (at === 'end') return;
  const now = performance.now();
  begun.set(now, [...(begun.get(now) ?? []), name]);
  return new Promise((resolve) => setTimeout(resolve, CALL_MS));
}

beforeEach(() => {
  vi.useFakeTimers({ now: Date.parse('2026-03-04T05:06:07.000Z') });
  begun = new Map();
  etcd = new FakeEtcd(PODS);
  etcd.hold = (call, at) => takesTime(`*${call}*`, at);
  api = new FakeKubernetes(
    guardObject({ status: { ...statusWith(PODS), leader: 'etcd-0' } }),
    ...PODS.map((pod) => podObject(pod)),
    ...PODS.map((pod) => nodeObject(`node-of-${pod}`)),
  );
  api.hold = (call, at) => takesTime(`${call.verb} ${call.plural}`, at);
  const connect = () => etcd;
  reader = new ClusterReader({ api, connect, nowMs: () => Date.now(), viewed: () => undefined });
  source = new KubernetesSource(reader, knownGuards(api));
});
afterEach(() => {
  reader.close();
  vi.useRealTimers();
});

/** A DELETE with the pod as the API server has it. */
function deleting(name: string, user = 'alice'): GuardedRequest {
  const pod = decodePod(api.at('Pod', name));
  if (pod === null) throw new Error('a pod needs a name');
  const asked = deletion(name, { user: { name: user, groups: [] } });
  return { ...asked, pod };
}

/** Its container waits to be started again, and its member is silent. */
function goesDown(name: string, spec: Readonly<Record<string, unknown>> = {}): void {
  const waiting = { name: 'etcd', state: { waiting: { reason: 'CrashLoopBackOff' } } };
  api.put(podObject(name, { spec, status: { containerStatuses: [waiting] } }));
  etcd.stop(name);
}

const monotonicMs = (): number => performance.now();

/** The verdict, and all requests, in the order in which they wait for each other. */
async function outcomeOf(request: GuardedRequest): Promise<readonly [string, string]> {
  begun.clear();
  const context = { guards: source, nowMs: () => Date.now() };
  const judged = reviewRequest(request, context, deadlineFor(10_000, monotonicMs(), monotonicMs));
  await vi.advanceTimersByTimeAsync(2_000);
  const { verdict } = await judged;
  const stages = [...begun.values()].map((calls) => sideBySide(calls).join(' + '));
  return [`${verdict.kind} ${verdict.reason}`, stages.join(' → ')];
}

function sideBySide(calls: readonly string[]): readonly string[] {
  return [...Map.groupBy(calls.toSorted(), (call) => call)].map(([call, { length }]) =>
    length === 1 ? call : `${length} × ${call}`,
  );
}

interface Row {
  readonly review: string;
  readonly verdict: string;
  /** Requests to the API server by their verbs, those to etcd in asterisks. */
  readonly makes: string;
  readonly of: () => GuardedRequest | Promise<GuardedRequest>;
}

const CONFIGURED = {
  volumes: [{ name: 'config', configMap: { name: 'etcd' } }],
  containers: [
    {
      name: 'etcd',
      args: ['--config-file=/etc/etcd/etcd.yaml'],
      volumeMounts: [{ name: 'config', mountPath: '/etc/etcd' }],
    },
  ],
};

const READ = 'get etcdguards + get namespaces → 3 × get pods';
const EVICTED = 'get etcdguards → get pods → get namespaces + 3 × get pods';
/** Where a decision needs all pods. */
const LISTED = 'get namespaces + list etcdguards → list pods';
const EVICTED_LISTED = 'list etcdguards → get pods → get namespaces + list pods';
const PROVE_AND_RESERVE = '*ask* → *prove* → replace etcdguards';
const HAND_OVER = '*ask* → 2 × get nodes → replace etcdguards → *moveLeader* → *ask*';
const KEEP = '*ask* → *prove* → get etcdguards → replace etcdguards';

/** In docs/adr/0008-live-reads.md. */
const SHOWN: readonly Row[] = [
  {
    review: 'pod that no guard selects',
    verdict: 'allow NotGuarded',
    makes: 'get etcdguards → list etcdguards',
    of() {
      const containers = [{ name: 'web', ports: [{ containerPort: 80 }] }];
      api.put(podObject('web-0', { labels: { app: 'web' }, spec: { containers } }));
      return deleting('web-0');
    },
  },
  {
    review: 'follower, DELETE by a user',
    verdict: 'allow Spared',
    makes: `${READ} → ${PROVE_AND_RESERVE}`,
    of: () => deleting('etcd-1'),
  },
  {
    review: 'the same once more, within a minute',
    verdict: 'allow Spared',
    makes: `${READ} → *ask* → *prove* → get etcdguards`,
    async of() {
      await outcomeOf(deleting('etcd-1'));
      return deleting('etcd-1');
    },
  },
  {
    review: 'follower, DELETE; its data is on a claim',
    verdict: 'allow Spared',
    makes: `get etcdguards + get namespaces → 3 × get persistentvolumeclaims + 3 × get pods → ${PROVE_AND_RESERVE}`,
    of() {
      for (const pod of PODS) {
        api.put(podObject(pod, { spec: claimingSpec(pod) }));
        api.put(claimObject(`data-${pod}`));
      }
      return deleting('etcd-1');
    },
  },
  {
    review: 'follower, DELETE; the guard names a Secret',
    verdict: 'allow Spared',
    makes: `get etcdguards + get namespaces → 3 × get pods + get secrets → ${PROVE_AND_RESERVE}`,
    of() {
      api.put(secretObject('auth', { username: 'root', password: 'secret' }));
      const spec = { members: { auth: { secretName: 'auth' } } };
      api.put(guardObject({ spec, status: statusWith(PODS) }));
      return deleting('etcd-1');
    },
  },
  {
    review: 'leader, DELETE by a user',
    verdict: 'deny LeaderProtected',
    makes: `${READ} → *ask*`,
    of: () => deleting('etcd-0'),
  },
  {
    review: 'leader, DELETE by a controller',
    verdict: 'allow Spared',
    makes: `${READ} → *ask* → ${LISTED} → ${HAND_OVER} → ${LISTED} → ${KEEP}`,
    of: () => deleting('etcd-0', CONTROLLER),
  },
  {
    review: 'leader, eviction',
    verdict: 'allow Spared',
    makes: `${EVICTED} → *ask* → ${EVICTED_LISTED} → ${HAND_OVER} → ${EVICTED_LISTED} → ${KEEP}`,
    of: () => eviction('etcd-0'),
  },
  {
    review: 'leader, eviction in a dry run',
    verdict: 'allow Spared',
    makes: `${EVICTED} → *ask* → ${EVICTED_LISTED} → *ask* → 2 × get nodes → *prove*`,
    of: () => eviction('etcd-0', { dryRun: true }),
  },
  {
    review: 'follower of an etcd that has lost voters, DELETE',
    verdict: 'deny QuorumAtRisk',
    makes: `${READ} → *ask* → get statefulsets → ${LISTED} → *ask* → get statefulsets`,
    of() {
      api.put(guardObject({ status: { ...statusWith(PODS), expectedVoters: 5 } }));
      api.put(statefulSetObject('etcd', 5));
      for (const pod of PODS) api.put(podObject(pod, { owner: 'etcd' }));
      return deleting('etcd-1');
    },
  },
  {
    review: 'member whose container is down, DELETE',
    verdict: 'allow KnownDown',
    makes: `${READ} → get nodes → *ask* → ${LISTED} → get nodes → *ask* → replace etcdguards`,
    of() {
      goesDown('etcd-1');
      return deleting('etcd-1');
    },
  },
  {
    review: 'the same, its etcd has a config file on a ConfigMap',
    verdict: 'allow KnownDown',
    makes: `${READ} → get nodes → get configmaps → *ask* → ${LISTED} → get nodes → get configmaps → *ask* → replace etcdguards`,
    of() {
      goesDown('etcd-1', CONFIGURED);
      return deleting('etcd-1');
    },
  },
];

/** No surprise to who has read those. */
const MORE: readonly Row[] = [
  {
    review: 'pod that no guard selects and that looks like a member',
    verdict: 'allow NotGuarded',
    makes: 'get etcdguards → list etcdguards',
    of() {
      api.put(podObject('etcd-9', { labels: { app: 'other' } }));
      return deleting('etcd-9');
    },
  },
  {
    review: 'pod that is terminating',
    verdict: 'allow AlreadyGoing',
    makes: 'get etcdguards',
    of() {
      api.put(podObject('etcd-1', { terminating: true }));
      return deleting('etcd-1');
    },
  },
  {
    review: 'leader that was refused a moment ago',
    verdict: 'deny LeaderProtected',
    makes: `${READ} → *ask*`,
    async of() {
      await outcomeOf(deleting('etcd-0'));
      return deleting('etcd-0');
    },
  },
  {
    review: 'leader of an etcd whose Secret is missing',
    verdict: 'deny Unverifiable',
    makes: 'get etcdguards + get namespaces → 3 × get pods + get secrets',
    of() {
      const status = { ...statusWith(PODS), leader: 'etcd-0' };
      const members = { tls: { secretName: 'gone' } };
      api.put(guardObject({ spec: { members }, status }));
      return deleting('etcd-0');
    },
  },
  {
    review: 'follower, DELETE by a controller',
    verdict: 'allow Spared',
    makes: `${READ} → ${PROVE_AND_RESERVE}`,
    of: () => deleting('etcd-1', CONTROLLER),
  },
  {
    review: 'follower, eviction',
    verdict: 'allow Spared',
    makes: `${EVICTED} → ${PROVE_AND_RESERVE}`,
    of: () => eviction('etcd-1'),
  },
  {
    review: 'leader that can’t be spared, eviction',
    verdict: 'deny LeaderProtected',
    makes: `${EVICTED} → *ask*`,
    of() {
      etcd.stop('etcd-1');
      return eviction('etcd-0');
    },
  },
  {
    review: 'member whose container is down, eviction',
    verdict: 'allow KnownDown',
    makes: `${EVICTED} → get nodes → *ask* → ${EVICTED_LISTED} → get nodes → *ask* → replace etcdguards`,
    of() {
      goesDown('etcd-1');
      return eviction('etcd-1');
    },
  },
];

test.each([...SHOWN, ...MORE])('$review: $verdict', async ({ of, verdict, makes }) => {
  expect(await outcomeOf(await of())).toEqual([verdict, makes]);
});

describe.each(['pods', 'etcdguards'])('where a LIST of %s fails, unknown: Allow lets', (listed) => {
  beforeEach(() => {
    const status = { ...statusWith(PODS), leader: 'etcd-0' };
    api.put(guardObject({ spec: { policy: { unknown: 'Allow' } }, status }));
    api.fault = ({ verb, plural }) =>
      verb === 'list' && plural === listed ? new ApiError('timeout', 'it did not answer') : null;
  });

  test('no member go that etcd has just named as needed', async () => {
    etcd.stop('etcd-1');
    const [verdict] = await outcomeOf(deleting('etcd-2'));
    expect(verdict).toBe('deny QuorumAtRisk');
  });

  test('no leader go without a hand-off', async () => {
    const [verdict] = await outcomeOf(deleting('etcd-0', CONTROLLER));
    expect(verdict).toBe('deny LeaderProtected');
  });
});

test('docs/adr/0008-live-reads.md tells the same', () => {
  const rows = SHOWN.map(({ review, verdict, makes }) => `| ${review} | ${verdict} | ${makes} |\n`);
  const page = readFileSync(PAGE, 'utf8');
  const text = page.replace(TABLE, (_, head: string) => head + rows.join(''));
  if (process.env['UPDATE_DOCS']) writeFileSync(PAGE, text);
  expect(text).toContain(rows.join(''));
  expect(readFileSync(PAGE, 'utf8')).toBe(text);
});
