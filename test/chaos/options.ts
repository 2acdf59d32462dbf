import { parseArgs } from 'node:util';
import { DATA_FAULTS, METRICS_FAULTS, OUTAGE_FAULTS } from './data/history.ts';

/** Defects that a run can inject on purpose, to prove that the checks find them. */
export const BREAKAGES = ['allow-all', 'deny-all', 'slow', 'forget'] as const;

export type Breakage = (typeof BREAKAGES)[number];

/** `quorum` disturbs members, network and processes; the others are in folders of their names. */
const SETTINGS = ['quorum', 'data', 'outage', 'metrics'] as const;
export type Setting = (typeof SETTINGS)[number];

const QUORUM_ONLY = ['members', 'actors', 'broken', 'plain'];
/** Options that a setting has no use for. */
const MISPLACED: Readonly<Record<Setting, readonly string[]>> = {
  quorum: ['faults', 'without-guard'],
  data: [...QUORUM_ONLY, 'without-guard'],
  outage: QUORUM_ONLY,
  metrics: QUORUM_ONLY,
};
const FAULTS: Readonly<Record<Setting, readonly string[]>> = {
  quorum: [],
  data: DATA_FAULTS,
  outage: OUTAGE_FAULTS,
  metrics: METRICS_FAULTS,
};

export interface RunOptions {
  readonly command: 'run';
  readonly setting: Setting;
  readonly seed: number;
  readonly seconds: number;
  /** How many voters the cluster begins with. */
  readonly members: number;
  readonly actors: number;
  /** null: a new file in the directory for temporary files. */
  readonly history: string | null;
  /** The path of a built main.js. With null, the sources are built. */
  readonly program: string | null;
  /** A git revision whose program is built and run instead. */
  readonly revision: string | null;
  /** Limits the run to these faults, and requires each at least once. Null selects all faults. */
  readonly faults: readonly string[] | null;
  readonly withoutGuard: boolean;
  readonly broken: Breakage | null;
  /** If true, Linux namespaces are not used even if they are available. */
  readonly plain: boolean;
}

export type Options =
  | RunOptions
  | { readonly command: 'check'; readonly setting: Setting; readonly file: string }
  | { readonly command: 'schedule'; readonly seed: number; readonly members: number };

export const USAGE = `Usage: npm run chaos -- [--seed N] [--minutes M | --seconds S] [--members 3|5]
                        [--actors N] [--history FILE] [--program FILE | --revision REV]
                        [--plain] [--broken WHAT]
       npm run chaos -- --setting data|outage|metrics [--seed N] [--minutes M | --seconds S]
                        [--faults A,B] [--history FILE]
                        [--program FILE | --revision REV | --without-guard]
       npm run chaos -- check FILE [--setting data|outage|metrics]
       npm run chaos -- schedule [--seed N] [--members 3|5]

Disturbs a real etcd cluster behind two replicas of the guard and a real kube-apiserver, deletes
and evicts its pods all the while, and checks that the guard kept its promises. test/chaos/README.md
says which, and what is disturbed.
  --setting data   auto-protect, and an etcd with TLS and a login whose claims somebody keeps
                   deleting, also by mistakes such as deleting its namespace: no acknowledged
                   write may lose its last copy; quorum otherwise
  --setting outage lost nodes, stalled disks, a guard that is late: etcd has to heal without a
                   person, and no drain may take a member that the quorum needs
  --setting metrics
                   an etcd whose credentials the guard lacks, so that it asks by metrics: members
                   and replicas are killed while all pods are deleted and evicted at once
  --faults A,B     only these kinds of episode, each at least once
  --without-guard  outage or metrics with a PodDisruptionBudget in place of the guard
  --seed N         what is done, and when; any number otherwise
  --minutes M      how long; 1 otherwise
  --members 3|5    voters of the etcd cluster; 3 otherwise
  --actors N       how many delete and evict at the same time; 4 otherwise
  --history FILE   where all that happens is recorded
  --program FILE   main.js of a build; else the sources are built
  --revision REV   builds and runs the program of this git revision
  --plain          without namespaces, as where they are not allowed: nobody is cut off or slowed
  --broken WHAT    breaks something on purpose, to see that it is noticed: ${BREAKAGES.join(', ')}
  check FILE       judges a recorded history once more
  schedule         prints the disturbances of a seed's first round

LOGIN_ETCD=DIRECTORY chooses the etcd of the settings data, outage and metrics.

Exit code: 0 all promises kept, 1 one was broken, 2 wrong usage, 3 something that it needs is missing.
`;

const VALUE = { type: 'string' } as const;
const OPTIONS = {
  setting: VALUE,
  seed: VALUE,
  minutes: VALUE,
  seconds: VALUE,
  members: VALUE,
  actors: VALUE,
  history: VALUE,
  program: VALUE,
  revision: VALUE,
  broken: VALUE,
  faults: VALUE,
};
type Values = Readonly<Partial<Record<keyof typeof OPTIONS, string> & Record<'plain' | 'without-guard', boolean>>>;

/** Returns null for invalid arguments or a request for help. */
export function parseOptions(args: readonly string[], freshSeed: () => number): Options | null {
  try {
    return parseArguments(args, freshSeed);
  } catch {
    return null;
  }
}

function parseArguments(args: readonly string[], freshSeed: () => number): Options | null {
  const { values, positionals } = parseArgs({
    args: [...args],
    allowPositionals: true,
    options: { ...OPTIONS, plain: { type: 'boolean' }, 'without-guard': { type: 'boolean' } },
  });
  const { command, file } = parseCommand(positionals);
  const seed = values.seed === undefined ? freshSeed() : parseNumber(values.seed, 0, 2 ** 31);
  const members = parseMembers(values.members ?? '3');
  const setting = parseSetting(values);
  switch (command) {
    case 'check':
      return { command, setting, file };
    case 'schedule':
      return setting === 'quorum' ? { command, seed, members } : null;
    case 'run':
      return {
        command,
        setting,
        seed,
        members,
        faults: parseFaults(values, setting),
        ...parseDetails(values),
        ...parseProgram(values),
      };
    default:
      return null;
  }
}

function parseCommand(positionals: readonly string[]): { command: string; file: string } {
  const [command = 'run', file = '', ...more] = positionals;
  if (more.length > 0 || (file !== '') !== (command === 'check')) throw new RangeError(command);
  return { command, file };
}

function parseSetting(values: Values): Setting {
  const setting = SETTINGS.find((name) => name === (values.setting ?? 'quorum'));
  if (setting === undefined) throw new RangeError(values.setting);
  const misplaced = MISPLACED[setting].find((option) => option in values);
  if (misplaced !== undefined) throw new RangeError(misplaced);
  return setting;
}

function parseFaults(values: Values, setting: Setting): readonly string[] | null {
  const faults = values.faults?.split(',') ?? null;
  if (faults?.some((fault) => !FAULTS[setting].includes(fault))) throw new RangeError(values.faults);
  return faults;
}

function parseProgram(values: Values): Pick<RunOptions, 'program' | 'revision' | 'withoutGuard'> {
  const { program = null, revision = null, 'without-guard': withoutGuard = false } = values;
  const chosen = [program !== null, revision !== null, withoutGuard].filter(Boolean);
  if (chosen.length > 1) throw new RangeError('two programs');
  return { program, revision, withoutGuard };
}

function parseDetails(values: Values): Pick<RunOptions, 'seconds' | 'actors' | 'history' | 'broken' | 'plain'> {
  const { minutes = '1', seconds, actors = '4', history = null, plain = false, broken } = values;
  return {
    seconds: seconds === undefined ? parseNumber(minutes, 0.1, 1_440) * 60 : parseNumber(seconds, 5, 86_400),
    actors: parseNumber(actors, 1, 20),
    history,
    plain,
    broken: broken === undefined ? null : parseBreakage(broken),
  };
}

function parseNumber(text: string, low: number, high: number): number {
  const number = Number(text);
  if (text === '' || !(number >= low && number <= high)) throw new RangeError(text);
  return number;
}

function parseMembers(text: string): number {
  if (text !== '3' && text !== '5') throw new RangeError(text);
  return Number(text);
}

function parseBreakage(text: string): Breakage {
  const found = BREAKAGES.find((one) => one === text);
  if (found === undefined) throw new RangeError(text);
  return found;
}
