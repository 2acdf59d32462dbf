// The waits and assertions that several scenarios share. They work with TLS too, since they don't ask etcd itself.
import type {
  V1Deployment,
  V1Pod,
  V1PodDisruptionBudget,
  V1StatefulSet,
  V1ValidatingWebhookConfiguration,
} from '@kubernetes/client-node';
import assert from 'node:assert/strict';
import { MEMBERS } from '../driver/etcd.ts';
import { isReady, isTerminating } from '../driver/pods.ts';
import { attempt, kubectl } from '../driver/programs.ts';
import { waitUntil } from '../driver/wait.ts';
import type { Stage } from './scenario.ts';

/** Returns the PEM certificates that API servers trust for etcd-guard's webhook. */
export async function readCaBundle({ cluster }: Stage): Promise<string> {
  const path = '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/etcd-guard';
  const { webhooks } = await cluster.request<V1ValidatingWebhookConfiguration>('GET', path);
  return Buffer.from(webhooks?.[0]?.clientConfig.caBundle ?? '', 'base64').toString();
}

/** Waits until the Deployment's new pods serve, its old ones are gone, and the caBundle is written. */
export async function awaitGuardReady(stage: Stage): Promise<void> {
  await waitUntil('etcd-guard is ready', async () => {
    const path = '/apis/apps/v1/namespaces/etcd-guard/deployments/etcd-guard';
    const { metadata, spec, status = {} } = await stage.cluster.request<V1Deployment>('GET', path);
    const counts = [status.replicas, status.updatedReplicas, status.availableReplicas];
    const isRolledOut = status.observedGeneration === metadata?.generation && counts.every((n) => n === spec?.replicas);
    return isRolledOut && (await readCaBundle(stage)) !== '';
  });
}

async function expectRolledOut({ cluster, etcd }: Stage): Promise<void> {
  const { metadata, status } = await cluster.request<V1StatefulSet>('GET', etcd.statefulSetPath);
  assert.equal(status?.observedGeneration, metadata?.generation, 'the StatefulSet has an old status');
  assert.equal(status?.readyReplicas, MEMBERS.length, 'not all pods are Ready');
  assert.equal(status.currentRevision, status.updateRevision, 'the rollout has not ended');
  assert.equal(listLivePods(etcd).length, MEMBERS.length, 'a pod is being deleted');
}

/** Waits until all pods are Ready and of one revision, and etcd-guard sees a leader and three healthy voters. */
export async function awaitSteady(stage: Stage): Promise<void> {
  const { cluster, etcd } = stage;
  const budgetPath = `/apis/policy/v1/namespaces/${etcd.namespace}/poddisruptionbudgets/etcd`;
  await waitUntil('etcd is steady', async () => {
    await expectRolledOut(stage);
    const { leader, expectedVoters, voters = expectedVoters, healthyVoters } = (await etcd.readGuard())?.status ?? {};
    const isHealthy = leader && voters === MEMBERS.length && healthyVoters === MEMBERS.length;
    assert.ok(isHealthy, `etcd-guard sees ${healthyVoters} of ${voters} healthy, leader: ${leader}`);
    // The API server checks an eviction against the PDB after etcd-guard has allowed it.
    const budget = await cluster.request<V1PodDisruptionBudget>('GET', budgetPath);
    assert.ok(budget.status?.disruptionsAllowed, 'the PDB allows no disruption');
    return true;
  });
}

/** Also waits until API servers call etcd-guard: they take a moment to see a webhook configuration. */
export async function awaitProtected(stage: Stage): Promise<void> {
  await awaitSteady(stage);
  await waitUntil('API servers call etcd-guard', async () => {
    const { leader } = await readRoles(stage);
    const path = `${stage.etcd.path}/pods/${leader}?dryRun=All`;
    const answer = await stage.cluster.request('DELETE', path).then(() => 'the deletion is allowed', String);
    assert.ok(answer.includes(`denied the request: ${leader} leads`), answer);
    return true;
  });
}

/** Returns the pods' names, as the EtcdGuard's status has them. */
export async function readRoles({ etcd }: Stage): Promise<{ leader: string; followers: [string, string] }> {
  const { leader, members = [] } = (await etcd.readGuard())?.status ?? {};
  const [first, second] = members.filter(({ role }) => role === 'Follower').map(({ pod }) => pod);
  assert.ok(leader && first && second, 'the EtcdGuard does not show a leader and two followers');
  return { leader, followers: [first, second] };
}

export async function awaitOtherLeader({ etcd }: Stage, former: string): Promise<void> {
  await waitUntil(`the EtcdGuard shows another leader than ${former}`, async () => {
    const leader = (await etcd.readGuard())?.status?.leader;
    return Boolean(leader) && leader !== former;
  });
}

/** Returns the uids of the members' pods that are not being deleted, on any node or on this one. */
export function listLivePods({ pods }: Stage['etcd'], node?: string): string[] {
  return MEMBERS.map((member) => pods.get(member))
    .filter((pod) => !isTerminating(pod) && (node === undefined || pod?.spec?.nodeName === node))
    .flatMap((pod) => pod?.metadata?.uid ?? []);
}

/** Returns undefined if the pod is being deleted. Asks the API server, since the watch may lag. */
export async function readLiveUid({ cluster, etcd }: Stage, member: string): Promise<string | undefined> {
  const pod = await cluster.find<V1Pod>(`${etcd.path}/pods/${member}`);
  return isTerminating(pod) ? undefined : pod?.metadata?.uid;
}

/** Throws unless exactly that many of the pods with these uids are still there. */
export async function expectSurvivors(stage: Stage, uids: readonly string[], count: number): Promise<void> {
  assert.ok(uids.length > 0, 'there were no earlier pods');
  const live = await Promise.all(MEMBERS.map((member) => readLiveUid(stage, member)));
  const { length } = uids.filter((uid) => live.includes(uid));
  assert.ok(length === count, `${length} of the earlier pods are still there, not ${count}`);
}

/** Runs `kubectl delete` with these words. Throws unless that fails with this text, and the member's pod stays. */
export async function expectKept(stage: Stage, member: string, text: string, words = [member]): Promise<string> {
  const uid = await readLiveUid(stage, member);
  const { exitCode, output } = await attempt('kubectl', ['delete', 'pod', '-n', stage.etcd.namespace, ...words]);
  assert.ok(exitCode !== 0, `${member} was deleted`);
  assert.ok(output.includes(text), `the deletion failed, but not with "${text}": ${output}`);
  assert.ok(uid && uid === (await readLiveUid(stage, member)), `${member} is gone, although kubectl failed`);
  return output;
}

export async function expectLeaderKept(stage: Stage): Promise<void> {
  const { leader } = await readRoles(stage);
  await expectKept(stage, leader, `denied the request: ${leader} leads`);
}

/** Runs what deletes the member's pod, and waits until a new pod has taken its place. */
export async function replacePod(stage: Stage, member: string, remove: () => Promise<unknown>): Promise<void> {
  const uid = await readLiveUid(stage, member);
  await remove();
  await waitUntil(`${member} is back`, () => {
    const pod = stage.etcd.pods.get(member);
    return isReady(pod) && pod?.metadata?.uid !== uid;
  });
  await awaitSteady(stage);
}

export async function deleteFollower(stage: Stage): Promise<void> {
  const [follower] = (await readRoles(stage)).followers;
  await replacePod(stage, follower, () => kubectl('delete', 'pod', '-n', stage.etcd.namespace, follower));
}

/** Waits until `kubectl get` finds none of these types in the namespace etcd. */
export async function awaitNone(types: string): Promise<void> {
  const isEmpty = async (): Promise<boolean> => (await kubectl('get', types, '-n', 'etcd', '-o', 'name')) === '';
  await waitUntil(`there are no ${types}`, isEmpty, { intervalMs: 1_000 });
}

/** Writes a key through the Service that etcd's clients use. */
export async function putThroughService(key: string, value: string): Promise<void> {
  const put = ['etcdctl', '--endpoints=http://etcd-client:2379', 'put', key, value];
  await kubectl('exec', '-n', 'etcd', 'etcd-0', '--', ...put);
}

export async function awaitEvent({ cluster, etcd }: Stage, selector: string): Promise<void> {
  const path = `${etcd.path}/events?fieldSelector=source=etcd-guard,${selector}`;
  await waitUntil(`there is an Event with ${selector}`, async () => (await cluster.list(path)).length > 0);
}
