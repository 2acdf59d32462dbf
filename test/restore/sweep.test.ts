// Fails each call of a run in turn, then goes on or undoes, and checks the four promises of docs/repair.md.
import { describe, expect, test } from 'vitest';
import type { Task } from '../../src/restore/plan/next-step.ts';
import { parseRecord } from '../../src/restore/plan/record.ts';
import { FROM_ARCHIVE, FROM_FILE, runCommand, type Call, type RunOptions } from './fake-ports.ts';
import { IMAGE } from './objects.ts';
import { LAST_NIGHT, OLD, World, type Data, type Setting } from './world.ts';

const FROM_MEMBER = { kind: 'restore', source: 'kv-0' } as const;
const UNDO = { kind: 'undo' } as const;

// Recording where each of its many errors was thrown would take most of the sweep's time.
Error.stackTraceLimit = 3;

interface Fault {
  readonly when: 'before' | 'after';
  readonly strike: (world: World, call: Call) => void;
}

function fail(): never {
  throw new Error('the connection is lost');
}

const FAILURES: Readonly<Record<string, Fault>> = {
  fails: { when: 'before', strike: fail },
  'loses its answer': { when: 'after', strike: fail },
  'is killed': { when: 'after', strike: (_, { kill }) => kill() },
};
const FAULTS: Readonly<Record<string, Fault>> = {
  ...FAILURES,
  'meets two new pods': { when: 'before', strike: (world) => ['kv-1', 'kv-2'].forEach((pod) => world.replacePod(pod)) },
  'is killed, and all pods are replaced': {
    when: 'after',
    strike(world, { kill }) {
      for (const { name } of world.pods) world.replacePod(name);
      kill();
    },
  },
};

const SETTINGS: Readonly<Record<string, Setting>> = {
  'a healthy etcd': {},
  'a separate WAL': { layout: 'separate WAL' },
  'data at the mount point': { layout: 'mount point' },
  'no scratch pod': { hasNoScratchPod: true },
  'a silent survivor and no scratch pod': { crashing: ['kv-1', 'kv-2'], silent: ['kv-0'], hasNoScratchPod: true },
  'a survivor with a write that it has not applied': { crashing: ['kv-1', 'kv-2'], unapplied: ['kv-0'] },
  "no room for a trial in the members' pods": { lacksInPod: 'no-room', spaceForCopies: 2 },
};

type Result = Awaited<ReturnType<typeof runCommand>>;

/** Returns what `check` finds wrong after the task has met each fault at each call. */
async function sweep(
  create: () => World | Promise<World>,
  task: Task,
  faults: typeof FAULTS,
  check: (world: World, result: Result) => string[] | Promise<string[]>,
) {
  const { calls } = await runCommand(await create(), task);
  expect(calls.length).toBeGreaterThan(5);
  const findings: string[] = [];
  for (const [what, { when, strike }] of Object.entries(faults)) {
    for (const [index, name] of calls.entries()) {
      const world = await create();
      const options: RunOptions = { [when]: (call: Call) => call.index === index && strike(world, call) };
      const wrong = await check(world, await runCommand(world, task, options));
      findings.push(...[...wrong, ...world.violations].map((text) => `call ${index} (${name}) ${what}: ${text}`));
    }
  }
  return findings.slice(0, 3);
}

const unless = (isRight: boolean, text: string): string[] => (isRight ? [] : [text]);
const isUnfinished = (world: World): boolean => parseRecord(world.annotations) !== null;
const listOldWrites = (world: World) =>
  [...world.acknowledged].filter(([, cluster]) => cluster === OLD.cluster).map(([write]) => write);

function holds(data: Data | null, writes: readonly number[]): boolean {
  const present = new Set(data?.writes);
  return writes.every((write) => present.has(write));
}

/** Each member's old files exist, and a majority of them has all that the old cluster acknowledged. */
function checkOriginals(world: World): string[] {
  const originals = world.pods.map(({ name, disk }) =>
    [...disk, ...world.files].filter(
      ([path, data]) => data?.cluster === OLD.cluster && new RegExp(`/snap$|${name}.*\\.tar`).test(path),
    ),
  );
  const complete = originals.filter((copies) => copies.some(([, data]) => holds(data, listOldWrites(world))));
  return unless(originals.every(({ length }) => length > 0) && complete.length >= 2, 'an original is lost');
}

function checkExitCode(world: World, { exitCode, said }: Result): string[] {
  return [
    ...unless(exitCode !== 1 || world.stops === 0, 'exit code 1, but members were stopped'),
    ...unless(
      exitCode === null || (exitCode === 3) === isUnfinished(world),
      `exit code ${exitCode} does not fit the record: ${said}`,
    ),
  ];
}

function checkRestored(world: World, task: Task): string[] {
  const writes = task === FROM_MEMBER ? [...world.acknowledged.keys()] : LAST_NIGHT.writes;
  const isRestored = (data: Data | null): boolean => data?.cluster !== OLD.cluster && holds(data, writes);
  return unless(
    world.getQuorum().length === 3 && world.pods.every((pod) => isRestored(world.read(pod))),
    'writes are lost',
  );
}

function checkUndone(world: World): string[] {
  const isBack = world.pods.every((pod) => pod.image === IMAGE && world.read(pod)?.cluster === OLD.cluster);
  return unless(isBack && world.pods.some((pod) => holds(world.read(pod), listOldWrites(world))), 'not undone');
}

async function finish(world: World, task: Task): Promise<string[]> {
  const { exitCode, said } = await runCommand(world, task);
  return unless(exitCode === 0 && Object.keys(world.annotations).length === 0, `the next run fails: ${said}`);
}

async function createRestored(setting: Setting): Promise<World> {
  const world = new World(setting);
  await runCommand(world, FROM_MEMBER);
  world.stops = 0;
  return world;
}

describe.each(Object.entries(SETTINGS))('with %s', (_, setting) => {
  const create = () => new World(setting);

  test.each<Task>([{ kind: 'list' }, { kind: 'save', pod: 'kv-0', file: 'saved.db' }])(
    '$kind harms nothing',
    async (task) => {
      const findings = await sweep(create, task, FAILURES, (world, { said }) => [
        ...unless(
          world.stops + world.version === 0 &&
            world.pods.every(({ disk, uid, name }) => disk.size === 2 && uid === name),
          'it has changed something',
        ),
        ...unless(!/No volume has|no data|empty|can't be read/.test(said), `it blames the data: ${said}`),
      ]);
      expect(findings).toEqual([]);
    },
  );

  test.each([
    ['a member', FROM_MEMBER],
    ['a file', FROM_FILE],
    ['an archive', FROM_ARCHIVE],
  ])('a restore from %s goes on after each fault', async (__, task) => {
    const findings = await sweep(create, task, task === FROM_MEMBER ? FAULTS : FAILURES, async (world, result) => [
      ...checkExitCode(world, result),
      ...(result.exitCode === 0 ? [] : await finish(world, task)),
      ...checkRestored(world, task),
      ...checkOriginals(world),
    ]);
    expect(findings).toEqual([]);
  });

  test('a restore is undone after each fault', async () => {
    const findings = await sweep(create, FROM_MEMBER, FAULTS, async (world) => [
      ...(world.stops > 0 || isUnfinished(world) ? await finish(world, UNDO) : []),
      ...checkUndone(world),
    ]);
    expect(findings).toEqual([]);
  });

  test('an undo goes on after each fault', async () => {
    const findings = await sweep(
      () => createRestored(setting),
      UNDO,
      FAULTS,
      async (world, result) => [
        ...checkExitCode(world, result),
        ...(world.stops === 0 || isUnfinished(world) ? await finish(world, UNDO) : []),
        ...checkUndone(world),
      ],
    );
    expect(findings).toEqual([]);
  });
});

test.each<Setting>([{}, { layout: 'mount point' }])(
  'an image that restores itself gets no original, and no "Restored": %j',
  async (setting) => {
    const findings = await sweep(
      () => new World({ ...setting, restoresItself: true }),
      FROM_MEMBER,
      FAILURES,
      async (world, first) => {
        const second = await runCommand(world, FROM_MEMBER);
        await runCommand(world, UNDO);
        return [...unless(!/Restored/.test(first.said + second.said), 'it says Restored'), ...checkOriginals(world)];
      },
    );
    expect(findings).toEqual([]);
  },
);

test('a restore goes on after a volume was replaced at any moment', async () => {
  const faults = {
    'meets a new volume': { when: 'before', strike: (world: World) => world.replacePod('kv-2', 'replaced') },
  } as const;
  const findings = await sweep(
    () => new World(),
    FROM_MEMBER,
    faults,
    async (world, { exitCode }) =>
      exitCode === 0 ? [] : [...(await finish(world, FROM_MEMBER)), ...checkRestored(world, FROM_MEMBER)],
  );
  expect(findings).toEqual([]);
});

test('a run that has slept through the expiry of its lock leaves the work of the next one alone', async () => {
  const { calls } = await runCommand(new World(), FROM_MEMBER);
  const world = new World();
  const before = ({ index }: Call) => index === calls.indexOf('confirm') && finish(world, FROM_MEMBER);
  expect((await runCommand(world, FROM_MEMBER, { before })).said).toContain('lost its lock');
  expect([world.stops, world.annotations, checkRestored(world, FROM_MEMBER)]).toEqual([3, {}, []]);
});
