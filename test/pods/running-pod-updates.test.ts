import { expect, test } from 'vitest';
import { parsePod } from '../../src/objects/pod.ts';
import { getNewDeadlineMs, restartsEtcd } from '../../src/pods/running-pod-updates.ts';

const ETCD = {
  name: 'etcd',
  image: 'registry.example/etcd:3.5.17',
  resources: { requests: { cpu: '1', memory: '1Gi' }, limits: { cpu: '2' } },
  resizePolicy: [
    { resourceName: 'cpu', restartPolicy: 'NotRequired' },
    { resourceName: 'memory', restartPolicy: 'RestartContainer' },
  ],
};
const METRICS = { name: 'metrics', image: 'metrics:1' };

const buildPod = (...containers: readonly object[]) => ({ spec: { containers } });
const withResources = (resources: object) => ({
  ...ETCD,
  resources: { ...ETCD.resources, ...resources },
});

test.each<[string, object, boolean]>([
  ['nothing', buildPod(ETCD, METRICS), false],
  ['its labels', { ...buildPod(ETCD, METRICS), metadata: { labels: { seen: 'yes' } } }, false],
  ['the image of etcd', buildPod({ ...ETCD, image: 'etcd:3.6.0' }, METRICS), true],
  ['the image of a sidecar', buildPod(ETCD, { ...METRICS, image: 'metrics:2' }), false],
  ['cpu', buildPod(withResources({ requests: { cpu: '2', memory: '1Gi' } }), METRICS), false],
  ['memory', buildPod(withResources({ requests: { cpu: '1', memory: '2Gi' } }), METRICS), true],
  ['the memory limit', buildPod(withResources({ limits: { cpu: '2', memory: '4Gi' } }), METRICS), true],
])('an update that changes %s restarts etcd: %s, %s', (_, after, expected) => {
  expect(restartsEtcd(parsePod(buildPod(ETCD, METRICS)), parsePod(after))).toBe(expected);
});

/** From Kubernetes 1.36 on. */
test.each<[string, object, object, boolean]>([
  ['restarts etcd when changed, if the container has no limit of its own', { memory: '1Gi' }, ETCD, true],
  ['restarts etcd when first set, if the container has no limit of its own', {}, ETCD, true],
  ['does not restart a container that has its own limit', {}, withResources({ limits: { memory: '1Gi' } }), false],
])('the pod-level memory limit %s', (_, limits, container, expected) => {
  const podWithLimits = (to: object) => ({
    spec: { resources: { limits: to }, containers: [container] },
  });
  expect(restartsEtcd(parsePod(podWithLimits(limits)), parsePod(podWithLimits({ memory: '2Gi' })))).toBe(expected);
});

const started = { startTime: '2026-01-15T12:00:00Z' };
const podWithDeadline = (activeDeadlineSeconds?: number) => ({
  spec: { activeDeadlineSeconds },
  status: started,
});

test.each<[string, object, object, string | null]>([
  [
    'that is set gives the time at which the pod ends',
    podWithDeadline(),
    podWithDeadline(60),
    '2026-01-15T12:01:00.000Z',
  ],
  [
    'that is brought forward gives the earlier time',
    podWithDeadline(600),
    podWithDeadline(1),
    '2026-01-15T12:00:01.000Z',
  ],
  ['that is unchanged gives no new end', podWithDeadline(600), podWithDeadline(600), null],
  ['that is absent gives no new end', podWithDeadline(), podWithDeadline(), null],
])('a deadline %s', (_, before, after, expected) => {
  const endMs = getNewDeadlineMs(parsePod(before), parsePod(after));
  expect(endMs === null ? null : new Date(endMs).toISOString()).toBe(expected);
});

test('a deadline on a pod that has not started gives an end at Infinity', () => {
  expect(getNewDeadlineMs(parsePod({ spec: {} }), parsePod(podWithDeadline(1)))).toBe(Infinity);
});

test('if no container is known to run etcd, a new image in any of them counts as a restart', () => {
  const before = buildPod({ name: 'db', image: 'registry.example/db:1' }, METRICS);
  const after = buildPod({ name: 'db', image: 'registry.example/db:1' }, { ...METRICS, image: 'x' });
  expect(restartsEtcd(parsePod(before), parsePod(after))).toBe(true);
});

test.each([[undefined], [null], [[]], [{ spec: 7 }], [{ spec: { containers: ['etcd', null] } }]])(
  'a value that is not a pod causes no restart: %j',
  (value) => {
    expect(restartsEtcd(parsePod(value), parsePod(value))).toBe(false);
    expect(getNewDeadlineMs(parsePod(value), parsePod(value))).toBeNull();
    expect(restartsEtcd(parsePod(buildPod(ETCD)), parsePod(value))).toBe(false);
  },
);
