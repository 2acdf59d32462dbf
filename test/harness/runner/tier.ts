/** Each tier includes those before it: the README's short run, the run for each change, and the nightly run. */
export const TIERS = ['short', 'change', 'nightly'] as const;
export type Tier = (typeof TIERS)[number];

/** Returns the tier that a value of TEST_TIER asks for. Without one, every test runs. */
export function chooseTier(setting: string | undefined): Tier {
  const tier = TIERS.find((name) => name === (setting || 'nightly'));
  if (tier === undefined) throw new Error(`TEST_TIER must be one of ${TIERS.join(', ')}, not "${setting}"`);
  return tier;
}

export const TIER = chooseTier(process.env['TEST_TIER']);

/** Returns the factor for the number of cases of each random test, given the value of FUZZ_TIMES. */
export function chooseFactor(setting: string | undefined, tier: Tier): number {
  if (!setting) return tier === 'short' ? 0.2 : 1;
  if (Number(setting) > 0) return Number(setting);
  throw new Error(`FUZZ_TIMES must be a positive number, not "${setting}"`);
}

export const FUZZ_TIMES = chooseFactor(process.env['FUZZ_TIMES'], TIER);

/** The e2e files for etcd-guard's main job. They are the only ones of the short tier. */
export const MAIN_FILES = ['auto-protect', 'claims', 'cluster-mode'].map((name) => `test/e2e/${name}.test.ts`);

/** The integration and e2e files of the nightly tier. */
const NIGHTLY_FILES = new Set(
  [
    // They vary only a version.
    'e2e/by-metrics-upgrade',
    'e2e/helm-versions',
    'e2e/node-releases',
    'e2e/upgrade',
    'integration/chart-nulls',
    'integration/etcd-upgrade',
    'integration/node-releases',
    // They repeat other tests with a heavier program: a browser, a terminal, npm, or thousands of connections.
    'integration/completion',
    'integration/hostile-connections',
    'integration/install',
    'integration/status-page',
    'integration/terminal',
    // It takes minutes, and e2e/rollback and e2e/helm-uninstall cover the upgrade and the uninstall.
    'e2e/installation',
    // It takes minutes, and the unit tests of test/status/trial cover the record.
    'e2e/trial',
    // It takes a minute, and the text cases and the model cover its rules.
    'integration/faults-by-metrics',
    // They need most of a CPU, and the unit tests of test/webhook and test/serve cover flow control.
    'e2e/busy-deletions',
    'e2e/overload',
    // They take minutes, and e2e/by-metrics/protection covers the protection itself.
    'e2e/by-metrics/credentials',
    'e2e/by-metrics/members',
    'e2e/by-metrics/operations',
    'e2e/by-metrics/shrink',
    'e2e/by-metrics/silence',
    // They take minutes, and e2e/data-only/accidents covers the protection itself.
    'e2e/data-only/found-later',
    'e2e/data-only/full-protection',
    'e2e/data-only/leftovers',
    'e2e/data-only/mistakes',
    'e2e/data-only/operations',
    'e2e/data-only/settings',
    // They take minutes, and the text cases and e2e/scale-to-zero cover the rule.
    'e2e/data-in-deployments',
    'e2e/data-in-pods',
    // It takes a minute, and the integration tests of the chart and the manifests cover the selector.
    'e2e/linux-nodes',
    // It takes minutes, and runs no etcd-guard.
    'e2e/chart-after-repair',
    // It varies kubectl's preferences and version, and runs no webhook.
    'e2e/kuberc',
    // They run the manual's commands, and each takes a minute or more.
    'e2e/documented-changes',
    'e2e/manual/alerts',
    'e2e/manual/automatic-guard',
    'e2e/manual/certificates',
    'e2e/manual/changed-manifests',
    'e2e/manual/chart-notes',
    'e2e/manual/chart-values',
    'e2e/manual/client-certificate',
    'e2e/manual/control-plane',
    'e2e/manual/denials',
    'e2e/manual/install-with-helm',
    'e2e/manual/install-with-kubectl',
    'e2e/manual/kustomize-patches',
    'e2e/manual/monitoring',
    'e2e/manual/network-policy',
    'e2e/manual/own-guard',
    'e2e/manual/password',
    'e2e/manual/releases',
    'e2e/manual/remove-data',
    'e2e/manual/root-certificate',
  ].map((name) => `test/${name}.test.ts`),
);

/** True if a run of the chosen tier includes the tests of `tier`. */
export function includesTier(tier: Tier, chosen = TIER): boolean {
  return TIERS.indexOf(tier) <= TIERS.indexOf(chosen);
}

/** True if a run of the chosen tier includes this file of a vitest project. */
export function isInTier(project: string, file: string, chosen = TIER): boolean {
  if (project === 'oldest' || NIGHTLY_FILES.has(file)) return includesTier('nightly', chosen);
  return project === 'unit' || MAIN_FILES.includes(file) || includesTier('change', chosen);
}
