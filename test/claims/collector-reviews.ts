import { decideClaim, type ClaimFacts } from '../../src/claims/table.ts';
import { decide } from '../../src/decision/decide.ts';
import type { Situation } from '../../src/decision/situation.ts';
import { buildCluster, getId } from '../decision/described-cluster.ts';
import { parse } from '../decision/dsl.ts';

/** What stays the same during an exploration. */
export interface Setting {
  readonly user: string;
  readonly shutdown: 'Allow' | 'Deny';
  /** A custom resource controls the pods and claims. */
  readonly isOwned: boolean;
  readonly storage: 'claims' | 'emptyDirs';
  /** The claims have deletion protection. */
  readonly isProtected?: boolean;
}

/** A member, as a review reads it. */
export interface Reading {
  readonly pod: 'ready' | 'unready' | 'down' | 'gone';
  /** `doomed`: its claim is Terminating. */
  readonly data: 'kept' | 'doomed' | 'lost';
  readonly isReserved: boolean;
}

/** What a review has learned about a member. */
export interface Finding extends Reading {
  readonly answers: boolean;
}

/** The target is the first of the findings. */
export type Judge = (takes: 'pod' | 'claim', findings: readonly Finding[]) => boolean;

/** Returns a function that tells whether the real tables allow a deletion. It remembers their verdicts. */
export function createJudge(setting: Setting): Judge {
  const verdicts = new Map<string, boolean>();
  return (takes, findings) => {
    const [target, ...others] = findings.map((one) => Object.values(one).join());
    const key = [takes, target, ...others.sort()].join(' ');
    const verdict = verdicts.get(key) ?? review(setting, takes, findings);
    verdicts.set(key, verdict);
    return verdict;
  };
}

function review(setting: Setting, takes: 'pod' | 'claim', findings: readonly Finding[]): boolean {
  const cluster = buildCluster(parse(describe(setting, findings)));
  // A leader would be refused, so another member than the target leads.
  const [, second] = select(findings, (finding) => finding.answers);
  const leader = second === undefined ? null : getId(second);
  let { answers, proof } = cluster.situation;
  for (;;) {
    const situation = { ...cluster.situation, answers, proof };
    const { kind } =
      takes === 'pod'
        ? decide(situation)
        : decideClaim({ ...situation, claim: buildClaim(situation, findings, setting) });
    if (kind === 'ask') answers = cluster.answers(leader);
    else if (kind === 'prove') proof = cluster.proof(leader);
    else return kind === 'allow';
  }
}

/** Returns the review of member a in the words of test/decision/dsl.ts. */
function describe({ user, shutdown, isOwned, storage }: Setting, findings: readonly Finding[]) {
  const lists = {
    pods: select(findings, ({ pod }) => pod !== 'gone'),
    ready: select(findings, ({ pod }) => pod === 'ready'),
    silent: select(findings, ({ answers }) => !answers),
    losing: select(findings, ({ data }) => data === 'doomed'),
    reserved: select(findings, ({ isReserved }) => isReserved),
  };
  const flags = {
    owned: isOwned,
    emptyDir: storage === 'emptyDirs',
    containersDown: findings[0]?.pod === 'down',
    claimGoes: findings[0]?.data === 'doomed',
  };
  return [
    `delete user=${user} shutdown=${shutdown} voters=(a,b,c) target=a`,
    ...Object.entries(lists).map(([word, names]) => `${word}=(${names.join()})`),
    ...Object.entries(flags).flatMap(([word, isSet]) => (isSet ? [word] : [])),
  ].join(' ');
}

function select(findings: readonly Finding[], test: (finding: Finding) => boolean): string[] {
  return findings.flatMap((finding, at) => (test(finding) ? ['abc'.charAt(at)] : []));
}

/** Returns the facts that src/claims/read-claim.ts reads for the claim of member a. */
function buildClaim({ target, pods }: Situation, findings: readonly Finding[], { isProtected }: Setting): ClaimFacts {
  return {
    namespace: target.namespace,
    name: 'data-a',
    terminating: false,
    hasNoVolume: false,
    isVolumeLost: false,
    breakGlass: null,
    pods: ['a'],
    dataAlreadyLost: false,
    noSignOfEtcd: false,
    dataRecord: { member: getId('a'), clusterId: 'c1d2', raftIndex: 100_000n },
    ...(target.customOwner && { customOwner: target.customOwner }),
    ...(findings[0]?.pod === 'gone' && { unused: true }),
    ...(pods.length === 0 && { shutDown: true }),
    ...(isProtected && { protectedBy: { namespace: 'default', name: 'etcd', managedBy: null } }),
  };
}
