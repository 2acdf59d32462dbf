// An etcd cluster whose pods configure etcdctl with variables, and log in for their readiness probe.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readBlock } from '../../../harness/docs/blocks.ts';
import { readInlineCode } from '../../../harness/docs/inline-code.ts';
import { isReady } from '../../driver/pods.ts';
import { waitUntil } from '../../driver/wait.ts';
import { enableAuthentication } from '../access.ts';
import type { RepairedEtcd } from '../etcd.ts';
import { installWithTls, switchToOrderedReady } from '../install.ts';
import { settle } from '../protection.ts';
import type { Scenario, Site } from '../scenario.ts';
import { VIA } from '../steps.ts';

const ENDPOINTS_OPTION = /--endpoints=\S+ /;
const CERTIFICATE_OPTIONS = readBlock('docs/repair/README.md:tls').trim().replace(ENDPOINTS_OPTION, '');

async function logInForProbes(etcd: RepairedEtcd): Promise<void> {
  const flags = CERTIFICATE_OPTIONS.split(' ');
  const env = [
    { name: 'ETCDCTL_ENDPOINTS', value: 'https://127.0.0.1:2379' },
    { name: 'ETCDCTL_USER', value: 'root' },
    { name: 'ETCDCTL_PASSWORD', valueFrom: { secretKeyRef: { name: 'etcd-login', key: 'password' } } },
  ];
  const readinessProbe = { httpGet: null, exec: { command: ['etcdctl', ...flags, 'endpoint', 'health'] } };
  const patch = { spec: { template: { spec: { containers: [{ name: 'etcd', env, readinessProbe }] } } } };
  await etcd.kubectl('patch', 'statefulset', etcd.name, '-p', JSON.stringify(patch));
  etcd.etcdctlFlags.splice(0, Infinity, ...flags);
  await settle(etcd);
}

/** Takes step 3 of "A new password", which works only without the option that the pod sets. */
async function changePassword({ etcd, terminal }: Site): Promise<void> {
  const words = { NS: etcd.namespace, VIA, USER: 'root', SECRET: 'etcd-login', KEY: 'password', FILE: 'new.txt' };
  const tls = readBlock('docs/repair/README.md:tls').trim();
  const lines = readBlock('docs/repair/alarms-and-credentials.md:password-forward', words).trim().split('\n');
  const inPod = readInlineCode('docs/repair/alarms-and-credentials.md', 'kubectl exec -i VIA', words);
  const commands = lines.toSpliced(1, 2, inPod.replace('etcdctl', `etcdctl ${tls}`)).join('\n');
  writeFileSync(join(terminal.directory, words.FILE), 'latest\n');
  await assert.rejects(terminal.paste(commands), /conflicting env.*ETCDCTL_ENDPOINTS/);
  await terminal.paste(commands.replace(ENDPOINTS_OPTION, ''));
}

export const probes: Scenario = {
  name: 'probes',
  summary: 'a new password, with OrderedReady and probes that log in',
  keeps: ['first'],
  async run(site) {
    const { etcd, page } = site;
    await installWithTls(etcd, { env: { ETCD_BCRYPT_COST: '4' } });
    await enableAuthentication(etcd, 'former');
    await logInForProbes(etcd);
    await switchToOrderedReady(etcd);

    await page.follow('docs/repair/lost-quorum.md:parallel', { FILE: 'statefulset.yaml' });
    await page.follow('docs/repair/lost-quorum.md:recreate', { FILE: 'statefulset.yaml' });
    await changePassword(site);
    // A slow reader comes to the next step only now.
    await waitUntil('no pod is ready', () => !etcd.members.some((pod) => isReady(etcd.pods.get(pod))));
    await page.follow('docs/repair/alarms-and-credentials.md:restart');
    page.addOptions('etcdctl', CERTIFICATE_OPTIONS);
    for (const POD of etcd.members) await page.watch('docs/repair/README.md:quorum', { POD }, /is healthy/);
  },
};
