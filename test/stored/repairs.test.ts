import { describe, expect, test } from 'vitest';
import { z } from 'zod';
import * as replaceRecord from '../../src/replace/plan/record.ts';
import * as restoreRecord from '../../src/restore/plan/record.ts';
import { parseJson } from '../../src/text/json.ts';
import { runCommand as runReplace } from '../replace/fake-ports.ts';
import { findFaults, snapshot } from '../replace/outcome.ts';
import { SimulatedCluster } from '../replace/simulated-cluster.ts';
import { FROM_FILE, runCommand as runRestore } from '../restore/fake-ports.ts';
import { IMAGE } from '../restore/objects.ts';
import { LAST_NIGHT, OLD, SimulatedMembers, type Data } from '../restore/simulated-members.ts';
import { listRepairs } from './fixtures.ts';

const annotationsSchema = z.record(z.string(), z.string());
/** Not parsed, because the simulation tells by identity that a database and a WAL belong together. */
const contentsSchema = z.record(z.string(), z.custom<Data | null>());

const restoreSchema = z.object({
  annotations: annotationsSchema,
  pods: z.array(
    z.object({
      name: z.string(),
      image: z.string(),
      annotations: annotationsSchema,
      isRunning: z.boolean(),
      disk: contentsSchema,
    }),
  ),
  files: z.record(z.string(), z.custom<Data>()),
});

const replacementSchema = z.object({
  start: z.enum(['variable', 'flag']),
  lastCall: z.string(),
  annotations: annotationsSchema,
  spec: z.custom<SimulatedCluster['spec']>(),
});

/** Parses the values that are JSON, whose keys may come in any order. */
function parseValues(annotations: Readonly<Record<string, string | null | undefined>>): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(annotations).map(([key, text]) => [key, text?.startsWith('{') ? parseJson(text) : text]),
  );
}

function expectMembers(simulated: SimulatedMembers, data: Partial<Data>): void {
  expect(simulated.getQuorum().map((pod) => simulated.read(pod))).toMatchObject([data, data, data]);
  expect([simulated.annotations, simulated.violations]).toEqual([{}, []]);
}

describe.each(listRepairs('restores.yaml', restoreSchema))(
  'a restore of $release, interrupted $moment',
  ({ stored }) => {
    const { 'etcd-guard.io/restore-lock': lock, ...recorded } = stored.annotations;
    const [phase, id, source] = (recorded['etcd-guard.io/restore'] ?? '').split(' ');

    function load(): SimulatedMembers {
      const simulated = new SimulatedMembers({ isIdle: true });
      simulated.annotations = stored.annotations;
      for (const { name, image, isRunning, disk } of stored.pods) {
        Object.assign(simulated.getPod(name), { image, isRunning, disk: new Map(Object.entries(disk)) });
      }
      for (const [path, data] of Object.entries(stored.files)) simulated.files.set(path, data);
      return simulated;
    }

    test('has a record that is written back whole', () => {
      const written = restoreRecord.formatRecord(restoreRecord.parseRecord(stored.annotations));
      expect(parseValues(written)).toMatchObject(parseValues(recorded));
    });

    test('names the real image of each stopped pod', () => {
      const images = stored.pods.map(({ image, annotations }) => annotations[restoreRecord.IMAGE_ANNOTATION] ?? image);
      expect(images).toEqual([IMAGE, IMAGE, IMAGE]);
    });

    test('is undone, once its lock has expired', async () => {
      const simulated = load();
      const { exitCode, said } = await runRestore(simulated, { kind: 'undo' }, { force: false });
      expect([exitCode, /The run (\S+) has the lock/.exec(said)?.[1]]).toEqual([0, lock?.split(' ')[0]]);
      expectMembers(simulated, OLD);
    });

    if (phase === 'undo') return;

    test('is finished, and keeps the old data', async () => {
      const simulated = load();
      const isFromFile = source === FROM_FILE.source;
      const task = isFromFile ? FROM_FILE : ({ kind: 'restore', source: 'kv-0' } as const);
      expect(await runRestore(simulated, task, { force: false })).toMatchObject({ exitCode: 0 });
      const { writes } = isFromFile ? LAST_NIGHT : OLD;
      expectMembers(simulated, { cluster: expect.stringMatching(/^restore-/), writes });
      const kept = simulated.pods.map(({ disk }) => disk.get(`/v/data.before-${id}/member/snap`));
      expect(kept).toEqual([OLD, OLD, OLD]);
    });

    if (phase !== 'check') return;

    test('is undone after that release has finished it', async () => {
      const simulated = load();
      simulated.annotations = {};
      for (const pod of simulated.pods) Object.assign(pod, { image: IMAGE, isRunning: true });
      expect(await runRestore(simulated, { kind: 'undo' }, { force: true })).toMatchObject({ exitCode: 0 });
      expectMembers(simulated, OLD);
    });
  },
);

describe.each(listRepairs('replacements.yaml', replacementSchema))(
  'a replacement of $release, interrupted $moment',
  ({ stored: { start, lastCall, annotations, spec } }) => {
    test('has a record that is written back whole', () => {
      const { 'etcd-guard.io/restore-lock': _lock, ...recorded } = annotations;
      const written = replaceRecord.formatRecord(replaceRecord.parseRecord(annotations));
      expect(parseValues(written)).toEqual(parseValues(recorded));
    });

    test('is finished', async () => {
      const cluster = new SimulatedCluster({ start });
      const before = snapshot(cluster);
      // This run brings the pods, volumes and members to that moment. The StatefulSet then becomes the stored one.
      const interrupted = await runReplace(cluster, { after: (call) => call.name === lastCall && call.kill() });
      expect(interrupted.exitCode).toBe(3);
      Object.assign(cluster, structuredClone({ annotations, spec }));

      const { exitCode } = await runReplace(cluster);
      expect([exitCode, findFaults(cluster, before)]).toEqual([0, []]);
    });
  },
);
