import { expect, test } from 'vitest';
import { findClusters } from '../../src/discovery/clusters.ts';
import { countInitialMembers } from '../../src/discovery/peers.ts';
import { startsStandalone } from '../../src/kubernetes/members/bootstrap.ts';
import { buildPods } from './pods.ts';

const CLIENTS = '--listen-client-urls=http://0.0.0.0:2379';

test.each<[string, string, boolean]>([
  ['no peers', `command: [etcd, ${CLIENTS}]`, true],
  ['only itself', `command: [etcd, ${CLIENTS}, '--initial-cluster=a=http://$(IP):2380']`, true],
  ['only itself, and a comma', `command: [etcd, ${CLIENTS}, '--initial-cluster=a=http://$(IP):2380,']`, true],
  ['others', `command: [etcd, '--initial-cluster=a=http://a:2380,b=http://b:2380']`, false],
  ['a discovery address', `command: [etcd, ${CLIENTS}, --discovery-srv=example.com]`, false],
  ['peers by a script', `command: [sh, -c, 'etcd ${CLIENTS} --initial-cluster=$PEERS']`, false],
  ['peers by a launcher', `command: [/opt/launcher, ${CLIENTS}]`, false],
  ['a config file that is not read', 'command: [etcd, --config-file=/etc/etcd.conf]', false],
  ['variables that are not read', `command: [etcd, ${CLIENTS}], envFrom: [{configMapRef: {name: peers}}]`, false],
])('decides whether a member starts a standalone etcd when it is configured with %s', (_title, container, alone) => {
  const env = 'env: [{name: IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}]';
  const pods = buildPods(`{containers: [{name: c, ${container}, ${env}}]}`);
  const [cluster] = findClusters(pods, new Map());
  expect(cluster?.members.map(startsStandalone)).toStrictEqual([alone, alone, alone]);
});

test.each([
  ['a=http://a:2380,b=http://b:2380', 2],
  ['a=http://a:2380,b=http://b:2380,', 2],
  [',a=http://a:2380,,b=http://b:2380', 2],
  [',', 1],
])('counts the members in the initial-cluster %s', (peers, count) => {
  const pods = buildPods(`{containers: [{name: c, command: [etcd, ${CLIENTS}, '--initial-cluster=${peers}']}]}`);
  const [cluster] = findClusters(pods, new Map());
  expect(cluster?.members.map(countInitialMembers)).toStrictEqual([count, count, count]);
});
