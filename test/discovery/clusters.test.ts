import { describe, expect, test } from 'vitest';
import { findClusters } from '../../src/discovery/clusters.ts';
import { buildPods, PLAIN_FLAGS } from './pods.ts';

type Pods = ReturnType<typeof buildPods>;

function describeClusters(...pods: Pods): Readonly<Record<string, string>> {
  return Object.fromEntries(
    findClusters(pods, new Map()).map(({ name, members }) => [
      name,
      members.map(({ pod, isCertainlyMember }) => `${pod.name}${isCertainlyMember ? '' : '?'}`).join(' '),
    ]),
  );
}

/** With variables in place of flags. */
function buildEnvSpec(cluster: string): string {
  return `
containers:
  - name: server
    env:
      - {name: ETCD_INITIAL_CLUSTER, value: '${cluster}'}
`;
}

describe('finding an etcd', () => {
  test.each<[string, string, string]>([
    ['flags', PLAIN_FLAGS, 'etcd-0 etcd-1 etcd-2'],
    ['variables', buildEnvSpec('a=http://a:2380'), 'etcd-0 etcd-1 etcd-2'],
    [
      'a script',
      `{containers: [{name: c, command: [sh, -c, "exec etcd --listen-peer-urls http://0.0.0.0:2380"]}]}`,
      'etcd-0 etcd-1 etcd-2',
    ],
    [
      'its command alone',
      `{containers: [{name: c, command: [etcd, '--listen-client-urls=http://0.0.0.0:2379']}]}`,
      'etcd-0 etcd-1 etcd-2',
    ],
    [
      'its config file alone',
      `{containers: [{name: c, command: [etcd, --config-file=/etc/etcd.conf]}]}`,
      'etcd-0 etcd-1 etcd-2',
    ],
    [
      'its flags, though its pods are replaced and never restarted',
      `${PLAIN_FLAGS}restartPolicy: Never`,
      'etcd-0 etcd-1 etcd-2',
    ],
    [
      'its command and port',
      `{containers: [{name: c, command: [/usr/bin/etcd], ports: [{containerPort: 2379}]}]}`,
      'etcd-0? etcd-1? etcd-2?',
    ],
    [
      'both of its ports',
      `{containers: [{name: c, ports: [{containerPort: 2379}, {containerPort: 2380}]}]}`,
      'etcd-0? etcd-1? etcd-2?',
    ],
    [
      'a native sidecar',
      `{containers: [{name: c}], initContainers: [{name: d, restartPolicy: Always, command: [etcd, --initial-cluster=a=http://a:2380]}]}`,
      'etcd-0 etcd-1 etcd-2',
    ],
  ])('recognises it by %s', (_title, spec, members) => {
    expect(describeClusters(...buildPods(spec, { labels: { app: 'db' } }))).toStrictEqual({ etcd: members });
  });

  test.each<[string, string, string?]>([
    ['a label alone', `{containers: [{name: c, image: registry.example/backup}]}`],
    ['the pod of a Job', PLAIN_FLAGS, 'Job/snapshot'],
    [
      'a run-once pod with the image, label and ports of etcd',
      `{restartPolicy: Never, containers: [{name: c, image: registry.example/etcd, ports: [{containerPort: 2379}]}]}`,
    ],
    [
      'another program with a config file',
      `{containers: [{name: c, command: [prometheus, --config-file=/etc/prometheus.yml]}]}`,
    ],
    ['a proxy', `{containers: [{name: c, command: [etcd, grpc-proxy, start], ports: [{containerPort: 2379}]}]}`],
    [
      'an API server that uses etcd',
      `{containers: [{name: c, command: [kube-apiserver, '--etcd-servers=http://etcd:2379']}]}`,
    ],
    ['etcdctl', `{containers: [{name: c, image: registry.example/etcd, command: [etcdctl, snapshot]}]}`],
  ])('ignores %s', (_title, spec, owner = 'StatefulSet/other') => {
    expect(describeClusters(...buildPods(spec, { owner }))).toStrictEqual({});
  });
});

describe('grouping members into clusters', () => {
  test('separates two clusters in one namespace by their owners', () => {
    const second = buildPods(PLAIN_FLAGS, { owner: 'StatefulSet/events', labels: { app: 'events' } });
    expect(describeClusters(...buildPods(PLAIN_FLAGS), ...second)).toStrictEqual({
      etcd: 'etcd-0 etcd-1 etcd-2',
      events: 'events-0 events-1 events-2',
    });
  });

  test('joins pods of several owners that name each other as peers', () => {
    const cluster = 'x=http://etcd-a-0.etcd-a:2380,y=http://etcd-b-0.etcd-b.default.svc:2380';
    const pods = ['etcd-a', 'etcd-b'].flatMap((name) =>
      buildPods(buildEnvSpec(cluster), { owner: `StatefulSet/${name}`, names: [`${name}-0`] }),
    );
    expect(describeClusters(...pods)).toStrictEqual({ 'etcd-a': 'etcd-a-0 etcd-b-0' });
  });

  test('separates pods of one owner that name different peers', () => {
    const owner = 'Service/vcluster';
    const [first, second] = ['a', 'b'].map((name) =>
      buildPods(
        PLAIN_FLAGS.replaceAll('.etcd:', `.${name}:`).replaceAll(
          '{peers}',
          `x=http://x.${name}:2380,y=http://y.${name}:2380`,
        ),
        { owner, names: [`${name}-0`, `${name}-1`] },
      ),
    );
    expect(describeClusters(...(first ?? []), ...(second ?? []))).toStrictEqual({
      'a-0': 'a-0 a-1',
      'b-0': 'b-0 b-1',
    });
  });

  test('names a cluster after its Deployment, not its current ReplicaSet', () => {
    const options = {
      names: ['etcd-5d4f-x'],
      labels: { app: 'etcd', 'pod-template-hash': '5d4f' },
    };
    const pods = buildPods(PLAIN_FLAGS, { owner: 'ReplicaSet/etcd-5d4f', ...options });
    expect(describeClusters(...pods)).toStrictEqual({ etcd: 'etcd-5d4f-x' });
  });

  test('groups pods without an owner by their labels, and names the cluster after the pods', () => {
    const spec = 'containers: [{name: etcd, command: [etcd], ports: [{containerPort: 2379}]}]';
    const pods = buildPods(spec, { owner: '', names: ['db-0', 'db-1'] });
    expect(describeClusters(...pods)).toStrictEqual({ db: 'db-0? db-1?' });
    const roles = ['leader', 'follower'].flatMap((role, at) =>
      buildPods(spec, { owner: '', names: [`db-${at}`], labels: { 'etcd-guard.io/role': role } }),
    );
    expect(describeClusters(...roles)).toStrictEqual({ db: 'db-0? db-1?' });
    const mirror = { owner: 'Node/a', annotations: { 'kubernetes.io/config.mirror': 'x' } };
    const statics = buildPods(`${PLAIN_FLAGS}nodeName: a`, { ...mirror, names: ['etcd-a', 'etcd-b'] });
    expect(describeClusters(...statics)).toStrictEqual({ etcd: 'etcd-a etcd-b' });
  });

  test('leaves out pods that have ended, but keeps a selector that matches them', () => {
    const spec = `${PLAIN_FLAGS}restartPolicy: Never`;
    const [last, ...others] = buildPods(spec).toReversed();
    const failed = { ...last, status: { phase: 'Failed' } };
    const [cluster] = findClusters([failed, ...others], new Map());
    expect(cluster?.members.map(({ pod }) => pod.name)).toStrictEqual(['etcd-0', 'etcd-1']);
    expect(cluster?.selector).toMatchObject({ matchLabels: { app: 'etcd' } });
  });
});

test.each(['etcd-2', 'etcd-2.default', 'etcd-2.default.svc.cluster.local'])(
  'does not take the Service %s for the pod etcd-2 of another cluster',
  (host) => {
    const url = `http://${host}:2380`;
    const spec = `containers: [{name: etcd, args: ['--initial-cluster=a=${url}', '--initial-advertise-peer-urls=${url}']}]`;
    const other = buildPods(spec, { owner: 'StatefulSet/etcd-2', names: ['etcd-2-0'], labels: { app: 'other' } });
    expect(describeClusters(...buildPods(PLAIN_FLAGS), ...other)).toStrictEqual({
      etcd: 'etcd-0 etcd-1 etcd-2',
      'etcd-2': 'etcd-2-0',
    });
  },
);
