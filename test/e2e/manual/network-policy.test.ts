// A chart's new NetworkPolicy blocks etcd-guard. No network plugin runs, so the tests block the port, and evaluate the policies.
import { afterAll, afterEach, beforeAll, describe, expect, inject, test } from 'vitest';
import { parse } from 'yaml';
import { z } from 'zod';
import { readBlock } from '../../harness/docs/blocks.ts';
import { Checkout } from '../../harness/installations/checkout.ts';
import { DataOnlyCluster, findPrintedCommand, POLL } from '../../harness/installations/data-only-cluster.ts';
import { SecuredEtcd } from '../../harness/installations/secured-etcd.ts';
import { isAdmitted, type Endpoint } from '../../harness/kubernetes/network-policies.ts';
import { until } from '../../harness/processes/until.ts';
import { findHelmBinary } from '../../harness/programs/helm.ts';

const NAME = 'app.kubernetes.io/name';
const ETCD = { matchLabels: { [NAME]: 'etcd' } };
const GATEWAY = { matchLabels: { [NAME]: 'gateway' } };
const FROM_CLIENTS = { from: [{ podSelector: GATEWAY }], ports: [{ port: 2379 }] };
const FROM_PEERS = { from: [{ podSelector: ETCD }], ports: [{ port: 2380 }] };
const ETCD_POLICY = { podSelector: ETCD, policyTypes: ['Ingress'], ingress: [FROM_CLIENTS, FROM_PEERS] };
const GATEWAY_POLICY = { podSelector: GATEWAY, policyTypes: ['Ingress'], ingress: [{ ports: [{ port: 9080 }] }] };
const EGRESS_POLICY = { podSelector: ETCD, policyTypes: ['Egress'], egress: [{}] };
const ADMITTED = 'etcd-guard > etcd:2379';

const CHART = `{{- range $name, $spec := .Values.policies }}
---
{"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": {{ quote $name }} }, "spec": {{ toJson $spec }} }
{{- end }}
`;

let cluster: DataOnlyCluster;
let checkout: Checkout;
let site: SecuredEtcd;
let namespace: string;

beforeAll(async () => {
  const program = inject('program');
  cluster = await DataOnlyCluster.start(program, '127.0.193');
  checkout = await Checkout.create(cluster.guard.api, { program, helm: await findHelmBinary() });
  await checkout.write('app/Chart.yaml', 'apiVersion: v2\nname: app\nversion: 1.0.0\n');
  await checkout.write('app/templates/policies.yaml', CHART);
});

afterAll(async () => {
  await cluster?.stop();
  await checkout?.remove();
});

/** Installs or upgrades a release that has these policies. */
async function release(policies: Readonly<Record<string, object>>): Promise<void> {
  await checkout.write('values.json', JSON.stringify({ policies }));
  await checkout.paste(`helm upgrade --install app ./app -n ${namespace} -f values.json`);
}

const listPolicies = () => cluster.admin.list(`/apis/networking.k8s.io/v1/namespaces/${namespace}/networkpolicies`);

/** Returns the connections that the namespace's policies admit, each as `source > target:port`. */
async function listAccess(): Promise<readonly string[]> {
  const pods: Record<string, Endpoint> = {
    etcd: { namespace, labels: { [NAME]: 'etcd', 'app.kubernetes.io/instance': 'etcd' } },
    'other-etcd': { namespace, labels: { [NAME]: 'etcd', 'app.kubernetes.io/instance': 'other' } },
    gateway: { namespace, labels: GATEWAY.matchLabels },
    backup: { namespace, labels: {} },
  };
  const sources: Record<string, Endpoint> = {
    ...pods,
    'etcd-guard': { namespace: 'etcd-guard', labels: { [NAME]: 'etcd-guard' } },
    neighbour: { namespace: 'etcd-guard', labels: {} },
    namesake: { namespace: 'tenant', labels: { [NAME]: 'etcd-guard' } },
  };
  const policies = await listPolicies();
  return Object.entries(sources).flatMap(([from, source]) =>
    Object.entries(pods).flatMap(([to, target]) =>
      [2379, 2380, 2381, 9080]
        .filter((port) => isAdmitted(policies, source, target, port))
        .map((port) => `${from} > ${to}:${port}`),
    ),
  );
}

/** Returns how the access differs from an earlier one. */
async function compareWith(before: readonly string[]) {
  const after = await listAccess();
  return { gained: after.filter((one) => !before.includes(one)), lost: before.filter((one) => !after.includes(one)) };
}

async function removePolicies(): Promise<void> {
  await checkout.paste(`helm uninstall app -n ${namespace} --ignore-not-found`);
  await expect.poll(listPolicies, POLL).toEqual([]);
}

/** Blocks the port, waits for the Event, and returns the command to which the Event leads. */
async function blockPort(): Promise<string> {
  await site.etcd.blockPort();
  const findEvent = async () => (await site.listWarnings()).find((warning) => warning.startsWith('PortUnreachable'));
  const event = await until('the Event is recorded', findEvent, { timeoutMs: POLL.timeout });
  const output = await checkout.show(findPrintedCommand(event, 'kubectl exec'));
  return findPrintedCommand(output, 'kubectl get networkpolicies');
}

describe('an etcd cluster that needs no credentials', () => {
  let command: string;

  beforeAll(async () => {
    site = await SecuredEtcd.installProtected(cluster, { barrier: 'nothing', replicas: 3, hasFirewall: true });
    namespace = site.etcd.namespace;
    command = await blockPort();
  });

  afterEach(removePolicies);
  afterAll(() => site?.remove());

  test('the denial of an eviction has the command to which the Event leads', async () => {
    expect(await site.judgeEviction('etcd-1')).toContain(command);
  });

  test.each<[string, Record<string, object>]>([
    ['a policy for etcd, and one for the gateway', { etcd: ETCD_POLICY, gateway: GATEWAY_POLICY }],
    [
      'a policy that lists Egress first',
      { etcd: { ...ETCD_POLICY, ...EGRESS_POLICY, policyTypes: ['Egress', 'Ingress'] } },
    ],
    ['a policy for all pods, whose name is a number', { 1: { ...ETCD_POLICY, podSelector: {} } }],
    ['a default of denying all', { deny: { podSelector: {}, policyTypes: ['Ingress'] }, etcd: ETCD_POLICY }],
    [
      'policies with expressions',
      Object.fromEntries(
        ['In', 'NotIn'].map((operator) => {
          const podSelector = { matchExpressions: [{ key: NAME, operator, values: ['etcd'] }] };
          return [operator.toLowerCase(), { ...(operator === 'In' ? ETCD_POLICY : GATEWAY_POLICY), podSelector }];
        }),
      ),
    ],
  ])('with %s, the command admits etcd-guard and changes nothing else, also if pasted twice', async (_, policies) => {
    await release(policies);
    const before = await listAccess();
    await checkout.paste(command);
    expect(await compareWith(before)).toEqual({ gained: [ADMITTED], lost: [] });
    const once = await listPolicies();
    await checkout.paste(command);
    expect((await listPolicies()).map(({ spec }) => spec)).toEqual(once.map(({ spec }) => spec));
  });

  test.each<[string, Record<string, object>]>([
    ['no policy', {}],
    ['a policy for other pods', { gateway: GATEWAY_POLICY }],
    ['a policy for egress', { etcd: EGRESS_POLICY }],
    ['ingress rules that have no effect', { etcd: { ...ETCD_POLICY, ...EGRESS_POLICY } }],
  ])('with %s, the command cuts nobody off', async (_, policies) => {
    await release(policies);
    const before = await listAccess();
    expect(await checkout.show(command)).toMatch(/no objects passed to apply|created|Unsupported value: ""/);
    expect(await compareWith(before)).toEqual({ gained: [], lost: [] });
  });

  test('etcd-guard stays admitted after an upgrade, and a rollback leaves no policy behind', async () => {
    await release({});
    const open = await listAccess();
    await release({ etcd: ETCD_POLICY });
    await checkout.paste(command);
    await release({ etcd: { ...ETCD_POLICY, ingress: [...ETCD_POLICY.ingress, { ports: [{ port: 2381 }] }] } });
    expect(await listAccess()).toEqual(expect.arrayContaining([ADMITTED, 'backup > etcd:2381']));
    await checkout.paste(`helm rollback app 1 -n ${namespace}`);
    await expect.poll(() => compareWith(open), POLL).toEqual({ gained: [], lost: [] });
  });

  test.each<[string, Record<string, object>]>([
    ['is deleted, and the garbage collector is late', {}],
    ['no longer restricts ingress', { etcd: EGRESS_POLICY }],
  ])('the clients and the peers keep their access if the original %s', async (_, policies) => {
    await release({ etcd: ETCD_POLICY });
    await checkout.paste(command);
    const before = await listAccess();
    await cluster.guard.withControllersPaused(async () => {
      await release(policies);
      expect((await compareWith(before)).lost).toEqual([]);
    });
  });

  test('a client that the original no longer admits loses its access when the command runs again', async () => {
    await release({ etcd: ETCD_POLICY });
    await checkout.paste(command);
    await release({ etcd: { ...ETCD_POLICY, ingress: [FROM_PEERS] } });
    const before = await listAccess();
    await checkout.paste(command);
    expect(await compareWith(before)).toEqual({ gained: [], lost: ['gateway > etcd:2379'] });
  });

  test("the manual's command admits etcd-guard, and so does its rule once the copies are deleted", async () => {
    const values = { NS: namespace, GUARD: 'etcd', PORT: '2379', KEY: 'app.kubernetes.io/instance', VALUE: 'etcd' };
    await release({ etcd: ETCD_POLICY });
    const before = await listAccess();
    await checkout.paste(readBlock('docs/protect/auto-protect.md:admit', values));
    expect(await compareWith(before)).toEqual({ gained: [ADMITTED], lost: [] });
    await checkout.paste(readBlock('docs/protect/auto-protect.md:delete-copies', values));
    expect(await compareWith(before)).toEqual({ gained: [], lost: [] });
    const rules = z.array(z.unknown()).parse(parse(readBlock('docs/protect/auto-protect.md:admit-rule', values)));
    await release({ etcd: { ...ETCD_POLICY, ingress: [...ETCD_POLICY.ingress, ...rules] } });
    expect(await listAccess()).toContain(ADMITTED);
  });
});

test('by metrics, the command admits etcd-guard to the port of the metrics', async ({ onTestFinished }) => {
  site = await SecuredEtcd.installProtected(cluster, {
    barrier: 'client certificates',
    replicas: 3,
    hasFirewall: true,
  });
  onTestFinished(() => site.remove());
  namespace = site.etcd.namespace;
  await release({ etcd: ETCD_POLICY });
  const before = await listAccess();
  await checkout.paste(await blockPort());
  expect(await compareWith(before)).toEqual({ gained: ['etcd-guard > etcd:2381'], lost: [] });
});
