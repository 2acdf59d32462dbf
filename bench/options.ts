import { PART_NAMES, PARTS, type PartName } from './part-names.ts';
import { PLACEMENTS, type Placement } from './placement.ts';

/** How long things are measured. */
export interface Lengths {
  /** `clients`: etcds side by side for each setting, and for how long they repeat the scenarios. */
  readonly etcdsAtOnce: number;
  readonly scenariosMs: number;
  /** `clients`: until how long after `scenariosMs` discarded runs are repeated. */
  readonly repeatsMs: number;
  /** `clients`: how often each of those etcds plays a scenario with a fault, and how often the guard is starved. */
  readonly faultRounds: number;
  readonly starvedRounds: number;
  readonly starts: number;
  readonly warmUpMs: number;
  /** With one connection: how many turns each measurement gets, and how many requests a turn has. */
  readonly turns: number;
  readonly perTurn: number;
  /** With many connections: how many turns each measurement gets, and how long a turn lasts. */
  readonly loadTurns: number;
  readonly loadMs: number;
  readonly fullLoadMs: number;
  /** Guards in one process, from files and in a cluster. */
  readonly guards: readonly number[];
  readonly clusterGuards: readonly number[];
  /** How long processor time at rest is counted, with guards from files and in a cluster. */
  readonly steadyMs: number;
  readonly clusterSteadyMs: number;
  /** Real changes of each kind, one by one. */
  readonly deletes: number;
  /** How often single reviews, and each kind of drain, are measured with both this checkout and the latest release. */
  readonly reviewPairs: number;
  readonly drainPairs: number;
  /** `overload`: the numbers of etcd clusters. With 0 pairs, only this checkout is measured, once. */
  readonly fleets: readonly { readonly clusters: number; readonly pairs: number }[];
  /** `overload`: the same for deletions of pods, and how often this checkout gets the deletions of PVCs. */
  readonly deletionFleets: readonly { readonly clusters: number; readonly pairs: number; readonly claimRuns: number }[];
  /** `overload`: the pairs of evictions on a slow CPU, and of repeated deletions. */
  readonly overloadPairs: number;
  /** `overload`: the pairs of evictions with a distant API server. */
  readonly distantPairs: number;
  /** `overload/pvcs`: the pairs of each burst. */
  readonly claimBurstPairs: number;
  /** `secured`: the numbers of etcd clusters in the burst of deletions, and in the later burst of evictions. */
  readonly securedFleets: { readonly deletions: number; readonly evictions: number };
  readonly hangs: number;
}

/** What the command line asked for. */
export interface Options {
  readonly lengths: Lengths;
  readonly quick: boolean;
  readonly parts: readonly PartName[];
  readonly placement: Placement;
  /** A file for the JSON, `-` for stdout instead of the table; null: none. */
  readonly json: string | null;
  /** The JSON file of an earlier run, to generate the docs from instead of measuring. */
  readonly from: string | null;
}

const FULL: Lengths = {
  etcdsAtOnce: 2,
  scenariosMs: 270_000,
  repeatsMs: 90_000,
  faultRounds: 2,
  starvedRounds: 4,
  starts: 9,
  warmUpMs: 2_000,
  turns: 40,
  perTurn: 25,
  loadTurns: 6,
  loadMs: 700,
  fullLoadMs: 5_000,
  guards: [1, 1_000],
  clusterGuards: [1_000],
  steadyMs: 10_000,
  clusterSteadyMs: 30_000,
  deletes: 50,
  reviewPairs: 16,
  drainPairs: 5,
  fleets: [
    { clusters: 20, pairs: 3 },
    { clusters: 110, pairs: 5 },
    { clusters: 300, pairs: 0 },
  ],
  deletionFleets: [
    { clusters: 40, pairs: 5, claimRuns: 3 },
    { clusters: 110, pairs: 0, claimRuns: 1 },
  ],
  overloadPairs: 5,
  distantPairs: 2,
  claimBurstPairs: 3,
  securedFleets: { deletions: 40, evictions: 110 },
  hangs: 2,
};

const QUICK: Lengths = {
  etcdsAtOnce: 1,
  scenariosMs: 0,
  repeatsMs: 0,
  // The targets allow for the spread of the runs with a PDB, which fewer runs do not show.
  faultRounds: 3,
  starvedRounds: 1,
  starts: 3,
  warmUpMs: 1_000,
  turns: 10,
  perTurn: 15,
  loadTurns: 3,
  loadMs: 400,
  fullLoadMs: 1_500,
  guards: [1, 100],
  clusterGuards: [50],
  steadyMs: 1_000,
  clusterSteadyMs: 10_000,
  deletes: 20,
  reviewPairs: 12,
  drainPairs: 4,
  fleets: [
    { clusters: 20, pairs: 3 },
    { clusters: 110, pairs: 1 },
  ],
  deletionFleets: [{ clusters: 40, pairs: 1, claimRuns: 1 }],
  overloadPairs: 1,
  distantPairs: 1,
  claimBurstPairs: 1,
  securedFleets: { deletions: 40, evictions: 110 },
  hangs: 1,
};

export const USAGE = `Usage: npm run bench -- [--quick] [--only PART,...] [--placement WHERE] [--json [FILE]]
       npm run bench -- --from FILE

Measures what etcd-guard costs, and what it saves etcd's clients. All parts together take
about two hours on two cores.
  --quick              shorter, and so less exact
  --only PART,...      these parts only
  --placement WHERE    apart: load on one CPU, what is compared on another (the default);
                       together: all on one; free: wherever the kernel puts them
  --json [FILE]        writes the results as JSON to FILE after each part, or to stdout in place
                       of the tables
  --from FILE          measures nothing, and generates the docs' passages from the JSON of an earlier run

With UPDATE_DOCS=1 it writes its figures into README.md, docs/reference/performance.md and
docs/dev/benchmark.md. It then also saves the JSON, by default in local/bench.json.
Exit code: 0 all targets were met, 1 a target was missed or a part failed, 2 wrong usage.

Parts:
${Object.entries(PARTS)
  .map(([name, what]) => `  ${name.padEnd(19)}  ${what}`)
  .join('\n')}
`;

interface Draft {
  quick: boolean;
  parts: readonly PartName[];
  placement: Placement;
  json: string | null;
  from: string | null;
}

/** null: the arguments are wrong, or help was asked for. */
export function parseOptions(args: readonly string[]): Options | null {
  const draft: Draft = {
    quick: false,
    parts: PART_NAMES,
    placement: 'apart',
    json: null,
    from: null,
  };
  const rest = [...args];
  for (let arg = rest.shift(); arg !== undefined; arg = rest.shift()) {
    if (!(FLAGS[arg]?.(draft, rest) ?? false)) return null;
  }
  return { ...draft, lengths: draft.quick ? QUICK : FULL };
}

/** Each flag takes its value from the remaining arguments, and returns false if the value is invalid. */
const FLAGS: Readonly<Record<string, (draft: Draft, rest: string[]) => boolean>> = {
  '--quick'(draft) {
    draft.quick = true;
    return true;
  },
  '--only'(draft, rest) {
    const wanted = rest.shift()?.split(',') ?? [];
    draft.parts = PART_NAMES.filter((name) => wanted.some((part) => name === part || name.startsWith(`${part}/`)));
    return wanted.length > 0 && wanted.every((part) => Object.hasOwn(PARTS, part));
  },
  '--placement'(draft, rest) {
    const placement = PLACEMENTS.find((one) => one === rest[0]);
    rest.shift();
    draft.placement = placement ?? draft.placement;
    return placement !== undefined;
  },
  '--from'(draft, rest) {
    draft.from = rest.shift() ?? null;
    return draft.from !== null;
  },
  '--json'(draft, rest) {
    draft.json = rest[0]?.startsWith('-') === false ? (rest.shift() ?? '-') : '-';
    return true;
  },
};
