// Fails each call of a run in turn, then goes on or undoes, and checks the four promises of docs/repair/README.md.
import { afterAll, describe, expect, test } from 'vitest';
import type { Task } from '../../src/restore/plan/next-step.ts';
import { parseRecord } from '../../src/restore/plan/record.ts';
import { FROM_ARCHIVE, FROM_FILE, runCommand, type Call, type RunOptions } from './fake-ports.ts';
import { IMAGE } from './objects.ts';
import { LAST_NIGHT, OLD, SimulatedMembers, type Data, type Setting } from './simulated-members.ts';

const FROM_MEMBER = { kind: 'restore', source: 'kv-0' } as const;
const UNDO = { kind: 'undo' } as const;

// Recording where each of its many errors was thrown would take most of the sweep's time.
const { stackTraceLimit } = Error;
Error.stackTraceLimit = 3;
afterAll(() => {
  Error.stackTraceLimit = stackTraceLimit;
});

interface Fault {
  readonly when: 'before' | 'after';
  readonly strike: (simulated: SimulatedMembers, call: Call) => void;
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
  'meets two new pods': {
    when: 'before',
    strike: (simulated) => ['kv-1', 'kv-2'].forEach((pod) => simulated.replacePod(pod)),
  },
  'is killed, and all pods are replaced': {
    when: 'after',
    strike(simulated, { kill }) {
      for (const { name } of simulated.pods) simulated.replacePod(name);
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
  create: () => SimulatedMembers | Promise<SimulatedMembers>,
  task: Task,
  faults: typeof FAULTS,
  check: (simulated: SimulatedMembers, result: Result) => string[] | Promise<string[]>,
) {
  const { calls } = await runCommand(await create(), task);
  expect(calls.length).toBeGreaterThan(5);
  const findings: string[] = [];
  for (const [what, { when, strike }] of Object.entries(faults)) {
    for (const [index, name] of calls.entries()) {
      const simulated = await create();
      const options: RunOptions = { [when]: (call: Call) => call.index === index && strike(simulated, call) };
      const wrong = await check(simulated, await runCommand(simulated, task, options));
      findings.push(...[...wrong, ...simulated.violations].map((text) => `call ${index} (${name}) ${what}: ${text}`));
    }
  }
  return findings.slice(0, 3);
}

const unless = (isRight: boolean, text: string): string[] => (isRight ? [] : [text]);
const isUnfinished = (simulated: SimulatedMembers): boolean => parseRecord(simulated.annotations) !== null;
const listOldWrites = (simulated: SimulatedMembers) =>
  [...simulated.acknowledged].filter(([, cluster]) => cluster === OLD.cluster).map(([write]) => write);

function holds(data: Data | null, writes: readonly number[]): boolean {
  const present = new Set(data?.writes);
  return writes.every((write) => present.has(write));
}

/** Each member's old files exist, and a majority of them has all that the old cluster acknowledged. */
function checkOriginals(simulated: SimulatedMembers): string[] {
  const originals = simulated.pods.map(({ name, disk }) =>
    [...disk, ...simulated.files].filter(
      ([path, data]) => data?.cluster === OLD.cluster && new RegExp(`/snap$|${name}.*\\.tar`).test(path),
    ),
  );
  const complete = originals.filter((copies) => copies.some(([, data]) => holds(data, listOldWrites(simulated))));
  return unless(originals.every(({ length }) => length > 0) && complete.length >= 2, 'an original is lost');
}

function checkExitCode(simulated: SimulatedMembers, { exitCode, said }: Result): string[] {
  return [
    ...unless(exitCode !== 1 || simulated.stops === 0, 'exit code 1, but members were stopped'),
    ...unless(
      exitCode === null || (exitCode === 3) === isUnfinished(simulated),
      `exit code ${exitCode} does not fit the record: ${said}`,
    ),
  ];
}

function checkRestored(simulated: SimulatedMembers, task: Task): string[] {
  const writes = task === FROM_MEMBER ? [...simulated.acknowledged.keys()] : LAST_NIGHT.writes;
  const isRestored = (data: Data | null): boolean => data?.cluster !== OLD.cluster && holds(data, writes);
  return unless(
    simulated.getQuorum().length === 3 && simulated.pods.every((pod) => isRestored(simulated.read(pod))),
    'writes are lost',
  );
}

function checkUndone(simulated: SimulatedMembers): string[] {
  const isBack = simulated.pods.every((pod) => pod.image === IMAGE && simulated.read(pod)?.cluster === OLD.cluster);
  return unless(
    isBack && simulated.pods.some((pod) => holds(simulated.read(pod), listOldWrites(simulated))),
    'not undone',
  );
}

async function finish(simulated: SimulatedMembers, task: Task): Promise<string[]> {
  const { exitCode, said } = await runCommand(simulated, task);
  return unless(exitCode === 0 && Object.keys(simulated.annotations).length === 0, `the next run fails: ${said}`);
}

async function createRestored(setting: Setting): Promise<SimulatedMembers> {
  const simulated = new SimulatedMembers(setting);
  await runCommand(simulated, FROM_MEMBER);
  simulated.stops = 0;
  return simulated;
}

describe.each(Object.entries(SETTINGS))('with %s', (_, setting) => {
  const create = () => new SimulatedMembers(setting);

  test.each<Task>([{ kind: 'list' }, { kind: 'save', pod: 'kv-0', file: 'saved.db' }])(
    '$kind harms nothing',
    async (task) => {
      const findings = await sweep(create, task, FAILURES, (simulated, { said }) => [
        ...unless(
          simulated.stops + simulated.version === 0 &&
            simulated.pods.every(({ disk, uid, name }) => disk.size === 2 && uid === name),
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
    const findings = await sweep(create, task, task === FROM_MEMBER ? FAULTS : FAILURES, async (simulated, result) => [
      ...checkExitCode(simulated, result),
      ...(result.exitCode === 0 ? [] : await finish(simulated, task)),
      ...checkRestored(simulated, task),
      ...checkOriginals(simulated),
    ]);
    expect(findings).toEqual([]);
  });

  test('a restore is undone after each fault', async () => {
    const findings = await sweep(create, FROM_MEMBER, FAULTS, async (simulated) => [
      ...(simulated.stops > 0 || isUnfinished(simulated) ? await finish(simulated, UNDO) : []),
      ...checkUndone(simulated),
    ]);
    expect(findings).toEqual([]);
  });

  test('an undo goes on after each fault', async () => {
    const findings = await sweep(
      () => createRestored(setting),
      UNDO,
      FAULTS,
      async (simulated, result) => [
        ...checkExitCode(simulated, result),
        ...(simulated.stops === 0 || isUnfinished(simulated) ? await finish(simulated, UNDO) : []),
        ...checkUndone(simulated),
      ],
    );
    expect(findings).toEqual([]);
  });
});

test.each<Setting>([{}, { layout: 'mount point' }])(
  'an image that restores itself gets no original, and no "Restored": %j',
  async (setting) => {
    const findings = await sweep(
      () => new SimulatedMembers({ ...setting, restoresItself: true }),
      FROM_MEMBER,
      FAILURES,
      async (simulated, first) => {
        const second = await runCommand(simulated, FROM_MEMBER);
        await runCommand(simulated, UNDO);
        return [
          ...unless(!/Restored/.test(first.said + second.said), 'it says Restored'),
          ...checkOriginals(simulated),
        ];
      },
    );
    expect(findings).toEqual([]);
  },
);

test('a restore goes on after a volume was replaced at any moment', async () => {
  const faults = {
    'meets a new volume': {
      when: 'before',
      strike: (simulated: SimulatedMembers) => simulated.replacePod('kv-2', 'replaced'),
    },
  } as const;
  const findings = await sweep(
    () => new SimulatedMembers(),
    FROM_MEMBER,
    faults,
    async (simulated, { exitCode }) =>
      exitCode === 0 ? [] : [...(await finish(simulated, FROM_MEMBER)), ...checkRestored(simulated, FROM_MEMBER)],
  );
  expect(findings).toEqual([]);
});

test('a run that has slept through the expiry of its lock leaves the work of the next one alone', async () => {
  const { calls } = await runCommand(new SimulatedMembers(), FROM_MEMBER);
  const simulated = new SimulatedMembers();
  const before = ({ index }: Call) => index === calls.indexOf('confirm') && finish(simulated, FROM_MEMBER);
  expect((await runCommand(simulated, FROM_MEMBER, { before })).said).toContain('lost its lock');
  expect([simulated.stops, simulated.annotations, checkRestored(simulated, FROM_MEMBER)]).toEqual([3, {}, []]);
});
