// A case is a command, its input in YAML, `----`, and the outcome. The first lines of each file explain its input.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { checkQuota, checkSourceFits } from '../../src/restore/plan/capacity.ts';
import { checkPrograms } from '../../src/restore/plan/containers.ts';
import { buildLayout, type Folders } from '../../src/restore/plan/folders.ts';
import { findEtcd } from '../../src/restore/plan/members.ts';
import { listOutsideUrls } from '../../src/restore/plan/membership.ts';
import {
  checkUndo,
  compareWithExpected,
  findNextStep,
  findRestoreToUndo,
  lacksOriginal,
} from '../../src/restore/plan/next-step.ts';
import type { RestoreRecord } from '../../src/restore/plan/record.ts';
import { formatRecovery } from '../../src/restore/plan/recovery-steps.ts';
import { formatRefusal, RefusalError } from '../../src/restore/plan/refusals.ts';
import { checkRestart, readSettings } from '../../src/restore/plan/settings.ts';
import {
  formatDoubts,
  listDoubts,
  rankLateWrites,
  recommendSource,
  type Contents,
} from '../../src/restore/plan/source.ts';
import { findNodeLabel } from '../../src/restore/plan/unreachable.ts';
import { buildMember, buildStatefulSet, TARGET } from './objects.ts';

const CASES = new URL('cases/', import.meta.url);
const MIB = 2 ** 20;
const EXPECTED_STATE = { bump: 1, revision: 2, keys: 200, pageSize: 0, hash: 'h' };
const TAKEN = { sha256: 'x', revision: 2, commit: 10, lastEntry: null };
const RECORD: RestoreRecord = {
  phase: 'swap',
  id: '1',
  source: 'kv-0',
  oldClusterId: 'a',
  taken: TAKEN,
  proof: EXPECTED_STATE,
};
const VARIABLES = {
  HOSTNAME: 'kv-0',
  ETCD_DATA_DIR: '/data/etcd',
  ETCD_LISTEN_CLIENT_URLS: 'http://0.0.0.0:2379',
  ETCD_INITIAL_ADVERTISE_PEER_URLS: 'http://kv-0:2380',
};

/** The YAML of a case. */
type Input = ReturnType<typeof parse>;

const listPods = (input: Input) => Object.entries<Input>(input).filter(([name]) => name.startsWith('kv-'));
const toPosition = ([term = 0, index = 0]: readonly number[]) => ({ term, index });

function toFolders(input: Input): readonly Folders[] {
  return listPods(input).map(([pod, suffixes]: [string, string[]]) => ({
    ...buildLayout('/d', null, false),
    pod,
    paths: new Set(suffixes.map((suffix) => `/d.${suffix}`)),
  }));
}

function read({ container, variables, flags = [], files = {}, isOnlyMember = false }: Input) {
  const volumeMounts = [
    { name: 'data', mountPath: '/data' },
    { name: 'config', mountPath: '/config' },
  ];
  return readSettings({
    member: buildMember({ volumeMounts, ...container }),
    variables: new Map(Object.entries<string>({ ...VARIABLES, ...variables }).filter(([, value]) => value !== null)),
    flags,
    isOnlyMember,
    readFile: (path) => Promise.resolve(files[path] ?? ''),
  });
}

const COMMANDS: Readonly<Record<string, (input: Input) => unknown>> = {
  choose(input) {
    const volumes: Contents[] = listPods(input).map(([name, facts]) => ({
      name,
      memberId: name,
      clusterId: 'a',
      ...facts,
    }));
    const source = volumes.find(({ name }) => name === input.from) ?? { name: 'the file', ...input.from };
    const doubts = listDoubts(source, volumes, input.claimsWithoutPod ?? []);
    return `recommends ${recommendSource(volumes)?.name ?? 'none'}\n${doubts.length === 0 ? 'no doubts' : formatDoubts(doubts)}`;
  },
  'read-again'(input) {
    const logs = listPods(input).map(([pod, { end, write = end, commit = 10, clusterId = 'a' }]) => ({
      pod,
      clusterId,
      commit,
      lastEntry: toPosition(end),
      lastWrite: toPosition(write),
    }));
    return (
      rankLateWrites({ ...RECORD, ...input.record }, logs)
        .map(({ pod }) => pod)
        .join(', else ') || 'keeps the snapshot'
    );
  },
  'go-on': (input) => findNextStep({ ...RECORD, ...input.record }, toFolders(input)),
  undo(input) {
    const [volumes, force, isFinished] = [toFolders(input), input.force === true, input.unfinished !== true];
    const id = findRestoreToUndo(isFinished ? null : RECORD, volumes, force);
    const lost = volumes.filter((folders) => lacksOriginal(folders, id)).map(({ pod }) => pod);
    checkUndo({ id, lost, members: volumes.length, isFinished, force });
    return `undoes ${id}`;
  },
  compare: (input) => compareWithExpected(input, EXPECTED_STATE, 'new'),
  members: ({ spec, metadata, task = { kind: 'restore', source: 'kv-0' } }) =>
    findEtcd(buildStatefulSet({ replicas: 2, ...spec }, metadata), task, null).pods.join(' '),
  recovery(input) {
    const unreachable = listPods(input).map(([pod, facts]) => ({ pod, deadClaims: [], uncheckedClaims: [], ...facts }));
    const survivor = { pod: 'kv-0', file: 'saved.db' };
    const defaults = { isParallel: true, quorum: 'none', hasSnapshot: false, isRequested: false };
    const recovery = { ...defaults, survivor, nextOptions: ['--from', 'kv-0'], unreachable };
    // An empty line would end the case.
    return formatRecovery({ ...recovery, ...input }, TARGET).replaceAll(/\n+/g, '\n');
  },
  'tied-to'(terms) {
    const nodeSelectorTerms = terms.map((matchExpressions: Input) => ({ matchExpressions }));
    return findNodeLabel({ spec: { nodeAffinity: { required: { nodeSelectorTerms } } } })?.value ?? 'no single node';
  },
  outside: ({ peers, memberId }) =>
    listOutsideUrls(peers, [{ pod: 'kv-0', peerUrls: 'http://kv-0.kv.ns:2380', memberId }]).join(' ') || 'none',
  room: ({ source, free: [data, wal = data, work = data] }) =>
    checkSourceFits([{ pod: 'kv-0', freeSpace: { data: data * MIB, wal: wal * MIB, work: work * MIB } }], source * MIB),
  quota: async (input) => checkQuota([{ pod: 'kv-0', quota: (await read(input)).quota }], input.source * MIB),
  programs: ({ image, member = image }) => checkPrograms({ image: 'etcd:x', ...image }, member),
  restart: async (input) => checkRestart([{ pod: 'kv-0', settings: await read(input) }], input.quorum ?? true),
  peers: async (input) => (await read(input)).peerUrls,
  client: async (input) => (await read(input)).clientFlags.join(' '),
  async folders(input) {
    const { location } = await read(input);
    if (location.kind === 'unknown') throw new RefusalError(location.refusal);
    const { parts, wal } = location.layout;
    return `${location.kind === 'guess' ? 'if confirmed, ' : ''}renames ${parts.join(' and ')}; WAL in ${wal}`;
  },
};

async function getOutcome(command: string, input: string): Promise<string> {
  const decide = COMMANDS[command];
  if (decide === undefined) throw new Error(`unknown command ${command}`);
  try {
    const outcome = await decide(parse(input));
    return typeof outcome === 'string' ? outcome : 'passes';
  } catch (error) {
    if (!(error instanceof RefusalError)) throw error;
    return `refused ${error.refusal.kind}: ${formatRefusal(error.refusal, TARGET)}`;
  }
}

test.each(readdirSync(CASES))('decides each case of %s as it expects', async (file) => {
  const path = new URL(file, CASES);
  const blocks = readFileSync(path, 'utf8').trimEnd().split('\n\n');
  const decided = blocks.map(async (block) => {
    const [head, command = '', input = ''] = /^(?:#.*\n)*(.*)\n([^]*?)\n----/.exec(block) ?? [];
    if (head !== undefined) return `${head}\n${await getOutcome(command, input)}`;
    if (/^[^#]/m.test(block))
      throw new Error(`${file} has a paragraph that is neither a case nor a comment:\n${block}`);
    return block;
  });
  const text = `${(await Promise.all(decided)).join('\n\n')}\n`;
  if (process.env['UPDATE_CASES']) writeFileSync(path, text);
  expect(text).toBe(readFileSync(path, 'utf8'));
});
