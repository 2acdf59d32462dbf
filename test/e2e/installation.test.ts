import { execa } from 'execa';
import { cp, mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { afterAll, beforeAll, describe, expect, inject, onTestFinished, test } from 'vitest';
import { stringify } from 'yaml';
import { z } from 'zod';
import packageJson from '../../package.json' with { type: 'json' };
import { CHART } from '../../scripts/chart/files.ts';
import { DEPLOY, renderText, renderTogether, ROOT } from '../deploy/manifests.ts';
import { PROTECTED, REFUSED } from '../harness/guard/admission-webhook.ts';
import { findCurrentKubectl } from '../harness/programs/current-kubectl.ts';
import { buildEarlierProgram, unpackEarlierTree } from '../harness/programs/earlier-program.ts';
import { LATEST_RELEASE, LATEST_VERSION } from '../harness/programs/releases.ts';
import { GuardedEtcd, getNode } from '../harness/installations/guarded-cluster.ts';
import { findHelmBinary } from '../harness/programs/helm.ts';
import { readBlock } from '../harness/docs/blocks.ts';
import { readInlineCode } from '../harness/docs/inline-code.ts';
import { Checkout } from '../harness/installations/checkout.ts';
import { readOffSwitchArguments } from '../harness/docs/off-switch.ts';
import { runInShell } from '../harness/docs/shell.ts';
import { InstalledGuard } from '../harness/installations/installed-guard.ts';
import { casesOnce, testOnce } from '../harness/runner/once.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';
import { ReviewStream } from '../harness/guard/review-stream.ts';
import { until } from '../harness/processes/until.ts';

const [kubectl, helm] = await Promise.all([findCurrentKubectl(), findHelmBinary()]);
const SECRET = '/api/v1/namespaces/etcd-guard/secrets/etcd-guard-tls';
const CONFIGURATION = '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/etcd-guard';
const MINUTES_MS = 300_000;
/** The chart's note on an upgrade that replaces no program. */
const SAME_IMAGE = 'This upgrade keeps the image';

/** Helm 3 applies on the client's side only, and has no flag that says so. */
const APPLIES: readonly (readonly [string, readonly string[]])[] = (
  await execa(helm, ['version', '--short'])
).stdout.startsWith('v3.')
  ? [['by-client', []]]
  : [
      ['by-server', ['--server-side=true']],
      ['by-client', ['--server-side=false']],
    ];

const secretSchema = z.object({ data: z.record(z.string(), z.string()) });

describe('an installation', () => {
  let cluster: InstalledGuard;
  let etcd: GuardedEtcd;
  let directory: TemporaryDirectory;
  /** Manifests for `kubectl apply -f`: those of the latest release, and today's. */
  let manifests: Readonly<Record<'released' | 'current', string>>;
  /** The programs that the node has, by the tag of their image. */
  const images: Record<string, string> = {};

  beforeAll(async () => {
    const released = await buildEarlierProgram(LATEST_RELEASE);
    directory = await createTemporaryDirectory('installation');
    Object.assign(images, { released, [packageJson.version]: inject('program') });
    cluster = await InstalledGuard.start(images);
    await cp(DEPLOY, join(directory.path, 'checkout/deploy'), { recursive: true });
    await cluster.api.admin.patch('/api/v1/namespaces/default', {
      metadata: { labels: PROTECTED },
    });
    await mkdir(join(directory.path, 'released'));
    await unpackEarlierTree(LATEST_RELEASE, 'deploy', join(directory.path, 'released'));
    const earlier = await renderText(kubectl, join(directory.path, 'released/deploy/webhook'));
    manifests = {
      released: earlier.replace(/(image: etcd-guard):\S+/, '$1:released'),
      current: await renderText(kubectl, join(DEPLOY, 'webhook')),
    };
    await apply(manifests.released);
    await cluster.waitForRollout();
    etcd = await GuardedEtcd.start(cluster, { name: 'etcd', firstHost: 141 });
    await etcd.isWatched();
  }, MINUTES_MS);

  afterAll(async () => {
    await etcd?.stop();
    await cluster?.stop();
    await directory?.remove();
  });

  async function apply(text: string, ...flags: readonly string[]): Promise<void> {
    const { exitCode, stderr } = await cluster.api.kubectlWith(text, 'apply', ...flags, '-f', '-');
    if (exitCode !== 0) throw new Error(stderr);
  }

  async function runHelm(...args: readonly string[]): Promise<string> {
    const { stdout } = await execa(helm, [...args, '--namespace=etcd-guard'], {
      env: { KUBECONFIG: cluster.api.kubeconfig, HOME: directory.path },
    });
    return stdout;
  }

  /** Reads the state that must survive a change of the installation. */
  async function readKept() {
    const { admin } = cluster.api;
    const { metadata, spec } = await admin.get(etcd.guardPath);
    // The latest release may have fewer webhooks.
    const bundles = JSON.stringify(await admin.get(CONFIGURATION)).match(/"caBundle":"[^"]+"/g);
    return {
      guard: { uid: metadata.uid, spec },
      reservations: await etcd.readLedger(),
      certificate: secretSchema.parse(JSON.parse(await admin.requestText('GET', SECRET))),
      authorities: [...new Set(bundles)],
    };
  }

  /** Sends dry-run deletions of members during the change, and returns those that no replica decided. */
  async function findUndecided(change: () => Promise<unknown>): Promise<readonly string[]> {
    const faults = new Set<string>();
    const ended = new AbortController();
    const asking = (async () => {
      while (!ended.signal.aborted) {
        for (const { name } of etcd.etcd.members) {
          const asked = cluster.api.admin.delete(etcd.podPath(name), { dryRun: ['All'] });
          await asked.catch((error: unknown) => {
            if (!String(error).includes(REFUSED)) faults.add(String(error));
          });
          await delay(50);
        }
      }
    })();
    await change().finally(() => ended.abort());
    await asking;
    return [...faults];
  }

  /** Makes the change while a reservation exists. Returns the deletions that no replica decided, and any lost state. */
  async function findFaults(change: () => Promise<unknown>): Promise<readonly string[]> {
    await etcd.makeWhole();
    await etcd.reserve('etcd-0', 0);
    const before = await readKept();
    expect(before).toMatchObject({ authorities: [expect.stringContaining('caBundle')] });
    const faults = await findUndecided(change);
    const after: Readonly<Record<string, unknown>> = await readKept();
    const lost = Object.entries(before).filter(([key, one]) => !isDeepStrictEqual(one, after[key]));
    return [...faults, ...lost.map(([key, one]) => `${key}: ${JSON.stringify([one, after[key]])}`)];
  }

  async function upgradeToChart(): Promise<void> {
    await apply(manifests.current);
    await cluster.waitForRollout();
    await apply(manifests.current, '--server-side', '--field-manager=helm', '--force-conflicts');
    await runHelm('install', 'etcd-guard', join(ROOT, CHART), '--take-ownership');
    await cluster.waitForRollout();
  }

  /** Runs commands of docs/install/upgrading.md in a checkout. Docker and kind only print their arguments. */
  async function paste(commands: string): Promise<string> {
    const tools = `docker() { echo "docker $*"; }; kind() { echo "kind $*"; }
      helm() { "$HELM" "$@"; }; kubectl() { "$KUBECTL" "$@"; }`;
    const { stdout } = await runInShell(`${tools}\n${commands}`, {
      cwd: join(directory.path, 'checkout'),
      env: {
        KUBECONFIG: cluster.api.kubeconfig,
        HOME: directory.path,
        HELM: helm,
        KUBECTL: kubectl,
      },
    });
    return stdout;
  }

  /** Builds the image as docs/install/upgrading.md says and gives it to the node. Returns its tag. */
  async function buildImage(): Promise<string> {
    const printed = await paste(readBlock('docs/install/upgrading.md:load-image'));
    const [, tag = ''] = /^docker .* -t etcd-guard:(\S+)/m.exec(printed) ?? [];
    expect(printed).toContain(`kind load docker-image etcd-guard:${tag}`);
    // If the node already had this tag, it would keep running the earlier program.
    expect(Object.keys(images)).not.toContain(tag);
    images[tag] = inject('program');
    return tag;
  }

  /** Returns the images of the replicas that are not terminating. */
  async function listRunningImages(): Promise<readonly string[]> {
    const template = `{{range .items}}{{if not .metadata.deletionTimestamp}}{{(index .spec.containers 0).image}} {{end}}{{end}}`;
    const args = ['get', 'pods', '-n=etcd-guard', `-o=go-template=${template}`];
    return [...new Set((await cluster.api.kubectl(...args)).stdout.trim().split(' '))];
  }

  test(
    'from the released manifests is migrated to the chart, and loses nothing',
    async () => {
      expect(await findFaults(upgradeToChart)).toEqual([]);
      await until('the released program is gone', async () => {
        const pods = await cluster.api.kubectl('get', 'pods', '-n', 'etcd-guard', '-o', 'yaml');
        expect(pods.stdout).toContain(`image: etcd-guard:${packageJson.version}`);
        return !pods.stdout.includes('image: etcd-guard:released');
      });
    },
    MINUTES_MS,
  );

  test.each(APPLIES)(
    'from the chart is upgraded %s, and loses nothing',
    async (name, how) => {
      const values = `--set=podAnnotations.changed=${name}`;
      const faults = await findFaults(async () => {
        const notes = await runHelm('upgrade', 'etcd-guard', join(ROOT, CHART), ...how, values);
        expect(notes).toContain('protects each etcd cluster that a StatefulSet or an operator runs');
        await cluster.waitForRollout();
      });
      expect(faults).toEqual([]);
    },
    MINUTES_MS,
  );

  /** Pastes the upgrade and the rollback by Helm, and checks the image after each. Returns what is lost. */
  async function upgradeAndRollBack(earlierTag: string): Promise<readonly string[]> {
    const upgrade = readBlock('docs/install/upgrading.md:helm-upgrade');
    const [, revision = ''] = /^REVISION: (\d+)/m.exec(await runHelm('status', 'etcd-guard')) ?? [];
    const tag = await buildImage();
    return findFaults(async () => {
      expect(await paste(`tag=${tag}\n${upgrade}`)).not.toContain(SAME_IMAGE);
      expect(await listRunningImages()).toEqual([`etcd-guard:${tag}`]);
      await paste(readBlock('docs/install/upgrading.md:helm-rollback', { REVISION: revision }));
      expect(await listRunningImages()).toEqual([`etcd-guard:${earlierTag}`]);
    });
  }

  testOnce(
    'from the chart runs a new build after the documented upgrade, and the earlier one after the rollback',
    async () => {
      const notes = await runHelm('upgrade', 'etcd-guard', join(ROOT, CHART), '--dry-run=server');
      expect(notes).toContain(`${SAME_IMAGE} etcd-guard:${packageJson.version}`);
      expect(await upgradeAndRollBack(packageJson.version)).toEqual([]);
    },
    MINUTES_MS,
  );

  testOnce(
    'from the chart of the latest release is upgraded and rolled back as documented, and loses nothing',
    async () => {
      const checkout = join(directory.path, 'last-release');
      await mkdir(checkout);
      await unpackEarlierTree(LATEST_RELEASE, CHART, checkout);
      images[LATEST_VERSION] = await buildEarlierProgram(LATEST_RELEASE);
      await runHelm('upgrade', 'etcd-guard', join(checkout, CHART), '--reset-values', '--wait');
      expect(await upgradeAndRollBack(LATEST_VERSION)).toEqual([]);
    },
    MINUTES_MS,
  );

  test('from the chart refuses controlPlane.enabled when there are no control-plane nodes', async () => {
    const change = ['upgrade', 'etcd-guard', join(ROOT, CHART), '--set=controlPlane.enabled=true'];
    await expect(runHelm(...change)).rejects.toThrow(
      'no node of this cluster has the label node-role.kubernetes.io/control-plane',
    );
    const node = `/api/v1/nodes/${getNode('etcd-0')}`;
    const role = 'node-role.kubernetes.io/control-plane';
    await cluster.api.admin.patch(node, { metadata: { labels: { [role]: '' } } });
    expect(await runHelm(...change, '--dry-run=server')).toContain('node-etcd');
    await cluster.api.admin.patch(node, { metadata: { labels: { [role]: null } } });
  });

  test(
    'from the chart is uninstalled without a failed webhook call, and keeps the EtcdGuards',
    async () => {
      const { guard } = await readKept();
      const leader = await etcd.etcd.waitForLeader();
      const undecidedOnes = await findUndecided(async () => {
        await runHelm('uninstall', 'etcd-guard', '--wait');
        await until('the leader can be deleted', async () => {
          await cluster.api.admin.delete(etcd.podPath(leader.name), { dryRun: ['All'] });
          return true;
        });
      });
      expect(undecidedOnes).toEqual([]);
      const { metadata } = await cluster.api.admin.get(etcd.guardPath);
      expect(metadata.uid).toBe(guard.uid);
      const left = await cluster.api.kubectl(
        'get',
        'validatingwebhookconfigurations,clusterroles,clusterrolebindings',
        '-o',
        'name',
      );
      expect(left.stdout).not.toContain('etcd-guard');
      // As docs/install/upgrading.md says.
      const rest = ['get', 'secrets,leases', '-n=etcd-guard', '-o=name'];
      expect((await cluster.api.kubectl(...rest)).stdout.split('\n')).toEqual([
        'secret/etcd-guard-tls',
        'lease.coordination.k8s.io/etcd-guard-status',
      ]);
      await execa(join(ROOT, 'scripts/uninstall.sh'), ['--keep-guards'], {
        env: { KUBECTL: `${kubectl} --kubeconfig=${cluster.api.kubeconfig}` },
      });
      const namespace = await cluster.api.kubectl('get', 'namespace', 'etcd-guard');
      expect(namespace.stderr).toContain('NotFound');
      expect((await cluster.api.admin.get(etcd.guardPath)).metadata.uid).toBe(guard.uid);
    },
    MINUTES_MS,
  );

  describe('that is made again after the uninstall', () => {
    test(
      'from the released manifests is upgraded to the current ones while pods are being deleted',
      async () => {
        await apply(manifests.released);
        await cluster.waitForRollout();
        await etcd.isWatched();
        const stream = ReviewStream.start(cluster.api, etcd);
        try {
          await stream.waitForProgress({ asked: 10, deleted: 1 });
          await apply(manifests.current);
          await cluster.waitForRollout();
          await stream.waitForProgress({ asked: 10, deleted: 1, evicted: 1 });
        } finally {
          await stream.stop();
        }
        expect(stream.faults).toEqual([]);
      },
      MINUTES_MS,
    );

    test.each(casesOnce(['host-network', 'openshift']))(
      'loses nothing when the component %s is added and removed',
      async (component) => {
        const objects = await renderTogether(kubectl, ['webhook'], [`webhook/components/${component}`]);
        const changed = objects.map((object) => stringify(object)).join('---\n');
        const faults = await findFaults(async () => {
          for (const text of [changed, manifests.current]) {
            await apply(text);
            await cluster.waitForRollout();
          }
        });
        expect(faults).toEqual([]);
      },
      MINUTES_MS,
    );

    test.each([
      ['kubectl apply, and Argo CD by default', []],
      ['Argo CD with ServerSideApply', ['argocd-controller']],
      ['Flux', ['kustomize-controller']],
    ])(
      'loses nothing when it is synchronized again by %s',
      async (_who, managers) => {
        const flags = managers.map((name) => ['--server-side', '--force-conflicts', `--field-manager=${name}`]);
        const faults = await findFaults(async () => {
          // The first apply takes ownership of the fields. The second behaves like all later ones.
          await apply(manifests.current, ...flags.flat());
          await apply(manifests.current, ...flags.flat());
          await cluster.waitForRollout();
        });
        expect(faults).toEqual([]);
      },
      MINUTES_MS,
    );

    testOnce(
      'from manifests runs a new build of the same version after the documented upgrade',
      async () => {
        const tag = await buildImage();
        const values = { BASE: 'deploy/webhook', DIRECTORY: 'local' };
        await paste(`tag=${tag}\n${readBlock('docs/install/upgrading.md:write-kustomization', values)}`);
        expect(await findFaults(() => paste(readBlock('docs/install/upgrading.md:apply', values)))).toEqual([]);
        expect(await listRunningImages()).toEqual([`etcd-guard:${tag}`]);
      },
      MINUTES_MS,
    );

    test(
      'from manifests is uninstalled as documented without a failed webhook call',
      async () => {
        const undecidedOnes = await findUndecided(async () => {
          const off = await cluster.api.kubectl(...readOffSwitchArguments());
          expect(off.stdout).toContain('"etcd-guard" deleted');
          await cluster.api.kubectlWith(manifests.current, 'delete', '--ignore-not-found', '-f', '-');
        });
        expect(undecidedOnes).toEqual([]);
        const { exitCode } = await cluster.api.kubectl('get', 'namespace', 'etcd-guard');
        expect(exitCode).toBe(1);
      },
      MINUTES_MS,
    );

    test(
      'without auto-protect, takes two commands: helm install, and applying what init prints',
      async () => {
        await cluster.api.kubectl('label', 'namespace', 'default', 'etcd-guard.io/protect-');
        const checkout = await Checkout.create(cluster.api, { program: inject('program'), helm });
        onTestFinished(() => checkout.remove());
        const install = readBlock('docs/install/installation.md:install', { REGISTRY: 'example.com' }).trim();
        const value = readInlineCode('docs/install/installation.md', 'autoProtect.enabled');
        expect(await checkout.paste(`${install} --set ${value}`)).toContain('protects no etcd');
        await checkout.paste(readBlock('docs/protect/protect-your-etcd.md:apply'));
        await etcd.isWatched();
        const guards = await cluster.api.kubectl('get', 'etcdguards', '-n', 'default', '-o', 'name');
        expect(guards.stdout).toBe('etcdguard.etcd-guard.io/etcd');
      },
      MINUTES_MS,
    );
  });
});
