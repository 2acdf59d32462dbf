import { defineConfig } from 'vitest/config';
import { SEED } from './test/fakes/seed.ts';
import { LongestFirst } from './test/harness/longest-first.ts';
import {
  leaveOutIncomplete,
  NEEDS_ON_OLDEST,
  needsIn,
  onOldestKubernetes,
} from './test/harness/parts.ts';

// Workers inherit the number, so that the printed seed repeats the whole run.
if (process.env['FUZZ_SEED'] === 'random') process.stderr.write(`FUZZ_SEED=${SEED}\n`);
process.env['FUZZ_SEED'] = String(SEED);

/** Tests that search at random for what nobody thought of. */
const MODEL = [
  'test/decision/{naive,properties,simulation,unread-pods}.test.ts',
  'test/addons/*/{naive,fuzz}.test.ts',
  'test/**/*-races.test.ts',
  'test/fuzz/**/*.test.ts',
  'test/model/*.test.ts',
];

// One less than there are processors, as by default, is half of them where there are two.
const ALL = '100%';

const SEEDED = { setupFiles: ['test/fakes/seeded-properties.ts'] };

/** Of integration, e2e and oldest together, whose tests wait more than they work. */
const PROCESSES = {
  globalSetup: ['test/harness/built-program.ts'],
  // Loading the harness anew takes seconds of processor time for each file.
  isolate: false,
  setupFiles: ['test/harness/between-files.ts'],
  maxWorkers: 4,
  sequence: { groupOrder: 1 },
};
// Time limits are for tests that hang, and leave room for a machine that is three times as slow.
const KUBERNETES = { ...PROCESSES, testTimeout: 300_000, hookTimeout: 300_000 };

/**
 * unit: no process, no socket but loopback ones of the test itself; seconds. model: as unit, but
 * they take as long as they are given.
 * integration: the built program and real etcd processes. e2e: a real kube-apiserver and real
 * kubectl besides. oldest: those files of e2e again whose outcome depends on the version of the API server,
 * on the oldest that there is support for. Of these only a few files run at once: elections under a crowded processor are
 * other elections. A file whose real parts this machine has not is left out, with a notice;
 * with CI set it is run, and fails.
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
          // None takes a second on a machine of its own; the time limit is for those that hang.
          testTimeout: 90_000,
          // No module is mocked, so that files can share them: loading them anew is half of the time.
          isolate: false,
          maxWorkers: ALL,
          ...SEEDED,
        },
      },
      {
        test: { name: 'model', include: MODEL, testTimeout: 300_000, maxWorkers: ALL, ...SEEDED },
      },
      {
        plugins: [leaveOutIncomplete(needsIn('test/integration/'))],
        test: {
          name: 'integration',
          include: ['test/integration/**/*.test.ts'],
          ...PROCESSES,
          testTimeout: 180_000,
          hookTimeout: 180_000,
        },
      },
      {
        plugins: [leaveOutIncomplete(needsIn('test/e2e/'))],
        test: {
          name: 'e2e',
          include: ['test/e2e/**/*.test.ts'],
          ...KUBERNETES,
        },
      },
      {
        plugins: [leaveOutIncomplete(NEEDS_ON_OLDEST), onOldestKubernetes()],
        test: { name: 'oldest', include: NEEDS_ON_OLDEST.map(([file]) => file), ...KUBERNETES },
      },
    ],
  },
});
