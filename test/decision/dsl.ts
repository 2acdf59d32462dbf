/**
 * One line of text describes a cluster and a request for one of its pods:
 *
 *   delete voters=(a*,b,c) silent=(c:noRoute) target=b
 *
 * Words are flags or `key=value`; a value is a word, a "quoted text" or a (list) of either, whose
 * items may carry a value of their own after a colon. Members and pods are single lower-case letters;
 * pod `a` runs member `a`, which lists itself under that name and host, unless something else is said.
 */
export interface Item {
  readonly name: string;
  readonly value: string | null;
}

/** A parsed description: flags have no items. */
export interface Description {
  readonly verb: 'delete' | 'evict';
  readonly words: ReadonlyMap<string, readonly Item[]>;
}

/** All words that a description may use, with what they mean. */
export const VOCABULARY: Readonly<Record<string, string>> = {
  target: 'the pod that would go',
  voters: 'voting members; a star marks the one that all name leader',
  learners: 'members without a vote',
  pods: 'pods of the guard, where they are not one for each member',
  silent: 'pods that do not answer, with a cause from described-cluster.ts',
  ended: 'pods that do not answer as their container has ended, lately or (lasting) for minutes',
  refusing: 'pods that refuse Status, with the words of etcd',
  rejects: 'pods that reject the tls or the login of the guard',
  names: 'pods that name another leader, or none; * for all',
  lists: 'pods that give another list: a+b+~c with ~ for a learner, or none',
  cluster: 'pods that answer with another cluster id',
  ids: 'pods that answer with the id of another member',
  address: 'pods asked at the address of another member, or none',
  hosts: 'pods with other hosts: a+b, or none',
  urls: 'members that list the host and client URL of another',
  named: 'members with another name, "" for none',
  terminating: 'other pods with a deletionTimestamp',
  forced: 'pods that run with --force-new-cluster',
  cordoned: 'pods on cordoned nodes',
  outdated: 'pods whose StatefulSet has a newer template',
  newest: 'pods that were created after the others',
  reserved: 'other pods with a live reservation, with its age',
  candidate: 'a reservation that hands leadership over: pod:member',
  own: "the target's own reservation, by age",
  ownReason: 'the reason of that reservation',
  ownCandidate: 'the member that it hands leadership to',
  lag: 'entries that members are behind',
  index: 'the raft index of members, in place of 100000',
  corrupt: 'members with a CORRUPT alarm',
  corruptBy: 'the only pods that tell of it',
  hasCorruptAlarmWithoutMember: 'there is a CORRUPT alarm that names no member',
  recorded: 'pods whose volume has a record, with its raft index; members answer with 100000',
  recordedCluster: 'the cluster id of these records, if it is another',
  ready: 'pods that are Ready, and for how long',
  unready: 'pods that are not Ready',
  unused: "no pod uses the target's claim",
  sharedWith: "other pods that use the target's claim",
  protected: "deletion protection keeps the target's claim",
  recordedMember: 'the member of these records, if it is another and is marked as removed',
  markedRemoved: "the record of the target's claim says that its member was removed",
  volumeLost: "the target's claim is in phase Lost",
  noSpace: 'members with a NOSPACE alarm',
  leader: 'policy.leader',
  handOff: 'policy.handOff',
  exempt: 'policy.exempt',
  quorum: 'policy.quorum',
  disposable: 'policy.deletionProtection is false',
  unknown: 'policy.unknown',
  expected: 'how many voters are expected, where the cluster has lost some',
  maxLag: 'policy.maxRaftLag',
  user: 'who asks',
  groups: 'the groups of who asks',
  dryRun: 'the request is a dry run',
  precondition: 'uid precondition of the request: own or other',
  propagation: 'the request has a propagationPolicy',
  noUid: "the pod's uid is not known",
  breakGlass: 'the break-glass annotation',
  until: 'the break-glass-until annotation; it is noon of 2026-01-15 UTC',
  going: 'the target has a deletionTimestamp',
  mirror: 'the target is a mirror pod',
  unscheduled: 'the target has no node',
  finished: 'the target is Succeeded or Failed',
  containersDown: "the target's node is Ready and its containers are not running",
  outOfService: 'the same, since its node is out of service',
  neverRan: 'what has never run in the target: anything, or only etcd',
  lostNode: "the target's Node is not Ready",
  readyNode: "the target's Node was read, and is Ready",
  barePods: 'no StatefulSet owns the pods',
  onlyClaims: 'each writable mount of the target is a PVC that outlives it',
  keepsMounts: 'the target mounts a PVC, and each of its writable mounts outlives it',
  hostPath: "the target's data is on a hostPath",
  emptyDir: "the target's data is on an emptyDir",
  ephemeralVolume: "the target's data is on a generic ephemeral volume",
  dataUntold: "why it can't be told where the target's data is",
  claimGoes: "the claim of the target's data is being deleted",
  claimUnread: 'the same claim, if it can not be read',
  losing: 'other pods whose claims are being deleted',
  keptFromCollector: 'pods whose claims have a deleted owner, and are kept by deletion protection',
  looksLikeEtcd: 'the target is labelled as etcd',
  noSign: 'nothing in the target hints at etcd',
  usesTls: 'the guard connects with TLS',
  https: 'pods whose spec shows TLS on the client port; the others show none',
  peerHttps: 'pods whose spec shows TLS on the peer port; the others show none, and the member list has none',
  lacksSecrets: 'auto-protect made the guard, and may not read Secrets',
  neverSawQuorum: 'the guard has never seen a quorum',
  justHealthy: 'the status says that all voters were healthy a moment ago',
  hadOneVoter: 'the status says that the cluster has one voter',
  replicas: 'replicas of the StatefulSet etcd, if it was read',
  recreating: 'that StatefulSet has updateStrategy Recreate and outdated pods',
  peers: 'members with another host in their peer URL',
  misconfigured: 'why etcd can not be asked',
  guards: 'how many guards select the target',
  suspended: 'how many of these guards are suspended; all without a number',
  shutdown: 'policy.shutdown of the first guard',
  owned: 'a custom resource controls the target',
  caller: 'what the check for its operator finds: operator, administrator, other or failed',
  setGoes: 'the StatefulSet of the target is deleted',
  atZero: 'the StatefulSet etcd of the target is scaled to 0',
  recreated: 'the StatefulSet of the target recreates it',
  standIns: 'the pods stand for members that run on their nodes',
  pending: 'stand-ins that do not run',
  restart: 'an update that restarts etcd in its pod',
  fromFile: 'the guard comes from a file, and its addresses name its pods',
  proofs:
    'pods whose proof fails: unserved, noStatus, leaderless, renamed, otherCluster, late, or a member that they name',
  outOfTime: 'time runs out: now, or after the answers',
  ledger: 'the reservation can not be written, with a cause',
  move: 'the hand-off: fails (with a cause), hangs, unconfirmed, leaderless, or unclear (nobody answers after it)',
  metrics: 'etcd is asked by its metrics, whose member list is exact or estimated',
  connected: 'by metrics: members that work, although their pods are silent or missing',
  disconnected: 'by metrics: members that answer, and are connected to no peer',
  cut: 'by metrics: members that report no connection to some peers: b:c+d',
  formerly: 'by metrics: pods in which the status has recorded another member',
  removed: 'by metrics: former members, which are still among the disconnected peers',
  unhealthy: 'by metrics: pods whose /health fails; * for all',
  unnamed: 'by metrics: pods whose member the status does not name',
  skipped: 'by metrics: pods that are not asked, because they have timed out earlier in the review',
  message: 'the message is part of what is expected',
};

/** Reads one description; throws an Error that says where and what was expected. */
export function parse(text: string): Description {
  const [verb, ...words] = split(text, ' ');
  if (verb !== 'delete' && verb !== 'evict') {
    throw new Error(`'${text}' has to begin with 'delete' or 'evict'`);
  }
  const parsed = new Map<string, readonly Item[]>();
  for (const word of words) {
    const [key = ''] = word.split('=', 1);
    if (VOCABULARY[key] === undefined) {
      throw new Error(`'${key}' in '${text}' is none of: ${Object.keys(VOCABULARY).join(', ')}`);
    }
    if (parsed.has(key)) throw new Error(`'${key}' is given twice in '${text}'`);
    parsed.set(key, word === key ? [] : parseItems(word.slice(key.length + 1)));
  }
  return { verb, words: parsed };
}

function parseItems(value: string): readonly Item[] {
  const inner = value.startsWith('(') ? value.slice(1, -1) : value;
  if (inner === '') return [];
  return split(inner, ',').map((item) => {
    if (!value.startsWith('(')) return { name: unquote(item), value: null };
    const [name = '', ...rest] = split(item.trim(), ':');
    return { name: unquote(name), value: rest.length === 0 ? null : unquote(rest.join(':')) };
  });
}

function unquote(text: string): string {
  if (!text.startsWith('"')) return text;
  if (text.length < 2 || !text.endsWith('"')) throw new Error(`no closing quote after ${text}`);
  return text
    .slice(1, -1)
    .replaceAll(String.raw`\n`, '\n')
    .replaceAll(String.raw`\e`, '\u001B');
}

/** Splits at a separator that stands outside quotes and parentheses. */
function split(text: string, at: ' ' | ',' | ':'): readonly string[] {
  const quoted = '"[^"]*"';
  const piece = new RegExp(`(?:${quoted}|\\((?:${quoted}|[^()"])*\\)|[^${at}"()])+`, 'g');
  const left = text.replaceAll(piece, '').replaceAll(at, '');
  if (left !== '') throw new Error(`a quote or parenthesis is not closed in '${text}'`);
  return text.match(piece) ?? [];
}
