import { readFile } from 'node:fs/promises';
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import { runProgram } from '../harness/guard/command-line.ts';
import type { CommandResult } from '../harness/etcd/etcd-cluster.ts';
import { GUARD_USER, GuardedCluster, type GuardedEtcd } from '../harness/installations/guarded-cluster.ts';
import { deleteReview } from '../harness/guard/guard-process.ts';
import { CertificateAuthority } from '../harness/network/certificates.ts';
import { findOtherNode } from '../harness/programs/other-node.ts';
import { until } from '../harness/processes/until.ts';

const SECRET = 'etcd-client-tls';

describe('a cluster with one replica on Node 22, one on Node 26, and members with an intermediate CA', () => {
  let cluster: GuardedCluster;
  let etcd: GuardedEtcd;
  let nodes: readonly [string, string];

  beforeAll(async () => {
    nodes = await Promise.all([findOtherNode(22), findOtherNode(26)]);
    cluster = await GuardedCluster.start(inject('program'), { nodes });
    const root = await CertificateAuthority.create('company');
    etcd = await cluster.addEtcd({
      name: 'etcd',
      firstHost: 171,
      clientCertAuth: true,
      authority: await root.createIntermediate('etcd'),
      guard: { members: { tls: { secretName: SECRET } } },
    });
    await giveSecret();
  });

  afterAll(() => cluster?.stop());

  async function buildDeletion(name: string): Promise<unknown> {
    const { metadata } = await cluster.api.admin.get(etcd.podPath(name));
    const { uid = '', labels } = metadata;
    return deleteReview(name, { uid, metadata: { labels }, dryRun: true });
  }

  /** Creates the Secret with etcd's client credentials, and lets etcd-guard read it. */
  async function giveSecret(): Promise<void> {
    const files = etcd.etcd.certificates;
    if (files === undefined) throw new Error('no certificates');
    const metadata = { name: SECRET, namespace: 'default' };
    const [ca, cert, key] = await Promise.all(
      [files.caFile, files.certFile, files.keyFile].map((file) => readFile(file, 'utf8')),
    );
    const stringData = { 'ca.crt': ca, 'tls.crt': cert, 'tls.key': key };
    const rbac = { apiVersion: 'rbac.authorization.k8s.io/v1', metadata };
    const secrets = { apiGroups: [''], resources: ['secrets'], resourceNames: [SECRET] };
    const apiGroup = 'rbac.authorization.k8s.io';
    await cluster.api.apply(
      { apiVersion: 'v1', kind: 'Secret', metadata, stringData },
      { ...rbac, kind: 'Role', rules: [{ ...secrets, verbs: ['get'] }] },
      {
        ...rbac,
        kind: 'RoleBinding',
        roleRef: { apiGroup, kind: 'Role', name: SECRET },
        subjects: [{ apiGroup, kind: 'User', name: GUARD_USER }],
      },
    );
  }

  function run(node: string, ...args: readonly string[]): Promise<CommandResult> {
    return runProgram(args, { KUBECONFIG: cluster.api.kubeconfig }, node);
  }

  test("both replicas refuse the leader's deletion and allow a follower's", async () => {
    const { leader, first } = await etcd.readRoles();
    for (const replica of cluster.replicas) {
      await until('it has read the Secret', async () => {
        const { status } = await replica.review(await buildDeletion(leader.name));
        return status?.message.includes(`${leader.name} leads`);
      });
      expect(await replica.review(await buildDeletion(first.name))).toMatchObject({ allowed: true });
    }
    const versions = await Promise.all(cluster.replicas.map((replica) => replica.readMetrics()));
    expect(versions.map((text) => /node="v(\d+)\./.exec(text)?.[1])).toEqual(['22', '26']);
  });

  test('hands leadership over when the leader is evicted', async () => {
    const { leader } = await etcd.readRoles();
    await etcd.evict(leader.name);
    await etcd.waitUntilGone(leader.name);
    expect((await etcd.etcd.waitForLeader()).name).not.toBe(leader.name);
    await etcd.makeWhole();
  });

  test.each([0, 1] as const)('works with status, check and handoff on each Node version (%i)', async (at) => {
    const node = nodes[at];
    const { leader, first } = await etcd.readRoles();
    const status = await run(node, 'status');
    expect(status).toMatchObject({ exitCode: 0, stderr: '' });
    expect(status.stdout).toMatch(new RegExp(`^default/etcd +${leader.name} +3/3 +2 +1 +Enforce$`, 'm'));
    const asked = await run(node, 'check', first.name, '--via=webhook');
    expect(asked).toMatchObject({ exitCode: 0, stderr: '' });
    const moved = await run(node, 'handoff', '--yes', `--to=${first.name}`);
    expect(moved).toMatchObject({ exitCode: 0 });
    expect((await etcd.etcd.waitForLeader()).name).toBe(first.name);
  });
});
