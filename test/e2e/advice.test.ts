import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import { DEPLOY, parseObjects } from '../deploy/manifests.ts';
import { raiseAlarm } from '../harness/etcd/etcd-alarms.ts';
import type { CommandResult } from '../harness/etcd/etcd-cluster.ts';
import { GuardedCluster } from '../harness/installations/guarded-cluster.ts';
import type { KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import { requireBinary } from '../harness/programs/require-binary.ts';
import { fillIn } from '../harness/docs/blocks.ts';
import { listDenialCommands } from '../harness/docs/denial-commands.ts';
import { readPage } from '../harness/docs/pages.ts';
import { listRunbookCommands, listRunbooks } from '../harness/docs/runbook-commands.ts';
import { RunbookShell } from '../harness/docs/runbook-shell.ts';
import { StatefulEtcd } from '../harness/workloads/stateful-etcd.ts';
import { until } from '../harness/processes/until.ts';

const COMMANDS = listRunbooks().flatMap((file) => listRunbookCommands(file).map((line) => [file, line] as const));
const PAGE_COMMANDS = readPage('docs/operate/refused.md').match(/(?<=`)kubectl [^`]+/g) ?? [];
/** The read-only commands of that page, and of what explain prints for a denial. */
const LOOKS = new Set(
  [...listDenialCommands(), ...PAGE_COMMANDS].filter((line) =>
    /^kubectl (get|describe|logs|exec .+ status) /.test(line),
  ),
);
COMMANDS.push(...Array.from(LOOKS, (line) => ['refused.md', line] as const));
/** These need a pod of etcd-guard. The scenario `runbooks` of test/cluster/repairs runs them. */
const LEFT_OUT = /^kubectl -n etcd-guard (describe pod|exec) /;
/** Values for the placeholders in the commands. */
const NAMES: Readonly<Record<string, string>> = {
  NS: 'default',
  GUARD: 'db',
  POD: 'db-0',
  MEMBER: 'db-0',
  LEARNER: 'db-0',
  LOCK: 'red',
};

/** Runs the commands that refusals and runbooks recommend. */
describe('printed advice', { timeout: 180_000 }, () => {
  let cluster: GuardedCluster;
  let api: KubeApiserver;
  let db: StatefulEtcd;
  let shell: RunbookShell;

  beforeAll(async () => {
    requireBinary('jq');
    cluster = await GuardedCluster.start(inject('program'), {
      manifests: ['components/exclusive-locks/crd.yaml'],
    });
    ({ api } = cluster);
    db = await StatefulEtcd.start(api, {
      name: 'db',
      firstHost: 151,
      podManagementPolicy: 'Parallel',
    });
    await api.startControllerManager();
    await db.apply();
    shell = await RunbookShell.open(api, db.etcd, inject('program'));
    await install();
  });

  afterAll(async () => {
    await shell?.close();
    await db?.stop();
    await cluster?.stop();
  });

  /** Installs the parts of an installation that the commands read. */
  async function install(): Promise<void> {
    const lock = {
      apiVersion: 'etcd-guard.io/v1alpha1',
      kind: 'ExclusiveLock',
      metadata: { name: 'red', namespace: 'default' },
      spec: { selector: { matchLabels: { aura: 'red' } } },
    };
    await api.apply(lock);
    for (const file of ['30-service.yaml', '50-network-policy.yaml']) {
      await api.apply(...parseObjects(readFileSync(join(DEPLOY, 'webhook', file), 'utf8')));
    }
  }

  test.each(COMMANDS.filter(([, command]) => !LEFT_OUT.test(command)))('%s: %s', async (_file, line) => {
    const command = fillIn(line, NAMES);
    const log = cluster.replicas.map((replica) => replica.process.output).join('');
    const { exitCode, stderr } = await shell.run(command, log);
    // grep exits with 1 if the log has no matching line, which is not a failure.
    const nothing = / logs .*\| grep /.test(command) && exitCode === 1 && stderr === '';
    // The members run outside their pods here, so init finds no etcd.
    const noEtcd = / init /.test(command) && exitCode === 4;
    expect({ exitCode: nothing || noEtcd ? 0 : exitCode, stderr }).toStrictEqual({
      exitCode: 0,
      stderr: expect.not.stringMatching(/error|deprecated/i),
    });
  });

  test('clears the alarm of a replaced member, and the REASON column follows', async () => {
    const watch = 'etcd-guard.io/watch-until=2100-01-01T00:00:00Z';
    await api.kubectl('annotate', 'etcdguard', 'db', watch);
    const listGuards = async () => (await api.kubectl('get', 'etcdguards')).stdout;
    await raiseAlarm(db.etcd, 'NOSPACE', 'ff');
    await expect(db.etcd.put('key', 'value')).rejects.toThrow('database space exceeded');
    await expect.poll(listGuards, { timeout: 60_000 }).toMatch(/ 3\/3 .* NoSpaceAlarm /);
    for (const [, line] of COMMANDS.filter(([file]) => file === 'EtcdGuardAlarmRaised.md'))
      await shell.run(fillIn(line, NAMES), '');
    await db.etcd.put('key', 'value');
    await expect.poll(listGuards, { timeout: 60_000 }).not.toContain('NoSpaceAlarm');
  });

  function scaleTo(replicas: number): Promise<CommandResult> {
    return api.kubectl('scale', 'statefulset', 'db', `--replicas=${replicas}`);
  }

  function tryDelete(pod: string): Promise<CommandResult> {
    return api.kubectl('delete', 'pod', pod, '--dry-run=server');
  }

  test('brings back the members of a StatefulSet that was scaled down', async () => {
    await db.etcd.moveLeader('db-0');
    expect(await scaleTo(2)).toMatchObject({ exitCode: 0 });
    await until('a pod is gone', async () => (await db.listPods()).length === 2);
    const refused = await tryDelete('db-1');
    expect(refused).toMatchObject({ exitCode: 1 });
    expect(refused.stderr).toContain('db-2 has no pod, and StatefulSet db (replicas: 2) will make none');
    expect(refused.stderr).toMatch(/ member remove \w+\nTo keep it instead, scale up/);
    expect(await scaleTo(3)).toMatchObject({ exitCode: 0 });
    await db.waitForRollout();
    await until('db-1 may go', async () => (await tryDelete('db-1')).exitCode === 0);
  });
});
