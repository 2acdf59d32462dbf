/** The parts of the bench, in the order in which they run, and what each measures. `A/B` is a section of part A. */
export const PARTS = {
  clients: "what etcd's clients go through with no protection, a PDB, or etcd-guard",
  startup: 'how soon it is ready',
  one: 'latency at one connection, and the cost of a start script',
  load: 'rate and latency at 1, 32 and 256 connections',
  apiserver: "deletions, evictions and a node's drain in the default installation",
  overload: 'evictions and deletions in up to 300 etcd clusters at once, at a replica that is short of CPU',
  'overload/pvcs': "only that part's deletions of hundreds of other workloads' PVCs",
  secured: 'reviews, CPU at rest and bursts for secured etcd clusters, by their metrics and over gRPC',
  hang: 'reviews while one of five members hangs',
  crowd: 'reviews of hundreds of etcd clusters at once',
  growth: '1 and 1,000 EtcdGuards in one process, from a file',
  'growth-cluster': '1,000 EtcdGuards from a real API server',
  'auto-protect': '500 etcd clusters under auto-protect, 100 of them in a namespace with 3,000 other pods',
} as const;

export type PartName = keyof typeof PARTS;

// oxlint-disable-next-line typescript/no-unsafe-type-assertion -- its own keys
export const PART_NAMES = Object.keys(PARTS) as readonly PartName[];
