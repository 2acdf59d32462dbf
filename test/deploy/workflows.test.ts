import { execa } from 'execa';
import { accessSync, constants, existsSync, globSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { z } from 'zod';
import packageJson from '../../package.json' with { type: 'json' };
import { SCENARIOS as CLUSTER } from '../cluster/operations/scenarios/all.ts';
import { SCENARIOS as NODES } from '../cluster/nodes/scenarios/all.ts';
import { SCENARIOS as REPAIRS } from '../cluster/repairs/scenarios/all.ts';
import { ROOT } from './manifests.ts';
import { readReachedFiles } from './reached-files.ts';

const FOLDER = join(ROOT, '.github/workflows');

const permissionsSchema = z.record(z.string(), z.enum(['read', 'write']));
const stepSchema = z.looseObject({
  uses: z.string().optional(),
  run: z.string().optional(),
  with: z.record(z.string(), z.unknown()).default({}),
});
const jobSchema = z.looseObject({
  needs: z.union([z.string(), z.array(z.string())]).default([]),
  'runs-on': z.string(),
  'timeout-minutes': z.number().max(90),
  permissions: permissionsSchema.optional(),
  steps: z.array(stepSchema).min(1),
});
/** A job that calls another workflow. */
const callSchema = z.strictObject({ name: z.string(), uses: z.string(), permissions: permissionsSchema });
const workflowSchema = z.looseObject({
  name: z.string(),
  on: z.record(z.string(), z.unknown()),
  permissions: permissionsSchema,
  jobs: z.record(z.string(), z.union([jobSchema, callSchema.transform((call) => ({ ...call, needs: [], steps: [] }))])),
});

const workflows = readdirSync(FOLDER).map((file) => {
  const text = readFileSync(join(FOLDER, file), 'utf8');
  const { jobs, ...rest } = workflowSchema.parse(parse(text));
  const steps = Object.values(jobs).flatMap((job) => job.steps);
  return { file, text, jobs, steps, runs: steps.flatMap(({ run }) => run ?? []), ...rest };
});

function workflow(file: string): (typeof workflows)[number] {
  const found = workflows.find((one) => one.file === file);
  if (found === undefined) throw new Error(`no workflow ${file}`);
  return found;
}

function isProgram(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

const pathsSchema = z.object({ paths: z.array(z.string()) });

describe.each(workflows)('the workflow $file', ({ text, steps, runs, permissions }) => {
  test('names only scripts that exist and are executable', () => {
    const named = [...runs.join('\n').matchAll(/\bscripts\/[\w./-]+/g)].map(([path]) => path);
    expect(named.filter((path) => !isProgram(join(ROOT, path)))).toEqual([]);
  });

  test('runs only npm scripts that package.json defines', () => {
    const named = [...runs.join('\n').matchAll(/npm run (?:--\S+ )*([\w:-]+)/g)];
    const unknown = named.map(([, name = '']) => name).filter((name) => !(name in packageJson.scripts));
    expect(unknown).toEqual([]);
  });

  test('pins every action by commit, with its tag beside it', () => {
    const uses = text.split('\n').filter((line) => /^\s*(- )?uses: (?!\.\/)/.test(line));
    expect(uses).toHaveLength(steps.filter((step) => step.uses !== undefined).length);
    for (const line of uses) {
      expect(line).toMatch(/uses: [\w-]+\/[\w-]+@[0-9a-f]{40} # v\d+\.\d+\.\d+$/);
    }
  });

  test('interpolates no expression into a shell command', () => {
    expect(runs.filter((run) => run.includes('${{'))).toEqual([]);
  });

  test("uses the image's Node version", () => {
    const dockerfile = readFileSync(join(ROOT, 'Dockerfile'), 'utf8');
    for (const step of steps.filter(({ uses }) => uses?.startsWith('actions/setup-node@'))) {
      expect(dockerfile).toContain(`/node:${String(step.with['node-version'])}-`);
    }
  });

  test("does not replace the runner's inotify limits, which are high enough for kind", () => {
    expect(runs.filter((run) => run.includes('fs.inotify'))).toEqual([]);
  });

  test('grants only read permissions at the workflow level', () => {
    expect(Object.values(permissions).filter((right) => right !== 'read')).toEqual([]);
  });
});

describe('the workflows', () => {
  test.each(['ci.yml', 'e2e-minikube.yml', 'nodes.yml'])('run %s each night', (file) => {
    expect(workflow(file).on['schedule']).toEqual([{ cron: expect.stringMatching(/^\d+ \d+ \* \* \*$/) }]);
  });

  test('trigger the demo only on paths that exist', () => {
    const { paths } = pathsSchema.parse(workflow('e2e-minikube.yml').on['pull_request']);
    const absent = paths.filter((path) => !existsSync(join(ROOT, path.replace('/**', ''))));
    expect(absent).toEqual([]);
  });

  test.each([
    // The scenario `repairs` only runs the next suite.
    { suite: 'cluster', file: 'e2e-minikube.yml', scenarios: CLUSTER.filter(({ name }) => name !== 'repairs') },
    { suite: 'repairs', file: 'e2e-minikube.yml', scenarios: REPAIRS },
    { suite: 'nodes', file: 'nodes.yml', scenarios: NODES },
  ])('run each scenario of the key $suite in one part', ({ suite, file, scenarios }) => {
    const lines = workflow(file).text.match(new RegExp(`(?<=^ +${suite}: ).+`, 'gm')) ?? [];
    expect(lines.flatMap((line) => line.split(' ')).toSorted()).toEqual(scenarios.map(({ name }) => name).toSorted());
  });

  test("run no package's install script in a job that may publish", () => {
    const { jobs } = workflow('release.yml');
    const { check: _check, npm, ...privileged } = jobs;
    const runs = Object.values(privileged).flatMap((job) => job.steps.map(({ run = '' }) => run));
    expect(runs.filter((run) => /\bnp[mx] /.test(run))).toEqual([]);
    const publishes = npm?.steps.flatMap(({ run = '' }) => run.match(/^\s*npm .*$/gm) ?? []);
    expect(publishes).toEqual([expect.stringContaining('npm publish --ignore-scripts ')]);
  });
});

describe("a job's checkout", () => {
  /** Matches code that reads other commits than the current one, or that runs vitest, whose tests do. */
  const USES_HISTORY = /\bgit\b.{0,20}\b(archive|describe|rev-list|show|tag|worktree)\b|\bvitest (run|list)\b/;
  const jobs = workflows.flatMap(({ file, jobs: byName }) =>
    Object.entries(byName).map(([name, { steps }]) => ({ id: `${file}: ${name}`, steps })),
  );

  test.each(jobs)('has the history in $id if, and only if, a step needs it', ({ steps }) => {
    const commands = steps.map(({ run = '' }) => run).join('\n');
    const sources = [['its commands', commands] as const, ...readReachedFiles(commands)];
    const users = sources.filter(([, code]) => USES_HISTORY.test(code)).map(([file]) => file);
    const hasHistory = steps.some((step) => step.with['fetch-depth'] === 0);
    expect({ users, hasHistory }).toEqual({ users, hasHistory: users.length > 0 });
  });
});

describe('the jobs of ci.yml', () => {
  const matrixSchema = z.object({
    parts: z.array(z.string()),
    exclude: z.array(z.object({ tier: z.string(), parts: z.string() })),
  });
  const { jobs, runs } = workflow('ci.yml');
  const { matrix } = z.object({ strategy: z.object({ matrix: matrixSchema }) }).parse(jobs['test']).strategy;
  const script = readFileSync(join(ROOT, 'scripts/test.sh'), 'utf8');

  /** Returns the parts that scripts/test.sh runs for a tier. */
  function listParts(tier: string): readonly string[] {
    const [, words = ''] = new RegExp(`^${tier}_parts=['"](.+)['"]$`, 'm').exec(script) ?? [];
    return words.split(' ').flatMap((word) => (word === '$change_parts' ? listParts('change') : word));
  }

  /** Returns the shard of each job that runs this part, such as `1/1`. */
  function listShards(part: string, tier: string): readonly string[] {
    return matrix.parts
      .filter((parts) => !matrix.exclude.some((excluded) => excluded.tier === tier && excluded.parts === parts))
      .filter((parts) => parts.split(' ').includes(part))
      .map((parts) => /--shard (\S+)/.exec(parts)?.[1] ?? '1/1');
  }

  test.each(['change', 'nightly'])('run every shard of every part of the tier %s once', (tier) => {
    expect(listParts(tier)).toContain('e2e');
    // The part `audit` has a job of its own.
    expect(runs).toContain('npm run audit');
    for (const part of listParts(tier).filter((name) => name !== 'audit')) {
      const shards = listShards(part, tier);
      const count = Math.max(shards.length, 1);
      const expected = Array.from({ length: count }, (_, index) => `${index + 1}/${count}`);
      expect({ part, shards }).toEqual({ part, shards: expected });
    }
  });

  test('run every test file at night', async () => {
    // The project `oldest` only repeats files, and would download its Kubernetes.
    const list = ['list', '--filesOnly', '--project=!oldest', '--json'];
    const { stdout } = await execa('vitest', list, {
      cwd: ROOT,
      preferLocal: true,
      env: { TEST_TIER: 'nightly', CI: 'true' },
    });
    const listed = z.array(z.object({ file: z.string(), projectName: z.string() })).parse(JSON.parse(stdout));
    const inJobs = listed.filter(({ projectName }) => listShards(projectName, 'nightly').length > 0);
    const files = globSync('{test,bench,scripts,src}/**/*.test.ts', { cwd: ROOT }).map((file) => join(ROOT, file));
    expect(new Set(inJobs.map(({ file }) => file))).toEqual(new Set(files));
  });

  test('run the benchmark each night, but not for a tag', () => {
    expect(jobs['benchmark']).toMatchObject({
      if: expect.stringMatching(/^github.event_name == 'schedule'(?!.*push)/),
    });
    expect(runs).toContain('npm run bench -- --quick');
  });
});

test('a release publishes nothing before every other workflow has passed', () => {
  const { jobs } = workflow('release.yml');
  const listAwaited = (name: string): readonly unknown[] =>
    [jobs[name]?.needs ?? []].flat().flatMap((needed) => [jobs[needed]?.uses, ...listAwaited(needed)]);
  const others = workflows.filter(({ file }) => file !== 'release.yml');
  const publishers = Object.entries(jobs).filter(([, job]) => Object.values(job.permissions ?? {}).includes('write'));
  expect(publishers.map(([name]) => name)).toEqual(['image', 'chart', 'release', 'npm']);
  for (const { file, on } of others) {
    expect(on).toHaveProperty('workflow_call');
    for (const [name] of publishers) expect(listAwaited(name)).toContain(`./.github/workflows/${file}`);
  }
});

test('Renovate finds the releases that scripts fetch', () => {
  const manager = z.looseObject({ managerFilePatterns: z.tuple([z.string()]), matchStrings: z.tuple([z.string()]) });
  const { customManagers } = z
    .looseObject({ customManagers: z.array(manager) })
    .parse(JSON.parse(readFileSync(join(ROOT, '.github/renovate.json'), 'utf8')));
  const scripts = ['kubernetes', 'helm', 'other-node', 'prometheus'].map((name) => `scripts/${name}.sh`);
  const found = customManagers.flatMap(({ managerFilePatterns: [files], matchStrings: [pattern] }) =>
    scripts
      .filter((path) => new RegExp(files.slice(1, -1)).test(path))
      .flatMap((path) => Array.from(readFileSync(join(ROOT, path), 'utf8').matchAll(new RegExp(pattern, 'g'))))
      .map(({ groups }) => groups?.['packageName']),
  );
  const node = 'conda-forge/nodejs';
  const helm = 'conda-forge/kubernetes-helm';
  const fromConda = ['conda-forge/kubernetes-server', helm, helm, node, node, node];
  expect(found).toEqual([...fromConda, 'prometheus/prometheus']);
});
