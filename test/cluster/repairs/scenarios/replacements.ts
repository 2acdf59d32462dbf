// The variants of "Replace a member by hand" in docs/repair/members.md.
import type { V1ConfigMap } from '@kubernetes/client-node';
import assert from 'node:assert/strict';
import { stringify } from 'yaml';
import { readInlineCode } from '../../../harness/docs/inline-code.ts';
import { findMemberRow } from '../../driver/member-table.ts';
import { pause, waitUntil } from '../../driver/wait.ts';
import { enableAuthentication } from '../access.ts';
import { crash, loseVolume } from '../damage.ts';
import type { RepairedEtcd } from '../etcd.ts';
import { install } from '../install.ts';
import { apply } from '../manifests.ts';
import { logInByShell } from '../login.ts';
import { answerPrompts } from '../page.ts';
import { awaitGuarded } from '../protection.ts';
import { retry } from '../retry.ts';
import type { Scenario } from '../scenario.ts';
import { removeMember, resumeUpdates, transferLeadership, VIA } from '../steps.ts';

/** Long enough for a crashing container to start again. */
const RESTART_SECONDS = 20;

export const declined: Scenario = {
  name: 'declined',
  summary: "kubectl's prompts are declined while a member is replaced",
  keeps: ['first'],
  async run(site) {
    const { etcd, page } = site;
    await install(etcd);
    await transferLeadership(etcd, VIA);
    await page.follow('docs/repair/members.md:prepare');
    for (const answers of ['n n n', 'n y n', 'y y y', 'y n y', 'y y n', 'y y y']) {
      const words = await removeMember(site, 'etcd-2');
      const output = await page.follow('docs/repair/members.md:add', words, answerPrompts(...answers.split(' ')));
      assert.deepEqual(output.match(/deletion is cancelled/g)?.length, answers.match(/n/g)?.length);
      await pause(RESTART_SECONDS * 1_000);
      await etcd.etcdctl(VIA, ['put', 'answers', answers]);
    }
    await resumeUpdates(site);
  },
};

export const five: Scenario = {
  name: 'five',
  summary: 'two of five members are replaced; a sidecar is the default container',
  size: 5,
  keeps: ['first'],
  async run(site) {
    const { etcd, page } = site;
    const env = { ETCD_INITIAL_CLUSTER: etcd.formatInitialCluster(etcd.members) };
    await install(etcd, { sidecar: true, env, set: { replicas: 5 } });
    await crash(etcd, 'etcd-3');
    await crash(etcd, 'etcd-4');
    await etcd.kubectl('annotate', 'pod', VIA, '--overwrite', 'kubectl.kubernetes.io/default-container=sidecar');

    page.addOptions('kubectl exec VIA', '-c CONTAINER');
    await page.follow('docs/repair/members.md:prepare');
    const first = await removeMember(site, 'etcd-3');
    const second = await removeMember(site, 'etcd-4');
    await etcd.setInitialCluster(etcd.members.slice(0, 4));
    await page.repeat('docs/repair/members.md:add', first);
    await etcd.awaitHealthyVoters(4);
    await etcd.setInitialCluster(etcd.members);
    await page.repeat('docs/repair/members.md:add', second);
    await resumeUpdates(site);
  },
};

export const stray: Scenario = {
  name: 'stray',
  summary: 'a member that has bootstrapped its own cluster is replaced while etcd runs',
  keeps: ['first'],
  async run(site) {
    const { etcd, page } = site;
    await install(etcd);
    await transferLeadership(etcd, VIA);
    await page.follow('docs/repair/members.md:hold');
    await etcd.setInitialCluster(['etcd-2']);
    await etcd.breakGlass('pvc', 'data-etcd-2');
    await etcd.breakGlass('pod', 'etcd-2');
    await etcd.kubectl('delete', 'pvc', 'data-etcd-2', '--wait=false');
    await etcd.kubectl('delete', 'pod', 'etcd-2');
    await retry('etcd-2 takes a write', () => etcd.etcdctl('etcd-2', ['put', 'kept/stray', 'yes']));

    await etcd.setInitialCluster(etcd.members);
    await page.follow('docs/repair/members.md:prepare');
    const words = await removeMember(site, 'etcd-2');
    await etcd.breakGlass('pvc', 'data-etcd-2');
    await etcd.breakGlass('pod', 'etcd-2');
    await page.follow('docs/repair/members.md:add', words);
    await resumeUpdates(site);
  },
};

/** The test adds the member, as the start script of Bitnami's image would. */
export const bitnami: Scenario = {
  name: 'bitnami',
  summary: "a Pending member is replaced with the steps for Bitnami's image, by a kubectl that asks before it deletes",
  keeps: ['first'],
  async run(site) {
    const { etcd, page } = site;
    const words = { VIA, POD: 'etcd-2', PVC: 'data-etcd-2' };
    await install(etcd, { sidecar: true, shell: true });
    await enableAuthentication(etcd, 'secret', 'root.password');
    etcd.etcdctlFlags.push('--user=root:secret');
    await transferLeadership(etcd, VIA);
    await loseVolume(etcd);

    const login = { SECRET: 'etcd-login', KEY: String.raw`root\.password` };
    page.addEdit(logInByShell(site, login));
    await page.follow('docs/repair/members.md:prepare');
    const { metadata } = await etcd.readPod('etcd-2');
    await page.follow('docs/repair/members.md:pending', words);
    await waitUntil('etcd-2 is replaced', async () => (await etcd.readPod('etcd-2')).metadata?.uid !== metadata?.uid);
    const { id, peerUrl } = findMemberRow(await page.follow('docs/repair/members.md:list', words), 'etcd-2');
    page.addOptions('kubectl delete', '--interactive=false');
    const output = await page.follow('docs/repair/members.md:bitnami', { ...words, ID: id }, answerPrompts());
    assert.doesNotMatch(output, /Do you want to continue/);
    await retry('etcd-2 is added', () => etcd.etcdctl(VIA, ['member', 'add', 'etcd-2', `--peer-urls=${peerUrl}`]));
    await resumeUpdates(site);
  },
};

/** As Bitnami's entrypoint without ETCD_ON_K8S: unless its argument is `etcd`, it tries forever to add an empty member. */
const ENTRYPOINT = `while [ "$1" != etcd ] && [ "$ETCD_INITIAL_CLUSTER_STATE" = existing ] && [ ! -d "$ETCD_DATA_DIR/member" ]
  do /shell/busybox sleep 1; done
  exec etcd`;

export const withoutScript: Scenario = {
  name: 'no-script',
  summary: "a member is replaced with the steps for a start script of Bitnami's that can't add it",
  keeps: ['first'],
  async run(site) {
    const { etcd, page } = site;
    const command = ['/shell/busybox', 'sh', '-c', ENTRYPOINT, 'entrypoint'];
    await install(etcd, { scripted: true, container: { command } });
    await transferLeadership(etcd, VIA);
    await page.follow('docs/repair/members.md:prepare');
    await page.follow('docs/repair/members.md:without-script');
    await page.repeat('docs/repair/members.md:add', await removeMember(site, 'etcd-2'));
    await awaitGuarded(etcd);
    await page.follow('docs/repair/members.md:with-script');
    await resumeUpdates(site);
    assert.equal((await etcd.readPod('etcd-2')).spec?.containers[0]?.args, undefined);
  },
};

/** etcd ignores its variables if it has a config file. The start script fills in the pod's name. */
async function writeConfigFile(etcd: RepairedEtcd, state: string): Promise<void> {
  const settings = {
    name: 'POD',
    'data-dir': '/var/lib/etcd/data',
    'listen-client-urls': 'http://0.0.0.0:2379',
    'advertise-client-urls': etcd.getPeerUrl('POD').replace('2380', '2379'),
    'listen-peer-urls': 'http://0.0.0.0:2380',
    'initial-advertise-peer-urls': etcd.getPeerUrl('POD'),
    'listen-metrics-urls': 'http://0.0.0.0:2381',
    'initial-cluster': etcd.formatInitialCluster(etcd.members),
    'initial-cluster-state': state,
  };
  const configMap: V1ConfigMap = {
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: { name: 'config' },
    data: { 'etcd.yaml': stringify(settings) },
  };
  await apply(etcd, [configMap]);
}

export const configured: Scenario = {
  name: 'configured',
  summary: 'a member is replaced; a config file sets the state, and the update strategy has a partition',
  keeps: ['first'],
  async run(site) {
    const { etcd, terminal, page } = site;
    const script = `/shell/busybox sed s/POD/$ETCD_NAME/ /config/etcd.yaml >/shell/etcd.yaml
      exec etcd --config-file=/shell/etcd.yaml`;
    const updateStrategy = { type: 'RollingUpdate', rollingUpdate: { partition: 1 } };
    await writeConfigFile(etcd, 'new');
    await install(etcd, {
      scripted: true,
      configMap: { name: 'config', mountPath: '/config' },
      container: { command: ['/shell/busybox', 'sh', '-c', script] },
      set: { updateStrategy },
    });
    await transferLeadership(etcd, VIA);
    const names = { NAME: etcd.name, NS: etcd.namespace };
    const printStrategy = readInlineCode('docs/repair/members.md', 'kubectl get statefulset', names);
    const before = await terminal.paste(printStrategy);
    assert.match(before, /"partition":1/);

    await page.follow('docs/repair/members.md:hold');
    await writeConfigFile(etcd, 'existing');
    await page.repeat('docs/repair/members.md:add', await removeMember(site, 'etcd-2'));
    await awaitGuarded(etcd);
    page.addOptions('"type":"RollingUpdate"', readInlineCode('docs/repair/members.md', ',"rollingUpdate"'));
    await resumeUpdates(site);
    assert.equal(await terminal.paste(printStrategy), before);
  },
};
