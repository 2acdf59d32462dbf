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
import { NEEDS } from './needs.ts';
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

/** The e2e files whose outcome depends on the version of the API server. */
const OLDEST = [
  'ca-bundle-policy',
  'certificates',
  'crd',
  'deletion-policy',
  'deploy',
  'installation',
  'locks',
  'other-names',
  'outage-requests',
  'webhook',
].map((name) => `test/e2e/${name}.test.ts`);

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
