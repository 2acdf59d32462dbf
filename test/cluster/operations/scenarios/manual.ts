// The commands of the pages on certificates, security and monitoring that need a kubelet, as they are printed.
import type { V1EndpointSlice } from '@kubernetes/client-node';
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { z } from 'zod';
import { readBlock } from '../../../harness/docs/blocks.ts';
import { readInlineCode } from '../../../harness/docs/inline-code.ts';
import { readPage } from '../../../harness/docs/pages.ts';
import { getName } from '../../driver/pods.ts';
import { attempt, kubectl, ROOT, run } from '../../driver/programs.ts';
import { Terminal } from '../../driver/terminal.ts';
import { waitUntil } from '../../driver/wait.ts';
import { awaitGuardReady, awaitProtected, expectLeaderKept, readCaBundle } from '../checks.ts';
import { AUTO_PROTECT } from '../installations.ts';
import { underReviews } from '../reviews.ts';
import type { Scenario, Stage } from '../scenario.ts';

const CHART = 'deploy/chart';

/** Returns a terminal in a directory that looks like the checkout, so that no key is written into the real one. */
function openCheckout(): Terminal {
  const terminal = new Terminal();
  for (const name of ['deploy', 'scripts']) symlinkSync(join(ROOT, name), join(terminal.directory, name));
  return terminal;
}

async function setValue(assignment: string): Promise<void> {
  const upgrade = ['upgrade', 'etcd-guard', CHART, '-n', 'etcd-guard', '--reset-then-reuse-values', '--wait'];
  await run('helm', [...upgrade, '--set', assignment]);
}

/** `port` is the metrics port, which docs/operate/guard-down.md tells the reader to change for host-network. */
async function observe(stage: Stage, port = '8080'): Promise<void> {
  const terminal = new Terminal();
  await expectLeaderKept(stage);
  const [replica] = stage.guard.replicas;
  assert.ok(replica, 'etcd-guard has no replica');
  const askReadiness = readBlock('docs/operate/guard-down.md:ask-readiness', { POD: getName(replica) });
  assert.equal((await terminal.paste(askReadiness.replace('8080', port))).trim(), 'ok');

  const forward = terminal.start(['bash', '-c', readBlock('docs/reference/observability.md:port-forward')]);
  await waitUntil('kubectl forwards the port', () => forward.hasEnded || forward.output.includes('Forwarding from'));
  assert.ok(forward.output.includes('Forwarding from 127.0.0.1:8080'), forward.output);
  await waitUntil('the status page shows etcd', async () => {
    const page = await (await fetch('http://127.0.0.1:8080/')).text();
    return page.includes('etcd/etcd') && page.includes('May it be deleted now?');
  });
  forward.kill('SIGINT');
}

async function observeOnHostNetwork(stage: Stage): Promise<void> {
  const port = readInlineCode('docs/operate/guard-down.md', '10080');
  // Each replica needs a node of its own.
  await setValue('hostNetwork.enabled=true,replicaCount=1');
  await waitUntil('the old replicas are gone', () =>
    [...stage.guard.pods.values()].every(({ spec }) => spec?.hostNetwork),
  );
  await awaitProtected(stage);
  await observe(stage, port);
}

/** Waits until each replica serves the certificate in this file, which it shows by the time of expiry. */
async function awaitServed({ guard }: Stage, file: string): Promise<void> {
  const expiry = new X509Certificate(readFileSync(file)).validToDate.getTime() / 1_000;
  const isServed = async (): Promise<boolean> => {
    const replicas = await guard.awaitReplicas();
    // A change of a pod makes the kubelet update its Secrets now, and not a minute later.
    await kubectl('annotate', 'pods', '-n=etcd-guard', ...replicas.map(getName), '--overwrite', `poll=${Date.now()}`);
    const pages = await Promise.all(replicas.map((pod) => guard.readMetrics(pod)));
    const expiries = pages.map((page) => /^etcdguard_certificate_expiry_timestamp_seconds (\S+)$/m.exec(page)?.[1]);
    return expiries.every((seconds) => Number(seconds) === expiry);
  };
  await waitUntil(`all replicas serve ${file}`, isServed, { intervalMs: 3_000 });
}

async function manageCertificate(stage: Stage): Promise<string> {
  const terminal = openCheckout();
  const inTerminal = (file: string): string => join(terminal.directory, file);
  const switchOver = readBlock('docs/operate/certificates.md:own-certificate', { CHART });
  const isHelm3 = (await run('helm', ['version', '--short'])).startsWith('v3.');
  await terminal.paste(isHelm3 ? switchOver.replaceAll(' --server-side=true --force-conflicts', '') : switchOver);
  await awaitServed(stage, inTerminal('certificates/tls.crt'));
  await awaitProtected(stage);

  const summary = await underReviews(stage, async () => {
    const renew = readBlock('docs/operate/certificates.md:renew');
    await terminal.paste(renew);
    await awaitServed(stage, inTerminal('certificates/tls.crt'));

    await terminal.paste(readBlock('docs/operate/certificates.md:new-ca'));
    await terminal.paste(readBlock('docs/operate/certificates.md:ca-bundle', { CHART, FILE: 'both-cas.crt' }));
    await terminal.paste(renew.replace(' certificates', ' new-certificates'));
    await awaitServed(stage, inTerminal('new-certificates/tls.crt'));
    await terminal.paste(
      readBlock('docs/operate/certificates.md:ca-bundle', { CHART, FILE: 'new-certificates/ca.crt' }),
    );
  });
  assert.equal(await readCaBundle(stage), readFileSync(inTerminal('new-certificates/ca.crt'), 'utf8'));
  await expectLeaderKept(stage);
  return summary;
}

async function protectMetrics(stage: Stage, terminal: Terminal): Promise<void> {
  await terminal.paste(readBlock('docs/operate/security.md:metrics-secrets'));
  await setValue('metricsAuth.enabled=true');
  await awaitGuardReady(stage);
  const [replica] = await stage.guard.awaitReplicas();
  assert.ok(replica, 'etcd-guard has no replica');
  const script = `const [ca, token] = process.argv.slice(1);
    const options = { ca, servername: 'etcd-guard.etcd-guard.svc', headers: { authorization: 'Bearer ' + token } };
    https.get('https://127.0.0.1:8080/metrics', options, (response) => console.log(response.resume().statusCode));`;
  const read = (file: string): string => readFileSync(join(terminal.directory, file), 'utf8').trim();
  const scrape = (token: string): Promise<string> =>
    kubectl('exec', '-n=etcd-guard', getName(replica), '--', 'node', '-e', script, '--', read('tls.crt'), token);
  assert.deepEqual([await scrape(read('token')), await scrape('another-token')], ['200', '401']);
}

/** Only a network plugin that enforces NetworkPolicies, such as kind's, can make this fail. */
async function restrictEgress(stage: Stage): Promise<void> {
  const slice = '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes';
  const port = (await stage.cluster.request<V1EndpointSlice>('GET', slice)).ports?.[0]?.port;
  const rules = z
    .looseObject({})
    .parse(parse(readBlock('docs/operate/security.md:egress').replace('6443', String(port))));
  const policy = z
    .looseObject({ spec: z.looseObject({}) })
    .parse(parse(readPage('deploy/webhook/50-network-policy.yaml')));
  await setValue('networkPolicy.enabled=false');
  await run('kubectl', ['apply', '-f', '-'], {
    input: JSON.stringify({ ...policy, spec: { ...policy.spec, ...rules } }),
  });
  const status = await attempt('kubectl', 'exec -n etcd-guard deploy/etcd-guard -- etcd-guard status -A'.split(' '));
  assert.match(status.output, /3\/3/);
}

async function mayTeam(...request: readonly string[]): Promise<boolean> {
  const { exitCode } = await attempt('kubectl', ['auth', 'can-i', ...request, '--as=someone', '--as-group=etcd-team']);
  return exitCode === 0;
}

async function bindRoles(terminal: Terminal): Promise<void> {
  await terminal.paste(readBlock('docs/operate/security.md:roles'));
  await waitUntil('the team may change EtcdGuards', () => mayTeam('patch', 'etcdguards', '-n=etcd'));
  assert.ok(!(await mayTeam('patch', 'etcdguards', '-n=default')), 'the team may write in another namespace');
  const writeLocks = ['create', 'exclusivelocks.etcd-guard.io', '-n=etcd'];
  assert.ok(!(await mayTeam(...writeLocks)), 'the team may write locks without their Role');
  await terminal.paste(readBlock('docs/operate/security.md:lock-role'));
  await waitUntil('the team may write locks', () => mayTeam(...writeLocks));
}

async function harden(stage: Stage): Promise<void> {
  const terminal = new Terminal();
  await setValue('exclusiveLocks.enabled=true');
  await bindRoles(terminal);
  await protectMetrics(stage, terminal);
  await restrictEgress(stage);
  await awaitProtected(stage);
}

export const MANUAL: readonly Scenario[] = [
  {
    name: 'observing',
    purpose: "the manual's commands show a replica's readiness and the status page",
    installation: AUTO_PROTECT,
    run: observe,
  },
  {
    name: 'own-certificate',
    purpose: 'a certificate of your own is renewed and gets a new CA, and every review is answered',
    installation: AUTO_PROTECT,
    changesInstallation: true,
    run: manageCertificate,
  },
  {
    name: 'hardening',
    purpose: 'the roles, the token for the metrics and the egress rules of docs/operate/security.md',
    installation: AUTO_PROTECT,
    changesInstallation: true,
    run: harden,
  },
  {
    name: 'host-network',
    purpose: "on the host's network, the manual's commands show a replica's readiness and the status page",
    installation: AUTO_PROTECT,
    changesInstallation: true,
    run: observeOnHostNetwork,
  },
];
