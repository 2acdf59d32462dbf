import type { CommandApi, GuardAccess } from '../../src/cli/guards/access.ts';
import { formatStatusTables } from '../../src/cli/status/output.ts';
import { readStatusReport } from '../../src/cli/status/read-report.ts';
import type { DryRunAnswer } from '../../src/kubernetes/api/dry-run.ts';
import { AUTO_MADE_LABELS, DISCOVERED_ANNOTATION } from '../../src/kubernetes/guards/auto-made.ts';
import { ClusterReader } from '../../src/kubernetes/guards/cluster-reader.ts';
import { KubernetesSource } from '../../src/kubernetes/guards/kubernetes-source.ts';
import { discoverWebhookScope } from '../../src/kubernetes/guards/protection.ts';
import { readProtection } from '../../src/kubernetes/guards/unprotected-pods.ts';
import { parsePodSnapshot } from '../../src/pods/pod.ts';
import { readUnprotectedClaims } from '../../src/status/deletion-protection.ts';
import { buildGuardSnapshot } from '../../src/status/guard-snapshot.ts';
import { observe } from '../../src/status/observation.ts';
import { toCachedGuard } from '../../src/status/watched-guards.ts';
import { FakeEtcd } from '../fakes/etcd.ts';
import { FakeKubernetes } from '../fakes/fake-kubernetes.ts';
import {
  claimingSpec,
  claimObject,
  guardObject,
  namespaceObject,
  podObject,
  webhookObject,
} from '../fakes/kubernetes-objects.ts';

export const PODS = ['etcd-0', 'etcd-1', 'etcd-2'];
export const RECORDS = Object.fromEntries(PODS.map((pod) => [`uid-of-data-${pod}`, { pod, claim: `data-${pod}` }]));
export const BOTH_HALVES = 'keeps only the data, and does not protect the leader or the quorum';
export const CLAIMS_KEPT_DATA = /keeps only|protection keeps|keeps the/;
export const LABELLED = { 'etcd-guard.io/protect': 'enabled' };

/** Builds a fake cluster with an EtcdGuard that keeps only the data, and the commands' access to it. */
export function setUp({ volumes = RECORDS, namespaceLabels = {}, dataOnly = true } = {}) {
  const guard = guardObject({ spec: { policy: { unknown: 'AllowUntilSeen', deletionProtection: true } } });
  const annotations = { [DISCOVERED_ANNOTATION]: JSON.stringify({ dataOnly }) };
  const kubernetes = new FakeKubernetes(
    namespaceObject('default', namespaceLabels),
    webhookObject(),
    { ...guard, metadata: { ...guard.metadata, labels: AUTO_MADE_LABELS, annotations }, status: { volumes } },
    ...PODS.flatMap((pod) => [podObject(pod, { spec: claimingSpec(pod) }), claimObject(`data-${pod}`)]),
  );
  const etcd = new FakeEtcd(PODS);
  const reader = new ClusterReader({ api: kubernetes, connect: () => etcd, nowMs: Date.now, onView: () => undefined });
  const server: { answer: DryRunAnswer } = { answer: { kind: 'allowed', reason: null, warnings: [] } };
  const api: CommandApi = {
    get: kubernetes.get.bind(kubernetes),
    list: kubernetes.list.bind(kubernetes),
    dryRun: () => Promise.resolve(server.answer),
    failFast: () => undefined,
    logIn: () => Promise.resolve(),
    isLoggingIn: () => false,
  };
  const resolve = () => reader.resolve(kubernetes.at('EtcdGuard', 'etcd'), () => 10_000);
  const readSnapshot = async () => {
    const resolved = await resolve();
    const other = kubernetes.find('EtcdGuard', 'mine');
    const protection = await readProtection(api, 'default', discoverWebhookScope(api), []);
    return buildGuardSnapshot({
      ...resolved,
      ...protection,
      namespaceGuards: other === null ? [] : [toCachedGuard(other)],
      unprotectedClaims: await readUnprotectedClaims(resolved, protection),
    });
  };
  const guards: GuardAccess = {
    namespace: 'default',
    api,
    source: new KubernetesSource(reader),
    find: async () => [await readSnapshot()],
    readPod: (name) => Promise.resolve(parsePodSnapshot(kubernetes.at('Pod', name))),
    recordEvent: () => Promise.resolve(null),
    close: () => undefined,
  };
  const readObservation = async () => observe(await readSnapshot(), guards);
  const readStatus = async (via: 'auto' | 'direct' | 'webhook' = 'auto') => {
    // `--via=webhook` shows the conditions that etcd-guard has stored.
    const { conditions } = (await readObservation()).status;
    kubernetes.merge('EtcdGuard', 'etcd', { status: { conditions } });
    const report = await readStatusReport(guards, { name: 'etcd', namespace: null, via });
    return { ...report.guards[0], text: formatStatusTables(report) };
  };
  return { kubernetes, etcd, server, guards, resolve, readStatus, readObservation };
}
