// Repairs of docs/repair.md that need no restore.
import { readBlock, type BlockId } from '../../../harness/docs/blocks.ts';
import { findMemberRow } from '../../driver/member-table.ts';
import { kubectl } from '../../driver/programs.ts';
import { pause, waitUntil } from '../../driver/wait.ts';
import { enableAuthentication } from '../access.ts';
import { raiseCorruptAlarm } from '../damage.ts';
import type { RepairedEtcd } from '../etcd.ts';
import { install, installWithTls, makeCertificates } from '../install.ts';
import { checkKeys, putMegabyte } from '../keys.ts';
import { awaitGuarded, settle } from '../protection.ts';
import { retry } from '../retry.ts';
import type { Scenario, Site } from '../scenario.ts';

const VIA = 'etcd-0';

async function resumeUpdates({ etcd, page }: Site): Promise<void> {
  await awaitGuarded(etcd);
  await page.follow('docs/replace-member.md:resume');
  await checkKeys(etcd, ['first']);
}

async function transferLeadership(etcd: RepairedEtcd, pod: string): Promise<void> {
  const handoff = ['etcd-guard', 'handoff', '--to', pod, '-n', etcd.namespace, '--yes'];
  await retry(`${pod} leads`, () => kubectl('exec', '-n', 'etcd-guard', 'deploy/etcd-guard', '--', ...handoff));
}

async function replaceLeader(site: Site): Promise<void> {
  const { etcd, page } = site;
  // With the strategy as Helm charts write it, and the pod that a rollout reaches last.
  await etcd.setStrategy({ rollingUpdate: null });
  await transferLeadership(etcd, 'etcd-0');
  await page.pasteReplacement('etcd-0');
  await resumeUpdates(site);
}

async function removeMemberWithoutPod({ etcd, page }: Site): Promise<void> {
  const add = ['member', 'add', 'etcd-3', `--peer-urls=${etcd.getPeerUrl('etcd-3')}`];
  await retry('etcd-3 is added', () => etcd.etcdctl(VIA, add));
  const { id } = findMemberRow(await page.follow('docs/replace-member.md:list', { VIA }), 'etcd-3');
  await page.repeat('docs/replace-member.md:remove', { VIA, ID: id });
}

/** Omits the block `prepare`, because `replaceLeader` has already changed the pod template. */
async function clearCorruptAlarm({ etcd, page }: Site): Promise<void> {
  const id = await etcd.readMemberId('etcd-2');
  await raiseCorruptAlarm(etcd, 'etcd-2');
  await page.watch('docs/repair.md:alarms', { VIA }, /CORRUPT/);
  await page.follow('docs/repair.md:hashes', { VIA });
  await page.repeat('docs/replace-member.md:remove', { VIA, ID: id });
  await page.repeat('docs/repair.md:disarm', { VIA });
  await page.repeat('docs/replace-member.md:add', {
    VIA,
    POD: 'etcd-2',
    PVC: 'data-etcd-2',
    URL: etcd.getPeerUrl('etcd-2'),
  });
  await checkKeys(etcd, ['first']);
}

/** The test adds the member, as the start script of Bitnami's image would. */
async function replaceInOneLine({ etcd, page }: Site): Promise<void> {
  // etcd changes its member list only once all members have been connected for five seconds.
  await pause(5_000);
  await page.follow('docs/replace-member.md:bitnami', {
    VIA,
    ID: await etcd.readMemberId('etcd-2'),
    POD: 'etcd-2',
    PVC: 'data-etcd-2',
  });
  const add = ['member', 'add', 'etcd-2', `--peer-urls=${etcd.getPeerUrl('etcd-2')}`];
  await retry('etcd-2 is added', () => etcd.etcdctl(VIA, add));
  await checkKeys(etcd, ['first']);
}

async function exceedQuota(etcd: RepairedEtcd): Promise<void> {
  try {
    for (let count = 0; count < 20; count++) await putMegabyte(etcd, 'large');
  } catch {
    // The alarm shows whether the quota was the cause.
  }
}

async function clearNoSpaceAlarm({ etcd, page }: Site): Promise<void> {
  await exceedQuota(etcd);
  await page.watch('docs/repair.md:alarms', { VIA }, /NOSPACE/);
  await page.follow('docs/repair.md:nospace', { VIA, REVISION: await etcd.readStatus(VIA, 'Revision') });
  await page.follow('docs/repair.md:disarm', { VIA });
}

export const members: Scenario = {
  name: 'members',
  summary: 'members are replaced and removed, and alarms are cleared',
  keeps: ['first'],
  async run(site) {
    await install(site.etcd, { sidecar: true, env: { ETCD_QUOTA_BACKEND_BYTES: '4194304' } });
    await replaceLeader(site);
    await removeMemberWithoutPod(site);
    await clearCorruptAlarm(site);
    await replaceInOneLine(site);
    await clearNoSpaceAlarm(site);
  },
};

/** Each pause is long enough for a crashing container to start again. */
function addPauses(commands: string): string {
  return commands.replaceAll('&&', '&& sleep 20 &&');
}

export const terminating: Scenario = {
  name: 'terminating',
  summary: 'a member whose PVC is Terminating is replaced slowly',
  keeps: ['first'],
  async run(site) {
    const { etcd, page } = site;
    await install(etcd);
    await transferLeadership(etcd, VIA);
    await etcd.breakGlass('pvc', 'data-etcd-2');
    await etcd.kubectl('delete', 'pvc', 'data-etcd-2', '--wait=false');
    await page.follow('docs/replace-member.md:prepare');
    await page.repeat('docs/replace-member.md:remove', { VIA, ID: await etcd.readMemberId('etcd-2') });
    const words = { VIA, POD: 'etcd-2', PVC: 'data-etcd-2', URL: etcd.getPeerUrl('etcd-2') };
    await page.follow('docs/replace-member.md:add', words, { edit: addPauses });
    await resumeUpdates(site);
  },
};

/** Makes each deletion ask, as a kuberc can, and gives it the next of these answers. */
function answerPrompts(commands: string, answers: string): string {
  const remaining = answers.split(' ');
  return commands.replaceAll('kubectl delete', () => `echo ${remaining.shift()} | kubectl delete --interactive`);
}

export const declined: Scenario = {
  name: 'declined',
  summary: "kubectl's prompts are declined while a member is replaced",
  keeps: ['first'],
  async run(site) {
    const { etcd, page } = site;
    const words = { VIA, POD: 'etcd-2', PVC: 'data-etcd-2', URL: etcd.getPeerUrl('etcd-2') };
    await install(etcd);
    await transferLeadership(etcd, VIA);
    await page.follow('docs/replace-member.md:prepare');
    for (const answers of ['n n n', 'n y n', 'y y y', 'y n y', 'y y n', 'y y y']) {
      const { id } = findMemberRow(await page.follow('docs/replace-member.md:list', { VIA }), 'etcd-2');
      await page.repeat('docs/replace-member.md:remove', { VIA, ID: id });
      await page.follow('docs/replace-member.md:add', words, { edit: (commands) => answerPrompts(commands, answers) });
      // Long enough for the container to start again, on whichever volume it has.
      await pause(20_000);
      await etcd.etcdctl(VIA, ['put', 'answers', answers]);
    }
    await resumeUpdates(site);
  },
};

/** There is no terminal to type the passwords on. */
function avoidPrompts(commands: string): string {
  return commands.replace('root user passwd', 'root:first user passwd --interactive=false');
}

export const credentials: Scenario = {
  name: 'credentials',
  summary: 'a new CA and a new password',
  keeps: ['first'],
  async run(site) {
    const { etcd, page } = site;
    await installWithTls(etcd, { env: { ETCD_BCRYPT_COST: '4' } });
    await makeCertificates(etcd, 'other-authority');
    await page.follow('docs/repair.md:authority', { PODS: etcd.members.join(' ') });
    await checkKeys(etcd, ['first']);

    await enableAuthentication(etcd, 'first');
    const words = { VIA, SECRET: 'etcd-login', PASSWORD: 'second' };
    await page.follow('docs/repair.md:password', words, { edit: avoidPrompts, input: 'second\n' });
    etcd.etcdctlFlags.push('--user=root:second');
    await settle(etcd);
    await page.pasteReplacement('etcd-2');
    await resumeUpdates(site);
  },
};

/** Follows the steps of deploy/etcd/README.md. */
async function addFourthMember(site: Site): Promise<void> {
  const { etcd, terminal } = site;
  const paste = (block: BlockId, words = {}): Promise<string> => {
    const commands = readBlock(block, words);
    const inNamespace = commands.replaceAll(/(?<=-n )etcd|etcd(?=\.svc)/g, etcd.namespace);
    return retry(`the block ${block} succeeds`, () => terminal.paste(inNamespace));
  };
  const printed = await paste('deploy/etcd/README.md:learner');
  const settings = printed.replaceAll('"', '').match(/^ETCD_INITIAL_CLUSTER(_STATE)?=.*/gm) ?? [];
  await etcd.kubectl('set', 'env', 'statefulset/etcd', ...settings);
  await etcd.kubectl('scale', 'statefulset/etcd', '--replicas=4');
  await paste('deploy/etcd/README.md:promote', { ID: /Member +(\w+) added/.exec(printed)?.[1] });
  await waitUntil('four voters are healthy', async () => (await etcd.readGuard())?.status?.healthyVoters === 4);
  await site.page.follow('docs/replace-member.md:resume');
}

export const missing: Scenario = {
  name: 'missing',
  summary: 'OrderedReady creates only the first pod after a stop; then a fourth member is added',
  keeps: ['first'],
  async run(site) {
    const { etcd, page } = site;
    await install(etcd, { set: { persistentVolumeClaimRetentionPolicy: { whenDeleted: 'Delete' } } });
    const words = { FILE: 'statefulset.yaml' };
    await page.follow('docs/repair.md:parallel', words, {
      edit: (commands) => commands.replace('Parallel', 'OrderedReady'),
    });
    await page.follow('docs/repair.md:recreate', words);
    await etcd.patchGuard({ suspend: true });
    await etcd.kubectl('delete', 'pod', ...etcd.members, '--wait=false');
    await etcd.patchGuard({ suspend: false });
    await waitUntil('only etcd-0 runs', () => etcd.pods.size === 1 && etcd.isRunning('etcd-0'));

    await page.follow('docs/repair.md:parallel', words);
    await page.follow('docs/repair.md:recreate', words);
    await checkKeys(etcd, ['first']);
    await addFourthMember(site);
    // The final check expects the leader among the first three members.
    await transferLeadership(etcd, 'etcd-0');
  },
};
