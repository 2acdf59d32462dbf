// Which requests the API server denies while etcd-guard is down (docs/operate/guard-down.md).
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { AbsentGuard, type Request } from '../harness/installations/absent-guard.ts';
import { fillNamespace, STAND_IN } from '../harness/workloads/outage-objects.ts';

const ACCOUNT = 'system:serviceaccount:kube-system:';
const TAINTS = `${ACCOUNT}node-controller`;
const NAMESPACES = `${ACCOUNT}namespace-controller`;
const POD_COLLECTOR = `${ACCOUNT}pod-garbage-collector`;
const SCHEDULER = 'system:kube-scheduler';
const GARDENER_SCHEDULER = `${ACCOUNT}kube-scheduler`;
const MANAGER = 'system:kube-controller-manager';

/** A request, and the webhook that receives it, if any. */
type Row = readonly [...Request, webhook: 'pods' | 'other-pods' | 'claims' | 'other-claims' | null];

const DELETIONS: readonly Row[] = [
  ['alice', 'deletes', 'on-pvc', 'pods'],
  ['alice', 'deletes', 'on-empty-dir', 'pods'],
  ['alice', 'deletes', 'not-ready-on-pvc', 'pods'],
  ['alice', 'deletes', 'disruption-target', 'pods'],
  ['alice', 'deletes', 'sidecar', 'pods'],
  ['alice', 'deletes a collection with', 'on-pvc', 'pods'],
  [`${ACCOUNT}statefulset-controller`, 'deletes', 'not-ready-on-pvc', 'pods'],
  [`${ACCOUNT}generic-garbage-collector`, 'deletes', 'on-pvc', 'pods'],

  // Overrides, and controllers that clean up.
  ['alice', 'deletes', 'break-glass', 'other-pods'],
  ['alice', 'deletes', 'annotated', 'pods'],
  ['alice', 'deletes', 'disabled', 'pods'],
  [NAMESPACES, 'deletes a collection with', 'on-empty-dir', 'other-pods'],
  [POD_COLLECTOR, 'deletes', 'failed-but-running', 'other-pods'],

  // Kubernetes moves a pod.
  [TAINTS, 'deletes', 'on-pvc', 'other-pods'],
  [TAINTS, 'deletes', 'not-ready-on-pvc', 'other-pods'],
  [TAINTS, 'deletes', 'crashed-with-scratch-dir', 'other-pods'],
  [TAINTS, 'deletes', 'on-empty-dir', 'pods'],
  [TAINTS, 'deletes', 'not-ready-on-empty-dir', 'pods'],
  [SCHEDULER, 'deletes', 'on-pvc', 'other-pods'],
  [SCHEDULER, 'deletes', 'on-empty-dir', 'pods'],
  [SCHEDULER, 'deletes', 'not-ready-on-empty-dir', 'pods'],
  [GARDENER_SCHEDULER, 'deletes', 'on-pvc', 'other-pods'],
  [GARDENER_SCHEDULER, 'deletes', 'on-empty-dir', 'pods'],
  ['system:serviceaccount:default:kube-scheduler', 'deletes', 'on-pvc', 'pods'],
  [MANAGER, 'deletes', 'on-pvc', 'pods'],
  [MANAGER, 'deletes', 'not-ready-on-pvc', 'other-pods'],
  [MANAGER, 'deletes', 'no-conditions-on-pvc', 'other-pods'],
  [MANAGER, 'deletes', 'not-ready-on-empty-dir', 'pods'],

  // No container runs.
  ['alice', 'deletes', 'crashed-on-pvc', 'other-pods'],
  ['alice', 'deletes', 'starting-on-pvc', 'other-pods'],
  ['alice', 'deletes', 'unscheduled', 'other-pods'],
  ['alice', 'deletes', 'failed', 'other-pods'],
  ['alice', 'deletes', 'succeeded', 'other-pods'],
  ['alice', 'deletes', 'failed-but-running', 'pods'],
  ['alice', 'deletes', 'crashed-on-empty-dir', 'pods'],
  ['alice', 'deletes', 'starting-on-empty-dir', 'pods'],
  ['alice', 'deletes', 'crashed-with-scratch-dir', 'pods'],
  ['alice', 'deletes', 'crashed-with-ephemeral-volume', 'pods'],
  ['alice', 'deletes', 'crashed-without-volumes', 'pods'],

  // A control plane's stand-ins.
  ['alice', 'deletes', STAND_IN, 'pods'],
  ['alice', 'deletes', 'stopped-stand-in', 'pods'],
  [TAINTS, 'deletes', 'stopped-stand-in', 'pods'],
  ['alice', 'evicts', STAND_IN, 'pods'],
];

const EVICTIONS: readonly Row[] = [
  ['alice', 'evicts', 'etcd-0', 'pods'],
  ['alice', 'evicts', 'kv-0', 'pods'],
  ['alice', 'evicts', 'kv-2024', 'pods'],
  ['alice', 'evicts', `${'k'.repeat(61)}-0`, 'pods'],
  ['alice', 'evicts', 'break-glass', 'pods'],
  ['alice', 'evicts', 'crashed-on-pvc', 'pods'],
  [SCHEDULER, 'evicts', 'on-pvc', 'pods'],

  // Operators' members, bare pods, and plain Jobs' pods.
  ['alice', 'evicts', 'kv-x7k2p', 'pods'],
  ['alice', 'evicts', 'kv-0-x7k2p', 'pods'],
  ['alice', 'evicts', 'kv-db-x7k2p', 'pods'],
  ['alice', 'evicts', 'kv-cluster-x7k2p', 'pods'],
  ['alice', 'evicts', 'kv-x7k2p9qrst', 'pods'],
  ['alice', 'evicts', `${'k'.repeat(56)}-x7k2p`, 'pods'],
  ['alice', 'evicts', 'no-sign', 'pods'],

  // Deployments' and CronJobs' pods.
  ['alice', 'evicts', 'web-7c9d5b6f84-x7k2p', 'other-pods'],
  ['alice', 'evicts', 'web-c9d5b6f-x7k2p', 'other-pods'],
  ['alice', 'evicts', 'report-29990130-x7k2p', 'other-pods'],
  ['alice', 'evicts', `${'w'.repeat(53)}-7c9dx7k2p`, 'other-pods'],
  ['alice', 'evicts', 'etcd-7c9d5b6f84-x7k2p', 'pods'],
  ['alice', 'evicts', 'etcd-backup-29990130-x7k2p', 'pods'],
  ['alice', 'evicts', `etcd${'w'.repeat(49)}-7c9dx7k2p`, 'pods'],
];

const CLAIM_DELETIONS: readonly Row[] = [
  ['alice', 'deletes the PVC', 'data-etcd-0', 'claims'],
  ['alice', 'deletes the PVC', 'etcd-annotated', 'claims'],
  ['alice', 'deletes the PVC', 'by-label-value', 'claims'],
  ['alice', 'deletes a collection with the PVC', 'data-etcd-0', 'claims'],
  [`${ACCOUNT}generic-garbage-collector`, 'deletes the PVC', 'data-etcd-0', 'claims'],
  ['alice', 'deletes the PVC', 'etcd-break-glass', 'other-claims'],
  ['alice', 'deletes the PVC', 'etcd-disabled', 'other-claims'],
  ['alice', 'deletes the PVC', 'by-label-key', 'other-claims'],
  ['alice', 'deletes the PVC', 'data-postgres-0', 'other-claims'],
  [NAMESPACES, 'deletes a collection with the PVC', 'data-etcd-0', 'other-claims'],
];

/** The rows that depend on other chart values, by those values. */
const VARIANTS: readonly (readonly [values: readonly string[], rows: readonly Row[]])[] = [
  [
    [],
    [
      ['alice', 'deletes', 'no-sign', null],
      ['alice', 'deletes', 'backup', null],
      ['alice', 'changes the image of', 'on-pvc', null],
    ],
  ],
  [
    ['restarts.enabled=true'],
    [
      ['alice', 'changes the image of', 'on-pvc', 'pods'],
      ['alice', 'sets a deadline for', 'on-pvc', 'pods'],
      ['alice', 'sets a deadline for', 'crashed-on-empty-dir', 'pods'],
      ['alice', 'changes the image of', 'break-glass', 'other-pods'],
      ['alice', 'changes the image of', 'crashed-on-pvc', 'other-pods'],
      ['alice', 'changes the image of', 'no-sign', 'pods'],
      ['alice', 'changes the image of', 'backup', null],
      ['alice', 'annotates', 'on-pvc', null],
    ],
  ],
  [
    ['webhook.etcdOnly=false', 'restarts.enabled=true'],
    [
      ['alice', 'deletes', 'no-sign', 'pods'],
      ['alice', 'deletes', 'backup', 'pods'],
      ['alice', 'changes the image of', 'no-sign', 'pods'],
      ['alice', 'annotates', 'no-sign', null],
    ],
  ],
];

/** The chart values of each failure policy, and the webhooks that then fail closed. */
const POLICIES: readonly (readonly [name: string, values: readonly string[], closed: readonly Row[3][]])[] = [
  ['the default failure policy', [], ['pods', 'claims']],
  ['Fail', ['failurePolicy=Fail'], ['pods', 'claims', 'other-pods', 'other-claims']],
  ['Ignore', ['failurePolicy=Ignore'], []],
  ['audit mode', ['mode=audit', 'failurePolicy=Fail'], []],
];

let guard: AbsentGuard;

beforeAll(async () => {
  guard = await AbsentGuard.start();
  for (const label of ['auto', 'enabled', 'disabled']) await fillNamespace(guard.api.admin, label, label);
  await fillNamespace(guard.api.admin, 'etcd-guard', 'enabled');
});

afterAll(async () => {
  await guard?.stop();
});

function formatRow([user, action, name]: Row, blocker: string | null): string {
  return `${user} ${action} ${name}: ${blocker === null ? 'allowed' : `denied by ${blocker}`}`;
}

async function sendAll(namespace: string, rows: readonly Row[]): Promise<readonly string[]> {
  const results: string[] = [];
  for (const row of rows) results.push(formatRow(row, await guard.findBlocker(namespace, [row[0], row[1], row[2]])));
  return results;
}

describe.each(VARIANTS)('with the values %j', (values, ownRows) => {
  const rows = [...DELETIONS, ...EVICTIONS, ...CLAIM_DELETIONS, ...ownRows];

  describe.each(POLICIES)('and %s', (_name, policy, closed) => {
    beforeAll(() => guard.configure(...values, ...policy));

    test.each(['auto', 'enabled'])('a namespace labelled %s follows the table', async (namespace) => {
      const expected = rows.map((row) => formatRow(row, closed.includes(row[3]) ? row[3] : null));
      expect(await sendAll(namespace, rows)).toEqual(expected);
    });
  });
});

describe('even with the strictest values', () => {
  const rows = [...DELETIONS, ...EVICTIONS, ...CLAIM_DELETIONS];

  beforeAll(() => guard.configure('failurePolicy=Fail', 'webhook.etcdOnly=false'));

  test.each([
    ['a namespace labelled disabled', 'disabled'],
    ["etcd-guard's own namespace, although it has the label", 'etcd-guard'],
  ])('nothing is denied in %s', async (_name, namespace) => {
    expect(await sendAll(namespace, rows)).toEqual(rows.map((row) => formatRow(row, null)));
  });
});
