import { globSync } from 'node:fs';
import { defineConfig } from 'vitest/config';
import { SEED } from './test/fakes/seed.ts';
import { LongestFirst } from './test/harness/runner/longest-first.ts';
import { leaveOutIncomplete, listNeeds, NEEDS_ON_OLDEST, onOldestKubernetes } from './test/harness/runner/parts.ts';
import { FUZZ_TIMES, isInTier } from './test/harness/runner/tier.ts';

// Workers inherit the number, so that the printed seed repeats the whole run.
if (process.env['FUZZ_SEED'] === 'random') process.stderr.write(`FUZZ_SEED=${SEED}\n`);
process.env['FUZZ_SEED'] = String(SEED);

// If no cluster is configured, kubectl and Helm try this address instead of localhost:8080, and reject it.
process.env['KUBERNETES_MASTER'] = '/the-test-configured-no-cluster';
// The defaults in a developer's ~/.kube/kuberc would change what kubectl does.
process.env['KUBERC'] = 'off';

/** Random searches, models and fuzzers. */
const MODEL = [
  'test/decision/{naive,properties,simulation,unread-pods}.test.ts',
  'test/decision/both-ways/*.test.ts',
  'test/claims/{naive,collector}.test.ts',
  'test/addons/files/fuzz.test.ts',
  'test/**/*-races.test.ts',
  'test/fuzz/**/*.test.ts',
  'test/model/*.test.ts',
  'test/{replace,restore}/sweep.test.ts',
];

/** Returns the files of a project that belong to the chosen tier. */
function listFiles(project: string, patterns: readonly string[]): string[] {
  return globSync(patterns, { cwd: import.meta.dirname }).filter((file) => isInTier(project, file));
}

/** It only catches tests that hang. */
const RANDOM_TEST_TIMEOUT_MS = 300_000 * Math.max(FUZZ_TIMES, 1);

/** Settings for unit and model, whose tests keep a CPU busy. */
const IN_MEMORY = {
  setupFiles: ['test/fakes/seeded-properties.ts'],
  testTimeout: RANDOM_TEST_TIMEOUT_MS,
  // No module is mocked, so files can share loaded modules, which halves the time of the unit tests.
  isolate: false,
  // Vitest's default leaves one processor idle, which is half of a machine with two.
  maxWorkers: '100%',
};

/** Settings for integration, e2e and oldest, whose tests mostly wait for real processes. */
const PROCESSES = {
  globalSetup: ['test/harness/runner/built-program.ts'],
  // Loading the harness anew takes seconds of processor time for each file.
  isolate: false,
  setupFiles: [
    'test/harness/runner/bare-path.ts',
    'test/harness/runner/between-files.ts',
    'test/harness/runner/explain-failures.ts',
  ],
  // Dozens of Go programs share the CPUs. With these settings, they spend less on idle threads and garbage collection.
  env: { GOMAXPROCS: '1', GOGC: '400' },
  // More workers would overload the processors and cause etcd elections that no test expects.
  maxWorkers: 4,
  sequence: { groupOrder: 1 },
};
// Time limits are for tests that hang, and leave room for a machine that is three times as slow.
const KUBERNETES = { ...PROCESSES, testTimeout: 300_000, hookTimeout: 300_000 };

/**
 * unit: no processes, and only the test's own loopback sockets.
 * model: like unit, but long-running.
 * integration: the built program and real etcd.
 * e2e: also a real kube-apiserver and kubectl.
 * oldest: the e2e files that depend on the API server's version, on the oldest supported one.
 *
 * A file that needs a missing program is left out with a notice. With CI set it runs and fails.
 */
export default defineConfig({
  test: {
    sequence: { sequencer: LongestFirst },
    projects: [
      {
        test: {
          name: 'unit',
          include: ['test/**/*.test.ts'],
          exclude: ['test/integration/**', 'test/e2e/**', ...MODEL],
          hookTimeout: 300_000,
          // A busy machine can miss the default of a second. After ten, the servers' own timeouts would hide a fault.
          expect: { poll: { timeout: 8_000 } },
          ...IN_MEMORY,
        },
      },
      {
        test: {
          name: 'model',
          include: listFiles('model', MODEL),
          ...IN_MEMORY,
        },
      },
      {
        plugins: [leaveOutIncomplete(listNeeds('test/integration/'))],
        test: {
          name: 'integration',
          include: listFiles('integration', ['test/integration/**/*.test.ts']),
          ...PROCESSES,
          testTimeout: 180_000,
          hookTimeout: 180_000,
        },
      },
      {
        plugins: [leaveOutIncomplete(listNeeds('test/e2e/'))],
        test: {
          name: 'e2e',
          include: listFiles('e2e', ['test/e2e/**/*.test.ts']),
          ...KUBERNETES,
        },
      },
      {
        plugins: [leaveOutIncomplete(NEEDS_ON_OLDEST), onOldestKubernetes()],
        test: {
          name: 'oldest',
          include: listFiles(
            'oldest',
            NEEDS_ON_OLDEST.map(([file]) => file),
          ),
          ...KUBERNETES,
        },
      },
    ],
  },
});
