import type { Plugin } from 'vitest/config';
import { parseCLI } from 'vitest/node';
import { findCurrentKubectl } from '../programs/current-kubectl.ts';
import { requireHistory } from '../programs/earlier-program.ts';
import { findHelmBinary } from '../programs/helm.ts';
import { findImageNode } from '../programs/image-node.ts';
import { findKubernetesBinaries } from '../programs/kubernetes-binaries.ts';
import { findLoginEtcd } from '../programs/login-etcd.ts';
import { findNewerEtcd } from '../programs/newer-etcd.ts';
import { findOtherNode } from '../programs/other-node.ts';
import { requirePlatform } from '../programs/platform.ts';
import { InvalidSetting } from '../programs/provided.ts';
import { MissingBinary, requireBinary } from '../programs/require-binary.ts';
import { requireStallableDisk } from '../processes/stalled-disk.ts';
import { includesTier, isInTier } from './tier.ts';

/** Checks for the parts that are not just a program in the PATH. Each throws if its part is missing. */
const BEYOND_PATH: Readonly<Record<string, () => unknown>> = {
  kubernetes: () => findKubernetes('--quick'),
  'kube-controller-manager': async () => requireBinary('kube-controller-manager', await findKubernetes('--quick')),
  'kube-scheduler': async () => requireBinary('kube-scheduler', await findKubernetes('--quick')),
  'oldest kubernetes': () => findKubernetes('--oldest'),
  'current kubectl': findCurrentKubectl,
  helm: findHelmBinary,
  'helm 3': () => findHelmBinary(3),
  'helm 4': () => findHelmBinary(4),
  'image Node': findImageNode,
  'login etcd': findLoginEtcd,
  'newer etcd': findNewerEtcd,
  'other Nodes': () => Promise.all([findOtherNode(20), findOtherNode(22), findOtherNode(26)]),
  history: requireHistory,
  strace: requireStallableDisk,
  linux: () => {
    requirePlatform('linux');
  },
};

const ETCD = ['etcd', 'etcdctl'];
const KUBERNETES = [...ETCD, 'kubernetes'];
const CONTROLLERS = [...KUBERNETES, 'kube-controller-manager'];

/** The real parts that each file of tests needs; files that need none are not named. */
export const NEEDS: Readonly<Record<string, readonly string[]>> = {
  'test/integration/access-manifests.test.ts': ['current kubectl'],
  'test/e2e/admission-policies.test.ts': [...CONTROLLERS, 'current kubectl'],
  'test/e2e/advice.test.ts': [...CONTROLLERS, 'jq', 'openssl'],
  'test/e2e/audit-requests.test.ts': [...CONTROLLERS, 'helm', 'history'],
  'test/e2e/auto-protect-changes.test.ts': [...CONTROLLERS, 'helm'],
  'test/e2e/auto-protect-charts.test.ts': [...CONTROLLERS, 'helm', 'login etcd'],
  'test/e2e/auto-protect.test.ts': [...CONTROLLERS, 'helm'],
  'test/e2e/canaries.test.ts': KUBERNETES,
  'test/e2e/causes.test.ts': [...CONTROLLERS, 'linux'],
  'test/e2e/certificates.test.ts': [...KUBERNETES, 'openssl'],
  'test/e2e/chart-after-repair.test.ts': [...CONTROLLERS, 'helm', 'helm 3', 'helm 4'],
  'test/e2e/claims.test.ts': CONTROLLERS,
  'test/e2e/client-certificate.test.ts': KUBERNETES,
  'test/e2e/cluster-mode.test.ts': CONTROLLERS,
  'test/e2e/command-line.test.ts': KUBERNETES,
  'test/integration/control-plane-manifests.test.ts': ['current kubectl'],
  'test/e2e/control-plane.test.ts': CONTROLLERS,
  'test/e2e/controllers.test.ts': CONTROLLERS,
  'test/e2e/crd.test.ts': KUBERNETES,
  'test/e2e/credential-plugins.test.ts': [...KUBERNETES, 'tmux'],
  'test/e2e/data-evidence.test.ts': CONTROLLERS,
  'test/e2e/deletion-policy.test.ts': [...CONTROLLERS, 'helm'],
  'test/e2e/deploy.test.ts': [...CONTROLLERS, 'current kubectl'],
  'test/e2e/documented-changes.test.ts': [...CONTROLLERS, 'helm', 'helm 3', 'helm 4', 'login etcd', 'openssl'],
  'test/e2e/faults.test.ts': CONTROLLERS,
  'test/e2e/flow-control.test.ts': KUBERNETES,
  'test/e2e/guard-down.test.ts': [...KUBERNETES, 'current kubectl', 'helm', 'history'],
  'test/e2e/held-rollout.test.ts': CONTROLLERS,
  'test/e2e/helm-uninstall.test.ts': [...CONTROLLERS, 'helm'],
  'test/e2e/helm-versions.test.ts': [...CONTROLLERS, 'helm', 'helm 3', 'helm 4', 'history'],
  'test/e2e/init.test.ts': [...CONTROLLERS, 'linux'],
  'test/e2e/injection.test.ts': CONTROLLERS,
  'test/e2e/installation.test.ts': [...CONTROLLERS, 'current kubectl', 'helm', 'history'],
  'test/e2e/kubeconfig-overrides.test.ts': KUBERNETES,
  'test/e2e/kuberc.test.ts': [...CONTROLLERS, 'oldest kubernetes', 'openssl'],
  'test/e2e/kubernetes-api.test.ts': KUBERNETES,
  'test/e2e/intermediate-ca.test.ts': [...CONTROLLERS, 'helm', 'prometheus'],
  'test/e2e/last-copy.test.ts': CONTROLLERS,
  'test/e2e/late-guard.test.ts': [...CONTROLLERS, 'kube-scheduler', 'helm', 'history'],
  'test/e2e/locks.test.ts': CONTROLLERS,
  'test/e2e/logins.test.ts': [...CONTROLLERS, 'login etcd'],
  'test/e2e/mode-switch.test.ts': [...CONTROLLERS, 'current kubectl', 'helm', 'history'],
  'test/e2e/node-faults.test.ts': [...CONTROLLERS, 'strace'],
  'test/e2e/node-releases.test.ts': [...KUBERNETES, 'other Nodes'],
  'test/e2e/observing.test.ts': [...KUBERNETES, 'jq'],
  'test/e2e/operators.test.ts': [...CONTROLLERS, 'helm', 'linux'],
  'test/e2e/overload.test.ts': [...CONTROLLERS, 'helm'],
  'test/e2e/proxy.test.ts': [...KUBERNETES, 'linux'],
  'test/e2e/restarts.test.ts': KUBERNETES,
  'test/e2e/rollback.test.ts': [...CONTROLLERS, 'helm', 'history'],
  'test/e2e/rollouts.test.ts': [...CONTROLLERS, 'kube-scheduler', 'current kubectl'],
  'test/e2e/shutdown.test.ts': CONTROLLERS,
  'test/e2e/status-page.test.ts': KUBERNETES,
  'test/e2e/status.test.ts': KUBERNETES,
  'test/e2e/trial.test.ts': [...CONTROLLERS, 'helm', 'history'],
  'test/e2e/trust.test.ts': KUBERNETES,
  'test/e2e/upgrade.test.ts': [...KUBERNETES, 'history'],
  'test/e2e/verification.test.ts': [...CONTROLLERS, 'helm'],
  'test/e2e/webhook-timeout.test.ts': KUBERNETES,
  'test/e2e/webhook.test.ts': [...KUBERNETES, 'prometheus'],
  'test/e2e/without-replicas.test.ts': [...CONTROLLERS, 'helm'],
  'test/integration/access-components.test.ts': ['prometheus', 'openssl'],
  'test/integration/advice.test.ts': [...ETCD, 'login etcd'],
  'test/integration/alerts.test.ts': [...ETCD, 'helm', 'prometheus', 'promtool'],
  'test/integration/audit-manifests.test.ts': ['current kubectl', 'helm'],
  'test/integration/audit-queries.test.ts': ['helm', 'jq'],
  'test/integration/chart-values.test.ts': ['helm', 'history'],
  'test/integration/chart.test.ts': ['current kubectl', 'helm'],
  'test/integration/cluster-story-prometheus.test.ts': ['prometheus', 'promtool'],
  'test/integration/cluster.test.ts': ETCD,
  'test/integration/command-line.test.ts': ETCD,
  'test/integration/completion.test.ts': ['tmux', 'zsh', 'fish'],
  'test/integration/deploy-scripts.test.ts': ['current kubectl'],
  'test/integration/empty-kubeconfig.test.ts': ['current kubectl'],
  'test/integration/etcd-alarm.test.ts': ETCD,
  'test/integration/etcd-auth.test.ts': ETCD,
  'test/integration/etcd-login.test.ts': ETCD,
  'test/integration/etcd-members.test.ts': ETCD,
  'test/integration/etcd-tls.test.ts': ETCD,
  'test/integration/tcp-proxy.test.ts': ETCD,
  'test/integration/etcd-tokens.test.ts': [...ETCD, 'login etcd'],
  'test/integration/etcd-unreachable.test.ts': ETCD,
  'test/integration/etcd-upgrade.test.ts': [...ETCD, 'newer etcd'],
  'test/integration/fake-etcd.test.ts': ETCD,
  'test/integration/harness.test.ts': [...ETCD, 'promtool', 'strace'],
  'test/integration/hostile-connections.test.ts': ['image Node'],
  'test/integration/image.test.ts': ['image Node', 'linux'],
  'test/integration/kube-prometheus-stack.test.ts': ['current kubectl', 'helm'],
  'test/integration/loaded-at-start.test.ts': ['image Node'],
  'test/integration/manifest-schemas.test.ts': ['current kubectl'],
  'test/integration/no-cluster.test.ts': ['current kubectl', 'helm', 'openssl'],
  'test/integration/node-releases.test.ts': ['other Nodes'],
  'test/integration/release-links.test.ts': ['current kubectl', 'helm'],
  'test/integration/release.test.ts': ['helm'],
  'test/integration/resize.test.ts': ETCD,
  'test/integration/restore-steps.test.ts': [...ETCD, 'newer etcd', 'busybox'],
  'test/integration/rollback-page.test.ts': ['history'],
  'test/integration/scrape-job.test.ts': ['current kubectl', 'helm', 'prometheus'],
  'test/integration/serve.test.ts': [...ETCD, 'promtool'],
  'test/integration/status-page.test.ts': [...ETCD, 'chromium'],
  'test/integration/terminal.test.ts': [...ETCD, 'tmux'],
  'test/integration/traces.test.ts': ETCD,
  'test/integration/webhooks-page.test.ts': ['helm'],
  'test/integration/trial-versions.test.ts': ['history'],
};

/** The e2e files whose outcome depends on the version of the API server. */
const OLDEST = ['certificates', 'crd', 'deploy', 'installation', 'locks', 'webhook'].map(
  (name) => `test/e2e/${name}.test.ts`,
);

/** Files of tests, each with the parts that it needs. */
export type Needs = readonly (readonly [file: string, parts: readonly string[]])[];

/** Returns the needs of the files in a folder. */
export function listNeeds(folder: string): Needs {
  return Object.entries(NEEDS).filter(([file]) => file.startsWith(folder));
}

/** The files that run a second time, on the oldest supported Kubernetes. */
export const NEEDS_ON_OLDEST: Needs = OLDEST.map((file) => [file, [...(NEEDS[file] ?? []), 'oldest kubernetes']]);

async function findKubernetes(which: '--quick' | '--oldest'): Promise<string> {
  const directory = await findKubernetesBinaries(which);
  if (directory === undefined) throw new MissingBinary('kube-apiserver');
  return directory;
}

/** Returns what is missing and how to get it, or undefined if the part is there. Throws an InvalidSetting. */
export async function findMissingPart(part: string): Promise<string | undefined> {
  try {
    await (BEYOND_PATH[part] ?? (() => requireBinary(part)))();
    return undefined;
  } catch (error) {
    if (error instanceof InvalidSetting) throw error;
    return error instanceof Error ? error.message : String(error);
  }
}

/** Returns the files that can't run here, each with all that it lacks. Each part is looked up once. */
export async function findIncomplete(
  needs: Needs,
  lack: (part: string) => Promise<string | undefined>,
): Promise<ReadonlyMap<string, string>> {
  const lacks = new Map<string, string | undefined>();
  for (const part of new Set(needs.flatMap(([, parts]) => parts))) lacks.set(part, await lack(part));
  return new Map(
    needs.flatMap(([file, parts]) => {
      const missing = new Set(parts.flatMap((part) => lacks.get(part) ?? []));
      return missing.size === 0 ? [] : [[file, [...missing].join('. ')] as const];
    }),
  );
}

/** False if the command line names other files. */
function isRequested(file: string): boolean {
  const { filter } = parseCLI(['vitest', ...process.argv.slice(2)], { allowUnknownOptions: true });
  return filter.length === 0 || filter.some((part) => file.includes(part) || part.includes(file));
}

/**
 * Excludes the test files that can't run on this machine, and lists them on stderr. If CI is set, it excludes nothing,
 * so a missing part fails the run.
 */
export function leaveOutIncomplete(needs: Needs): Plugin {
  return {
    name: 'leave-out-incomplete',
    // oxlint-disable-next-line typescript/no-misused-promises -- Vitest waits for it, whatever its type says
    async configureVitest({ vitest, project }) {
      if (process.env['CI']) return;
      // Looking a part up may download it.
      const included = needs.filter(([file]) => isInTier(project.name, file) && isRequested(file));
      const files = await findIncomplete(included, findMissingPart);
      for (const [file, why] of files) process.stderr.write(`LEFT OUT ${file}: ${why}\n`);
      project.config.exclude.push(...files.keys());
      if (files.size > 0) vitest.config.passWithNoTests = true;
    },
  };
}

/** Gives a project the oldest Kubernetes instead of the current one. */
export function onOldestKubernetes(): Plugin {
  return {
    name: 'on-oldest-kubernetes',
    // oxlint-disable-next-line typescript/no-misused-promises -- Vitest waits for it, whatever its type says
    async configureVitest({ project }) {
      if (!includesTier('nightly')) return;
      // If the oldest is missing, don't fall back to the current one.
      const found = await findKubernetesBinaries('--oldest');
      project.config.env = {
        ...project.config.env,
        KUBEBUILDER_ASSETS: found ?? 'no oldest Kubernetes',
        ON_OLDEST_KUBERNETES: 'true',
      };
    },
  };
}
