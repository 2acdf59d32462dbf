// Repairs change etcd's StatefulSet with kubectl. These tests upgrade etcd's chart afterwards. No etcd runs in the pods.
import type { V1StatefulSet } from '@kubernetes/client-node';
import assert from 'node:assert/strict';
import { delimiter } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { RestoreKubectl } from '../../src/restore/io/kubectl.ts';
import { LOCK_ANNOTATION } from '../../src/repair/lock.ts';
import { formatRecovery } from '../../src/restore/plan/recovery-steps.ts';
import { findPrintedBlocks } from '../cluster/driver/terminal.ts';
import { fillIn, readBlock, type BlockId } from '../harness/docs/blocks.ts';
import { readPage } from '../harness/docs/pages.ts';
import { runInShell } from '../harness/docs/shell.ts';
import { startKubeApiserver, type KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';
import { findHelmBinary, HELM_MAJORS, type HelmMajor } from '../harness/programs/helm.ts';
import { requireBinary } from '../harness/programs/require-binary.ts';

const CHART = fileURLToPath(new URL('etcd-chart', import.meta.url));
const IMMUTABLE = /updates to statefulset spec for fields other than|podManagementPolicy.*immutable/;

/** Values of the chart. Each sets one field of the StatefulSet. */
type Values = Readonly<Record<string, string | number>>;

let api: KubeApiserver;
let home: TemporaryDirectory;
let releaseCount = 0;

beforeAll(async () => {
  api = await startKubeApiserver();
  await api.startControllerManager(['statefulset', 'garbagecollector']);
  home = await createTemporaryDirectory('chart-after-repair');
});

afterAll(async () => {
  await api?.stop();
  await home?.remove();
});

/** Runs commands in a user's shell, and throws if one fails. */
async function paste(commands: string): Promise<string> {
  const PATH = [api.binaries, process.env['PATH']].join(delimiter);
  const env = { PATH, HOME: home.path, KUBECONFIG: api.kubeconfig };
  const { stdout } = await runInShell(commands, { cwd: home.path, extendEnv: false, env });
  return stdout;
}

/** A release `etcd` of the chart, in a namespace of its own. */
class Release {
  readonly namespace = `release-${++releaseCount}`;
  readonly #helm: string;
  #values: Values = {};

  private constructor(helm: string) {
    this.#helm = helm;
  }

  static async install(major: HelmMajor, values: Values = {}): Promise<Release> {
    const release = new Release(await findHelmBinary(major));
    await release.upgrade(values, '--install --create-namespace');
    return release;
  }

  /** Changes these values, keeps the earlier ones, and upgrades. */
  async upgrade(changes: Values, flags = ''): Promise<void> {
    this.#values = { ...this.#values, ...changes };
    const settings = Object.entries(this.#values).map(([name, value]) => `--set ${name}=${value}`);
    await paste(`'${this.#helm}' upgrade etcd '${CHART}' -n ${this.namespace} ${settings.join(' ')} ${flags}`);
  }

  async paste(commands: string): Promise<void> {
    await paste(fillIn(commands, { NS: this.namespace, NAME: 'etcd', CONTAINER: 'etcd', FILE: 'statefulset.yaml' }));
  }

  /** Runs blocks of the repair pages, except for their commands that need running pods or an EtcdGuard. */
  async follow(...blocks: readonly BlockId[]): Promise<void> {
    const commands = blocks.flatMap((block) => readBlock(block).trimEnd().split('&&\n'));
    await this.paste(commands.filter((command) => !/rollout status|patch etcdguard/.test(command)).join('&&\n'));
  }

  read(): Promise<V1StatefulSet> {
    const path = `/apis/apps/v1/namespaces/${this.namespace}/statefulsets/etcd`;
    return api.admin.requestText('GET', path).then(JSON.parse);
  }

  /** Returns the values that would render the StatefulSet as it is now. */
  async readValues() {
    const { spec } = await this.read();
    const etcd = spec?.template.spec?.containers.find(({ name }) => name === 'etcd');
    assert.ok(spec && etcd);
    const readVariable = (variable: string) => etcd.env?.find(({ name }) => name === variable)?.value;
    return {
      image: etcd.image,
      replicas: spec.replicas,
      policy: spec.podManagementPolicy,
      strategy: spec.updateStrategy?.type,
      partition: spec.updateStrategy?.rollingUpdate?.partition,
      whenScaled: spec.persistentVolumeClaimRetentionPolicy?.whenScaled,
      members: readVariable('ETCD_INITIAL_CLUSTER'),
      stateVariable: readVariable('ETCD_INITIAL_CLUSTER_STATE'),
      stateFlag: etcd.args?.[0]?.replace('--initial-cluster-state=', ''),
    };
  }
}

/** Returns the block that `etcd-guard restore` prints if OrderedReady keeps a pod from being created. */
function printParallelBlock(namespace: string): string {
  const steps = formatRecovery(
    {
      unreachable: [{ pod: 'etcd-1', cause: { kind: 'not-created' }, deadClaims: [], uncheckedClaims: [] }],
      isParallel: false,
      quorum: 'none',
      survivor: null,
      hasSnapshot: true,
      isRequested: true,
      nextOptions: [],
    },
    { kubectl: `kubectl -n ${namespace}`, name: 'etcd', run: '1', formatCommand: () => 'etcd-guard restore etcd' },
  );
  return findPrintedBlocks(steps)[0] ?? '';
}

interface Repair {
  readonly title: string;
  readonly installed?: Values;
  readonly run: (release: Release) => Promise<void>;
  /** What "Update the chart or the manifests" says to set. */
  readonly repaired: Values;
  /** These match the outcome of an upgrade without those values. */
  readonly withHelm3: unknown;
  readonly withHelm4: unknown;
}

const revertsTo = (values: Values): unknown => expect.objectContaining(values);
const failsWith = (error: RegExp): unknown => expect.stringMatching(error);

const POLICY_CHANGE = {
  installed: { policy: 'OrderedReady' },
  repaired: { policy: 'Parallel' },
  withHelm3: failsWith(IMMUTABLE),
  withHelm4: failsWith(IMMUTABLE),
};

const REPAIRS: readonly Repair[] = [
  {
    title: '"Replace a member by hand"',
    run: (release) => release.follow('docs/repair/members.md:prepare', 'docs/repair/members.md:resume'),
    repaired: { stateVariable: 'existing' },
    withHelm3: revertsTo({ stateVariable: 'new' }),
    withHelm4: failsWith(/conflict with "kubectl-set".*ETCD_INITIAL_CLUSTER_STATE/),
  },
  {
    title: '"Pods are missing"',
    run: (release) => release.follow('docs/repair/lost-quorum.md:parallel', 'docs/repair/lost-quorum.md:recreate'),
    ...POLICY_CHANGE,
  },
  {
    title: 'the block that the restore prints',
    run: (release) => release.paste(printParallelBlock(release.namespace)),
    ...POLICY_CHANGE,
  },
  {
    title: '"No spare node"',
    installed: { whenScaled: 'Delete' },
    run: (release) => release.follow('docs/repair/lost-quorum.md:shrink'),
    repaired: { replicas: 1, whenScaled: 'Retain' },
    withHelm3: revertsTo({ replicas: 3, whenScaled: 'Delete' }),
    withHelm4: failsWith(/conflict.*\.spec\.replicas/s),
  },
  {
    title: '"Grow back"',
    installed: { replicas: 1 },
    run: (release) => release.follow('docs/repair/lost-quorum.md:grow', 'docs/repair/members.md:resume'),
    repaired: { replicas: 3, stateVariable: 'existing' },
    withHelm3: revertsTo({ replicas: 1, stateVariable: 'new' }),
    withHelm4: failsWith(/conflict.*ETCD_INITIAL_CLUSTER_STATE/s),
  },
  {
    title: '"Grow back" with a flag, and OnDelete in the values',
    installed: { replicas: 1, stateVariable: '', stateFlag: 'new' },
    async run(release) {
      await release.follow('docs/repair/members.md:hold');
      await release.upgrade({ stateFlag: 'existing', strategy: 'OnDelete' });
      await release.follow('docs/repair/lost-quorum.md:scale', 'docs/repair/members.md:resume');
      expect(await release.readValues()).toMatchObject({ stateFlag: 'existing', stateVariable: undefined });
    },
    repaired: { replicas: 3, strategy: 'RollingUpdate' },
    withHelm3: revertsTo({ replicas: 1, strategy: 'OnDelete' }),
    withHelm4: failsWith(/conflict.*\.spec\.updateStrategy\.type/s),
  },
  {
    title: '"A member will never come back"',
    async run(release) {
      await release.follow('docs/repair/members.md:hold');
      await release.paste('kubectl set env statefulset/NAME -n NS -c CONTAINER ETCD_INITIAL_CLUSTER=fewer');
      await release.follow('docs/repair/members.md:resume');
    },
    repaired: { members: 'fewer' },
    withHelm3: revertsTo({ members: 'all' }),
    withHelm4: failsWith(/conflict with "kubectl-set".*ETCD_INITIAL_CLUSTER"/),
  },
  {
    title: "a denial's patch of the partition",
    installed: { partition: 2 },
    run: (release) =>
      release.paste(
        `kubectl patch statefulset NAME -n NS -p '{"spec":{"updateStrategy":{"rollingUpdate":{"partition":0}}}}'`,
      ),
    repaired: { partition: 0 },
    withHelm3: revertsTo({ partition: 2 }),
    withHelm4: failsWith(/conflict.*\.rollingUpdate\.partition/s),
  },
];

describe.each(HELM_MAJORS)('with Helm %i', (major) => {
  describe.each(REPAIRS)('after $title', ({ installed, run, repaired, withHelm3, withHelm4 }) => {
    async function installAndRepair(): Promise<Release> {
      const release = await Release.install(major, installed);
      await run(release);
      return release;
    }

    test('upgrades with the updated values change only the image', async () => {
      const release = await installAndRepair();
      const before = await release.readValues();
      expect(before).toMatchObject(repaired);
      for (const image of ['etcd:2', 'etcd:3']) {
        await release.upgrade({ ...repaired, image });
        expect(await release.readValues()).toEqual({ ...before, image });
      }
    });

    test('an upgrade with the old values fails, or undoes the repair', async () => {
      const release = await installAndRepair();
      const outcome = await release.upgrade({ image: 'etcd:2' }).then(() => release.readValues(), String);
      expect(outcome).toEqual(major === 3 ? withHelm3 : withHelm4);
    });
  });

  test("the restore's own annotations leave no field to another manager", async () => {
    const release = await Release.install(major);
    const command = [requireBinary('kubectl', api.binaries), `--kubeconfig=${api.kubeconfig}`];
    const context = { name: '', server: api.server, namespace: release.namespace };
    const kubectl = new RestoreKubectl({
      command: [...command, `--cache-dir=${home.path}`],
      context,
      statefulSet: 'etcd',
      signal: new AbortController().signal,
    });
    const listManagers = async () =>
      (await release.read()).metadata?.managedFields?.flatMap(({ manager, subresource }) =>
        subresource ? [] : manager,
      );

    await kubectl.annotate({ [LOCK_ANNOTATION]: '1 0' }, '');
    expect(await listManagers()).toContain('etcd-guard-restore');
    await release.upgrade({ image: 'etcd:2' });
    await kubectl.annotate({ [LOCK_ANNOTATION]: null }, '');
    expect(await listManagers()).toEqual(['helm']);
  });
});

test('Helm 4 changes a repaired field with --force-conflicts, and needs that flag only once', async () => {
  const release = await Release.install(4);
  await release.follow('docs/repair/members.md:prepare', 'docs/repair/members.md:resume');
  const [shown = ''] = /^Apply failed with .+/m.exec(readPage('docs/repair/README.md')) ?? ['no error on the page'];
  await release.upgrade({ stateVariable: 'existing' });
  await expect(release.upgrade({ stateVariable: 'new' })).rejects.toThrow(shown);
  await release.upgrade({}, '--force-conflicts');
  await release.upgrade({ stateVariable: 'existing', image: 'etcd:2' });
  expect(await release.readValues()).toMatchObject({ stateVariable: 'existing', image: 'etcd:2' });
});

test.each([
  ['"Replace a member by hand"', readBlock('docs/repair/members.md:prepare')],
  ['"Grow back"', readBlock('docs/repair/lost-quorum.md:grow')],
  ['"Add a member"', readBlock('docs/repair/members.md:join', { MEMBERS: 'more', COUNT: '4' })],
])('the commands of %s give a sidecar no variable of etcd', async (_, commands) => {
  const release = await Release.install(4);
  await release.paste(commands);
  const containers = (await release.read()).spec?.template.spec?.containers ?? [];
  expect(containers.filter(({ env }) => env !== undefined).map(({ name }) => name)).toEqual(['etcd']);
  expect(await release.readValues()).toMatchObject({ stateVariable: 'existing' });
});

test('replacing the StatefulSet keeps its pod and creates the others, also if the step is repeated', async () => {
  const release = await Release.install(4, { policy: 'OrderedReady' });
  const listPods = async () =>
    (await paste(`kubectl get pods -n ${release.namespace} -o jsonpath='{.items[*].metadata.uid}'`)).match(/\S+/g);
  await expect.poll(listPods, { timeout: 30_000 }).toHaveLength(1);
  const first = await listPods();

  await release.follow('docs/repair/lost-quorum.md:parallel', 'docs/repair/lost-quorum.md:recreate');
  // A pod that is adopted during the next `--cascade=orphan` would be deleted by the garbage collector.
  await paste(`kubectl wait statefulsets --all -n ${release.namespace} --for=jsonpath={.status.replicas}=3`);
  await release.follow('docs/repair/lost-quorum.md:recreate');
  await expect.poll(listPods, { timeout: 30_000 }).toHaveLength(3);
  expect((await listPods())?.slice(0, 1)).toEqual(first);
  await release.upgrade({ policy: 'Parallel', image: 'etcd:2' });
});
