// A chart's new NetworkPolicy blocks etcd-guard. No network plugin runs, so the tests block the port, and evaluate the policies.
import { afterAll, beforeAll, expect, inject, test } from 'vitest';
import { parse } from 'yaml';
import { z } from 'zod';
import { readBlock } from '../../harness/docs/blocks.ts';
import { Checkout } from '../../harness/installations/checkout.ts';
import { DataOnlyCluster, POLL } from '../../harness/installations/data-only-cluster.ts';
import { SecuredEtcd } from '../../harness/installations/secured-etcd.ts';
import { isAdmitted, type Endpoint } from '../../harness/kubernetes/network-policies.ts';
import { findHelmBinary } from '../../harness/programs/helm.ts';

const NAME = 'app.kubernetes.io/name';
const ETCD = { matchLabels: { [NAME]: 'etcd' } };
const GATEWAY = { matchLabels: { [NAME]: 'gateway' } };
const FROM_CLIENTS = { from: [{ podSelector: GATEWAY }], ports: [{ port: 2379 }] };
const FROM_PEERS = { from: [{ podSelector: ETCD }], ports: [{ port: 2380 }] };
const ETCD_POLICY = { podSelector: ETCD, policyTypes: ['Ingress'], ingress: [FROM_CLIENTS, FROM_PEERS] };

const CHART = `{{- range $name, $spec := .Values.policies }}
---
{"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": {{ quote $name }} }, "spec": {{ toJson $spec }} }
{{- end }}
`;

let cluster: DataOnlyCluster;
let checkout: Checkout;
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

const getPoliciesPath = () => `/apis/networking.k8s.io/v1/namespaces/${namespace}/networkpolicies`;
const listPolicies = () => cluster.admin.list(getPoliciesPath());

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

test.for([
  ['nothing', 2379],
  ['client certificates', 2381],
] as const)(
  "with %s as the barrier, the manual's rule admits etcd-guard to the Event's port, and changes nothing else",
  async ([barrier, port], { onTestFinished }) => {
    const site = await SecuredEtcd.installProtected(cluster, { barrier, replicas: 3, hasFirewall: true });
    onTestFinished(() => site.remove());
    namespace = site.etcd.namespace;
    await release({ etcd: ETCD_POLICY });
    const before = await listAccess();
    await site.etcd.blockPort();
    const step = `admits etcd-guard to port ${port}`;
    await expect
      .poll(() => site.listWarnings(), POLL)
      .toContainEqual(expect.stringMatching(`^PortUnreachable.*${step}`));
    expect(await site.judgeEviction('etcd-1')).toContain(step);

    const block = readBlock('docs/protect/auto-protect.md:admit-rule', { PORT: String(port) });
    const rules = z.array(z.unknown()).parse(parse(block));
    await release({ etcd: { ...ETCD_POLICY, ingress: [...ETCD_POLICY.ingress, ...rules] } });
    expect(await compareWith(before)).toEqual({
      gained: [`etcd-guard > etcd:${port}`, `etcd-guard > other-etcd:${port}`],
      lost: [],
    });
  },
);

test("the changelog's command deletes the copies of a chart's policies, and no original", async () => {
  namespace = 'default';
  await release({ etcd: ETCD_POLICY });
  const metadata = { name: 'copy', labels: { 'app.kubernetes.io/managed-by': 'etcd-guard' } };
  await cluster.admin.create(getPoliciesPath(), { metadata, spec: ETCD_POLICY });
  await checkout.paste(readBlock('CHANGELOG.md:delete-copies', { NS: namespace }));
  expect((await listPolicies()).map((policy) => policy.metadata.name)).toEqual(['etcd']);
});
