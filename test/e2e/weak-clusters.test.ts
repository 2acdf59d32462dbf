import { rm } from 'node:fs/promises';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, inject, it } from 'vitest';
import { z } from 'zod';
import type { CommandResult } from '../harness/etcd-cluster.ts';
import { claim } from '../harness/etcd-pods.ts';
import { etcdPod } from '../harness/etcd-pods.ts';
import { GuardedCluster, type GuardedEtcd } from '../harness/guarded-cluster.ts';
import { freePort } from '../harness/loopback.ts';
import { RunbookShell } from '../harness/runbook-shell.ts';
import { until } from '../harness/until.ts';

const conditionsSchema = z.object({
  conditions: z.array(z.looseObject({ type: z.string(), message: z.string() })),
});
const pageSchema = z.object({ items: z.array(z.looseObject({ status: z.unknown() })) });
const podSchema = z.looseObject({ containerStatuses: z.array(z.looseObject({})) });

describe('what is wrong with an etcd whose voters are all healthy, or that waits in vain', () => {
  let cluster: GuardedCluster;
  let etcd: GuardedEtcd;

  beforeAll(async () => {
    cluster = await GuardedCluster.start(inject('program'));
    etcd = await cluster.addEtcd({ name: 'etcd', firstHost: 131 });
  });

  afterAll(async () => {
    await cluster?.stop();
  });

  /** The row of `kubectl get eg NAME`. */
  async function shown(name = 'etcd'): Promise<string> {
    const { stdout } = await cluster.api.kubectl('get', 'eg', name, '--no-headers');
    return stdout;
  }

  async function shows(row: RegExp, name = 'etcd'): Promise<void> {
    await until(
      `kubectl shows ${row.source}`,
      async () => {
        expect(await shown(name)).toMatch(row);
        return true;
      },
      { timeoutMs: 60_000 },
    );
  }

  async function conditionOf(type: string, name = 'etcd'): Promise<string> {
    const { status } = await cluster.api.admin.get(etcd.guardPath.replace(/etcd$/, name));
    const { conditions } = conditionsSchema.parse(status);
    return conditions.find((one) => one.type === type)?.message ?? '';
  }

  async function printed(name = 'etcd'): Promise<CommandResult> {
    const args = [inject('program'), 'status', name, `--kubeconfig=${cluster.api.kubeconfig}`];
    const result = await execa(process.execPath, args, { reject: false });
    return { exitCode: result.exitCode ?? -1, stdout: result.stdout, stderr: result.stderr };
  }

  /** Of whichever replica keeps the status. */
  async function samples(prefix: string): Promise<Readonly<Record<string, number>>> {
    const all = await Promise.all(cluster.replicas.map((one) => one.samples(prefix)));
    return Object.assign({}, ...all);
  }

  it('is a learner that never starts: kubectl, status, the page and a metric name it', async () => {
    // Else the status is half a minute behind, twice.
    const annotations = {
      'etcd-guard.io/watch-until': new Date(Date.now() + 60_000).toISOString(),
    };
    await cluster.api.admin.patch(etcd.guardPath, { metadata: { annotations } });
    const url = `http://127.0.0.104:${await freePort('127.0.0.104')}`;
    const added = await until('the learner is added', async () => {
      const { exitCode, stdout } = await etcd.etcd.etcdctl(
        'member',
        'add',
        'late',
        '--learner',
        `--peer-urls=${url}`,
      );
      return exitCode === 0 && stdout;
    });
    const [, id = ''] = /^Member +([0-9a-f]+) added/.exec(added) ?? [];
    await shows(/^etcd +etcd-\d +3\/3 +2 +1 +\S+ +LearnerNotInSync +\S+ *$/);
    const said = `learner ${id} has never started: it has no pod`;
    expect(await conditionOf('Resilient')).toBe(said);
    expect(await samples('etcdguard_cluster_learner_in_sync{')).toStrictEqual({
      [`etcdguard_cluster_learner_in_sync{guard="etcd",member="${id}",namespace="default"}`]: 0,
    });
    expect((await printed()).stdout).toContain(`default/etcd: L${said.slice(1)}.`);
    const [{ url: page }] = cluster.replicas;
    await until('the page says so', async () => {
      const response = await fetch(`${page}/api/status?guard=default%2Fetcd`);
      const { items } = pageSchema.parse(await response.json());
      return JSON.stringify(items[0]?.status).includes(said);
    });
    expect(await (await fetch(`${page}/?guard=default%2Fetcd`)).text()).toContain(
      `L${said.slice(1)}.`,
    );

    expect(await etcd.etcd.etcdctl('member', 'remove', id)).toMatchObject({ exitCode: 0 });
    await shows(/^etcd +etcd-\d +3\/3 +2 +1 +\S+ +\S+ *$/);
  });

  it('is a member that can’t rejoin: the refusal says that it has ended and, in time, how to replace it', async () => {
    const { first, second } = await etcd.roles();
    await etcd.etcd.killMember(first.name);
    await etcd.isDown(first.name);
    const ended = `${first.name} is down (its container has ended with exit code 137).`;
    const early = await etcd.remove(second.name);
    expect(early.stderr).toContain(ended);
    expect(early.stderr).toContain(`\n  kubectl logs ${first.name} -c etcd -n default\n`);
    expect(early.stderr).not.toContain('member remove');
    // Other words alone are written half a minute after the last ones.
    await until(
      'the status says so',
      async () => {
        const said = `${first.name}: its container has ended with exit code 137`;
        expect(await conditionOf('Healthy')).toContain(said);
        return true;
      },
      { timeoutMs: 70_000 },
    );

    // Its data is lost, and minutes go by in which the kubelet starts it again and again.
    await rm(first.dataDir, { recursive: true });
    const pod = await etcd.pod(first.name);
    const { containerStatuses } = podSchema.parse(pod?.status);
    await cluster.api.admin.patch(`${etcd.podPath(first.name)}/status`, {
      status: { containerStatuses: containerStatuses.map((one) => ({ ...one, restartCount: 7 })) },
    });
    const late = await etcd.remove(second.name);
    expect(late.stderr).toContain('has ended with exit code 137, after 7 restarts');
    const [, commands = ''] =
      / can't rejoin, replace the member, then start it with an empty data directory and --initial-cluster-state=existing:\n(.+)/.exec(
        late.stderr,
      ) ?? [];
    const shell = await RunbookShell.open(cluster.api, etcd.etcd, inject('program'));
    const replaced = await shell.run(commands, '');
    await shell.close();
    expect(replaced).toMatchObject({ exitCode: 0 });
    expect(replaced.stdout).toContain('added to cluster');
    // The pod may go, as etcd-guard explain says, and its successor joins.
    expect(await etcd.remove(first.name)).toMatchObject({ exitCode: 0 });
    await etcd.isGone(first.name);
    await etcd.bringBack(first);
    await shows(/^etcd +etcd-\d +3\/3 /);
    expect(await etcd.remove(second.name, '--dry-run=server')).toMatchObject({ exitCode: 0 });
  });

  it('is five voters that have become two: they survive no loss', async () => {
    const five = await cluster.addEtcd({ name: 'five', firstHost: 141, members: 5 });
    await shows(/^five +five-\d +5\/5 +3 +2 +\S+ +\S+ *$/, 'five');
    const gone = (await five.etcd.followers()).slice(0, 3);
    for (const { name, id } of gone) {
      expect(await five.remove(name)).toMatchObject({ exitCode: 0 });
      await five.isGone(name);
      expect(await five.etcd.etcdctl('member', 'remove', id)).toMatchObject({ exitCode: 0 });
    }
    await shows(/^five +five-\d +2\/2 +2 +0 +\S+ +TooFewVoters +\S+ *$/, 'five');
    const said =
      'tcd stops with the loss of either of its two voters: add members until there are 3';
    expect(await conditionOf('Resilient', 'five')).toBe(`e${said}`);
    expect((await printed('five')).stdout).toContain(`default/five: E${said}.`);
    // What break-glass would cost stands beside it.
    const { stdout: left } = await cluster.api.kubectl(
      'get',
      'eg',
      'five',
      '-o',
      'jsonpath={.status.members[?(@.role=="Follower")].pod}',
    );
    const refused = await five.remove(left);
    expect(refused.stderr).toContain('Override (etcd stops until it is back): ');
  });

  it('is a single member whose image puts its data on no volume: it is lost with the pod', async () => {
    await cluster.api.apply(claim('data'));
    const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }];
    const volumeMounts = [{ name: 'data', mountPath: '/var/lib/etcd' }];
    const warningOf = async (name: string, firstHost: number, image: string): Promise<string> => {
      const data = { volumes, container: { image, volumeMounts } };
      const one = await cluster.addEtcd({ name, firstHost, members: 1, data });
      await cluster.api.admin.patch(one.guardPath, { spec: { policy: { quorum: 'Warn' } } });
      const { exitCode, stderr } = await one.remove(`${name}-0`, '--dry-run=server');
      expect(exitCode).toBe(0);
      return stderr;
    };
    expect(await warningOf('old', 151, 'quay.io/coreos/etcd:v3.5.6')).toContain(
      'etcd stops, and its data is lost with the pod, as it is in its container, on no volume',
    );
    expect(await warningOf('new', 152, 'quay.io/coreos/etcd:v3.5.7')).toContain(
      'etcd stops until its pod is back (policy',
    );
  });

  it('is drained from its only node: a refusal says what ends the waiting', async () => {
    const { first, second } = await etcd.roles();
    expect(await etcd.remove(first.name)).toMatchObject({ exitCode: 0 });
    await etcd.isGone(first.name);
    await cluster.api.apply(etcdPod(first, { nodeName: '' }));
    const message = '0/1 nodes are available: 1 node(s) were unschedulable. no new claims';
    const waits = { type: 'PodScheduled', status: 'False', reason: 'Unschedulable', message };
    await cluster.api.admin.patch(`${etcd.podPath(first.name)}/status`, {
      status: { conditions: [waits] },
    });
    await expect(etcd.evict(second.name)).rejects.toMatchObject({
      code: 429,
      message: expect.stringMatching(
        `${first.name} is down \\(its pod has no node: one that could take it is cordoned\\).\n.+\nNext: uncordon that node; waiting does not help:\n.+\nOverride `,
      ),
    });
  });
});
