import { describe, expect, test } from 'vitest';
import { parsePodSnapshot } from '../../../src/pods/pod.ts';
import { buildFactsFromName, getTargetFacts } from '../../../src/kubernetes/members/pod-facts.ts';

type Json = Readonly<Record<string, unknown>>;

function facts(pod: { metadata?: Json; spec?: Json; status?: Json }, memberPort = 2379) {
  const metadata = { name: 'etcd-0', namespace: 'default', ...pod.metadata };
  const decoded = parsePodSnapshot({ ...pod, metadata });
  if (decoded === null) throw new Error('a pod needs a name and a namespace');
  return getTargetFacts(decoded, memberPort);
}

describe('the facts of a pod', () => {
  test('are those of its name alone when the pod is empty', () => {
    expect(facts({})).toEqual(buildFactsFromName('default', 'etcd-0'));
  });

  test.each([
    [{ metadata: { uid: 'u' } }, { uid: 'u' }],
    [{ metadata: { deletionTimestamp: '2026-01-01T00:00:00Z' } }, { terminating: true }],
    [{ metadata: { annotations: { 'kubernetes.io/config.mirror': 'x' } } }, { mirror: true }],
    [{ spec: {} }, { unscheduled: true }],
    [{ spec: { nodeName: 'a' } }, { unscheduled: false }],
    [{ status: { phase: 'Succeeded' } }, { finished: true }],
    [{ status: { phase: 'Failed' } }, { finished: true }],
    [{ status: { phase: 'Running' } }, { finished: false }],
    [{ status: { phase: 'Unknown' } }, { finished: false }],
    [{ metadata: { labels: { app: 'etcd' } } }, { hasEtcdLabel: true }],
    [{ metadata: { labels: { 'app.kubernetes.io/name': 'etcd' } } }, { hasEtcdLabel: true }],
    [{ metadata: { labels: { app: 'web' } } }, { hasEtcdLabel: false }],
    [
      {
        metadata: {
          labels: { app: 'etcd' },
          ownerReferences: [{ kind: 'Job', name: 'backup', controller: true }],
        },
      },
      { hasEtcdLabel: false },
    ],
    [
      { metadata: { annotations: { 'etcd-guard.io/break-glass': 'because' } } },
      { breakGlass: { reason: 'because', until: null } },
    ],
    [
      {
        metadata: {
          annotations: {
            'etcd-guard.io/break-glass': '',
            'etcd-guard.io/break-glass-until': 'tomorrow',
          },
        },
      },
      { breakGlass: { reason: '', until: 'tomorrow' } },
    ],
    [
      { metadata: { annotations: { 'etcd-guard.io/break-glass-until': '2099-01-01T00:00:00Z' } } },
      { breakGlass: { reason: null, until: '2099-01-01T00:00:00Z' } },
    ],
  ])('%j: %j', (pod, expected) => {
    expect(facts(pod)).toMatchObject(expected);
  });

  test('never say that its container is down, since its node’s readiness is unknown', () => {
    const status = { containerStatuses: [{ name: 'etcd', state: { waiting: {} } }] };
    expect(facts({ status }).downCause).toBeNull();
  });
});
