import { toRecord } from '../../src/text/json.ts';
import { PROTECTED, webhookConfiguration } from '../../test/harness/admission-webhook.ts';
import { GUARD_USER, install } from '../../test/harness/guarded-cluster.ts';
import {
  COMPONENT as LOCKS,
  installLocks,
  lockConfiguration,
} from '../../test/harness/locked-cluster.ts';
import { startKubeApiserver, type KubeApiserver } from '../../test/harness/kube-apiserver.ts';
import { matchConditions } from '../../test/harness/match-conditions.ts';
import { KubeError } from '../../test/harness/kube-client.ts';
import { until } from '../../test/harness/until.ts';
import type { Bench } from '../bench.ts';
import { Guard } from '../guard.ts';
import { guardDocument } from '../guard-documents.ts';
import { podManifest, runningStatus } from '../pods.ts';
import { atMost, inMs, noAim, type Comparison, type PartResult } from '../result.ts';
import type { Stage } from '../stage.ts';
import { median, quantile } from '../statistics.ts';

const UNWATCHED = 'unwatched';
/** Apart from the pods, whose deletions would otherwise be held against the locks, too. */
const WITH_LOCKS = 'with-locks';
/** Changes of one kind, one right after the other, as `kubectl delete pods --all` makes them. */
const IN_A_ROW = 30;

type Pace = 'one by one' | 'in a row';

/** One kind of change, and what its median may be, in those of the change beside it. */
interface Kind {
  readonly what: string;
  readonly against: string | null;
  readonly atMost: number | null;
  /** Milliseconds of the change alone; whatever it took away is back afterwards. */
  readonly take: () => Promise<number>;
}

const LOCKED = { 'etcd-guard.io/lock': 'enabled' };
/** A graceful DELETE of a pod, as kubectl's. */
const GRACEFUL = { gracePeriodSeconds: 30 };
const FORCED = { gracePeriodSeconds: 0 };
const PLAIN_DELETE = 'DELETE that no webhook sees';
const NO_ETCD = 'DELETE of a pod that does not look like etcd';
const LEADER = 'DELETE of the leader, refused';
const FOLLOWER = 'DELETE of a follower, reserved';
const BESIDE_LOCK = 'label of a ConfigMap beside an ExclusiveLock';
const PLAIN_LABEL = 'label of a ConfigMap that no webhook sees';

/**
 * The same change where no webhook sees it, where the API server finds no sign of etcd, and where the guard is asked:
 * a client of etcd that no guard selects, the leader, a follower that is reserved by a write to its EtcdGuard, and a
 * ConfigMap beside an ExclusiveLock. Everything is free to run on any processor.
 */
export async function apiserver(bench: Bench): Promise<PartResult> {
  const stage = await bench.stage();
  bench.progress('starting an API server');
  const api = await startKubeApiserver();
  try {
    await setUp(api, stage);
    const guard = await startWebhooks(api, stage);
    try {
      return report(await measure(bench, await kindsOf(stage, api)));
    } finally {
      await guard.stop();
    }
  } finally {
    await api.stop();
  }
}

async function setUp(api: KubeApiserver, { etcd }: Stage): Promise<void> {
  await install(api, [`${LOCKS}rbac.yaml`]);
  await installLocks(api);
  await api.admin.patch('/api/v1/namespaces/default', { metadata: { labels: PROTECTED } });
  await api.admin.create('/api/v1/namespaces', { metadata: { name: UNWATCHED } });
  await api.admin.create('/api/v1/namespaces', {
    metadata: { name: WITH_LOCKS, labels: LOCKED },
  });
  await api.admin.create(
    '/apis/etcd-guard.io/v1alpha1/namespaces/default/etcdguards',
    guardDocument(etcd),
  );
  for (const { name } of etcd.members) {
    await makePod(api, { name, namespace: 'default', app: 'etcd' });
  }
}

async function startWebhooks(api: KubeApiserver, stage: Stage): Promise<Guard> {
  const kubeconfig = await api.kubeconfigFor({ user: GUARD_USER });
  const guard = await Guard.start({
    ...stage.guardOptions,
    source: [`--kubeconfig=${kubeconfig}`, '--exclusive-locks'],
  });
  try {
    const { ca, port } = stage.targetOf(guard);
    await api.apply(webhookConfiguration(port, ca, matchConditions(0)));
    await api.apply(await lockConfiguration(port, [ca]));
    const { leader } = await stage.roles();
    await until('the webhook is in force', () => refuses(api, leader));
    await until('the status of the guard is written', () => isLookedAt(api));
    return guard;
  } catch (error) {
    await guard.stop();
    throw error;
  }
}

/** Reviews read the pods that it names. */
async function isLookedAt({ admin }: KubeApiserver): Promise<boolean> {
  const path = '/apis/etcd-guard.io/v1alpha1/namespaces/default/etcdguards/etcd';
  const { status } = await admin.get(path);
  return toRecord(status)['health'] === '3/3';
}

async function refuses({ admin }: KubeApiserver, leader: string): Promise<boolean> {
  try {
    await admin.delete(`/api/v1/namespaces/default/pods/${leader}?dryRun=All`, GRACEFUL);
    return false;
  } catch (error) {
    return error instanceof KubeError && error.message.includes('leads etcd cluster');
  }
}

interface Pod {
  readonly name: string;
  readonly namespace: string;
  readonly app: string;
}

async function makePod({ admin }: KubeApiserver, pod: Pod): Promise<void> {
  const path = `/api/v1/namespaces/${pod.namespace}/pods`;
  await admin.create(path, podManifest(pod));
  await admin.patch(`${path}/${pod.name}/status`, runningStatus());
}

async function kindsOf(stage: Stage, api: KubeApiserver): Promise<readonly Kind[]> {
  const { leader, follower: name } = await stage.roles();
  const follower = name ?? '';
  const plain = { name: follower, namespace: UNWATCHED, app: 'etcd' };
  const shop = { name: 'shop-0', namespace: 'default', app: 'shop' };
  const client = { name: 'client-0', namespace: 'default', app: 'etcd-client' };
  const member = { name: follower, namespace: 'default', app: 'etcd' };
  await makePod(api, plain);
  await makePod(api, shop);
  await makePod(api, client);
  for (const namespace of [WITH_LOCKS, UNWATCHED]) {
    const path = `/api/v1/namespaces/${namespace}/configmaps`;
    await api.admin.create(path, { metadata: { name: 'settings' } });
  }
  await api.apply({
    apiVersion: 'etcd-guard.io/v1alpha1',
    kind: 'ExclusiveLock',
    metadata: { name: 'other', namespace: WITH_LOCKS },
    spec: { selector: { matchLabels: { aura: 'red' } } },
  });
  return [
    { what: PLAIN_DELETE, against: null, atMost: null, take: () => deletion(api, plain) },
    {
      what: NO_ETCD,
      against: PLAIN_DELETE,
      atMost: 1.15,
      take: () => deletion(api, shop),
    },
    {
      // On current servers the list of the guards alone takes up to a tenth of a second.
      what: 'DELETE of an unguarded one that does',
      against: null,
      atMost: null,
      take: () => deletion(api, client),
    },
    {
      what: LEADER,
      against: PLAIN_DELETE,
      atMost: 7,
      take: () => refusal(api, leader),
    },
    {
      what: FOLLOWER,
      against: PLAIN_DELETE,
      atMost: 9,
      take: () => deletion(api, member),
    },
    { what: PLAIN_LABEL, against: null, atMost: null, take: () => label(api, UNWATCHED) },
    {
      what: BESIDE_LOCK,
      against: PLAIN_LABEL,
      atMost: null,
      take: () => label(api, WITH_LOCKS),
    },
  ];
}

type Taken = ReadonlyMap<Kind, Readonly<Record<Pace, number[]>>>;

async function measure(bench: Bench, kinds: readonly Kind[]): Promise<Taken> {
  const taken = new Map(kinds.map((kind) => [kind, { 'one by one': [], 'in a row': [] }]));
  const all: Taken = taken;
  const { deletes, series } = bench.options.lengths;
  const warmUps = Math.ceil(deletes / 10);
  bench.progress(`${deletes} changes of each kind in turn, then ${series} x ${IN_A_ROW} in a row`);
  for (let turn = -warmUps; turn < deletes; turn += 1) {
    for (const [kind, times] of all) {
      const ms = await kind.take();
      if (turn >= 0) times['one by one'].push(ms);
    }
  }
  for (let turn = 0; turn < series; turn += 1) {
    for (const [kind, times] of all) {
      for (let n = 0; n < IN_A_ROW; n += 1) times['in a row'].push(await kind.take());
    }
  }
  return all;
}

/** Milliseconds of the DELETE alone; then the pod goes for good, and comes back. */
async function deletion(api: KubeApiserver, pod: Pod): Promise<number> {
  const path = `/api/v1/namespaces/${pod.namespace}/pods/${pod.name}`;
  const taken = await timed(() => api.admin.delete(path, GRACEFUL));
  await api.admin.delete(path, FORCED);
  await makePod(api, pod);
  return taken;
}

async function refusal({ admin }: KubeApiserver, leader: string): Promise<number> {
  return timed(async () => {
    const refused = await admin.delete(`/api/v1/namespaces/default/pods/${leader}`, GRACEFUL).then(
      () => false,
      (error: unknown) => error instanceof KubeError,
    );
    if (!refused) throw new Error('the leader was deleted');
  });
}

let labels = 0;

async function label({ admin }: KubeApiserver, namespace: string): Promise<number> {
  labels += 1;
  const metadata = { labels: { turn: String(labels) } };
  return timed(() =>
    admin.patch(`/api/v1/namespaces/${namespace}/configmaps/settings`, { metadata }),
  );
}

async function timed(work: () => Promise<unknown>): Promise<number> {
  const start = performance.now();
  await work();
  return performance.now() - start;
}

function report(taken: Taken): PartResult {
  const kinds = [...taken];
  const lines = kinds.map(([{ what }, times]) => [
    what,
    ...(['one by one', 'in a row'] as const).flatMap((pace) => [
      inMs(median(times[pace])),
      inMs(quantile(times[pace], 0.99)),
    ]),
  ]);
  const columns = ['change', 'one by one', 'p99', `${IN_A_ROW} in a row`, 'p99'];
  const table = { title: 'At a real API server, medians', columns, lines };
  const rows = kinds.flatMap(([{ what, against, atMost: limit }, times]) => {
    const beside = kinds.find(([kind]) => kind.what === against)?.[1];
    if (beside === undefined) return [];
    const row = (one: Comparison) => (limit === null ? noAim(one) : atMost(limit, one));
    return (['one by one', 'in a row'] as const).map((pace) =>
      row({
        what: `${what}, ${pace}`,
        measured: inMs(median(times[pace])),
        against: `${inMs(median(beside[pace]))} where no webhook sees it`,
        figure: median(times[pace]) / median(beside[pace]),
      }),
    );
  });
  const data = Object.fromEntries(kinds.map(([{ what }, times]) => [what, times]));
  return { rows, tables: [table], ...describeRatios(taken), data };
}

/** Returns the ratios of the changes that were made one by one, as the docs have them. */
function describeRatios(taken: Taken): Pick<PartResult, 'figures' | 'passages'> {
  const getMedian = (what: string): number =>
    median([...taken].find(([kind]) => kind.what === what)?.[1]['one by one'] ?? []);
  const ratio = (what: string, digits = 1, against = PLAIN_DELETE): string =>
    `${(getMedian(what) / getMedian(against)).toFixed(digits)} times`;
  const figures = [
    {
      what: `\`DELETE\` at an API server, against the ${inMs(getMedian(PLAIN_DELETE))} of one that no webhook sees`,
      value: `${ratio(NO_ETCD, 2)} as long for a pod that [does not look like etcd](operating.md#what-looks-like-etcd), ${ratio(LEADER)} for a refused leader, ${ratio(FOLLOWER)} for a follower`,
    },
    {
      what: 'a change beside an ExclusiveLock',
      value: `${ratio(BESIDE_LOCK, 1, PLAIN_LABEL)} as long as without a webhook`,
    },
  ];
  const cost = `Refusing the leader takes ${ratio(LEADER)} as long as a DELETE that no webhook sees, allowing a follower ${ratio(FOLLOWER)}.`;
  return { figures, passages: { cost } };
}
