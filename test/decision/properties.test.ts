import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { needsSuccessor, decide, getClusterView } from '../../src/decision/decide.ts';
import type { MemberId } from '../../src/decision/member-id.ts';
import { parseMemberId } from '../../src/decision/member-id.ts';
import { formatOperatorWarning } from '../../src/decision/operator.ts';
import { isAllowedAsOperator } from '../../src/decision/operator.ts';
import type { Answer, ListedMember, ProofAnswer, Situation, StatusAnswer } from '../../src/decision/situation.ts';
import type { Allow, Verdict } from '../../src/decision/verdict.ts';
import { conclude } from './conclude.ts';
import { metricsScenes, scenes, type Scene } from './random-situation.ts';
import { countCases } from '../fuzz/random.ts';

const RUNS = countCases(3_000);

function assertAlways(holds: (scene: Scene) => void): void {
  fc.assert(fc.property(scenes, holds), { numRuns: RUNS });
}

function getVerdict(scene: Scene): Verdict {
  return conclude(scene).verdict;
}

describe('every decision', () => {
  test('ends in a verdict within four steps, and never throws', () => {
    assertAlways((scene) => {
      expect(conclude(scene).steps.length).toBeLessThanOrEqual(4);
    });
  });

  test('is deterministic, and does not change its input', () => {
    assertAlways((scene) => {
      const before = structuredClone(scene.situation);
      expect(decide(scene.situation)).toEqual(decide(scene.situation));
      expect(scene.situation).toEqual(before);
    });
  });

  test('allows in one line, refuses with a next step, and warns in at most 256 characters', () => {
    assertAlways((scene) => {
      const { kind, message, warnings } = getVerdict(scene);
      expect(message).toMatch(kind === 'allow' ? /^.+$/ : /^(.+\w\)*\.\n)+Next: \w/);
      for (const text of [...message.split(/\n(?: {2})?/), ...warnings])
        expect(text).not.toMatch(/[\r\n\p{Cc}]| {2}|undefined|null|\?/u);
      // An operator's warning quotes a refusal, whose list of causes the response cuts off.
      const ownWarnings = warnings.filter((text) => !text.startsWith(formatOperatorWarning('')));
      expect(ownWarnings.filter(({ length }) => length > 256)).toEqual([]);
    });
  });

  test('asks for proof from pods that it knows, once each', () => {
    assertAlways((scene) => {
      const decision = decide({ ...scene.situation, answers: scene.answers });
      if (decision.kind !== 'prove') return;
      expect(decision.pods).not.toEqual([]);
      expect(new Set(decision.pods).size).toBe(decision.pods.length);
      const known = new Set(scene.situation.pods.map(({ name }) => name));
      expect(decision.pods.filter((pod) => !known.has(pod))).toEqual([]);
      expect(decision.pods.filter((pod) => scene.answers.get(pod)?.kind !== 'status')).toEqual([]);
    });
  });
});

describe('every decision by metrics', () => {
  test('refuses with a next step, and mentions nothing that needs credentials or that metrics lack', () => {
    const property = fc.property(metricsScenes, (scene) => {
      const { kind, message, warnings } = getVerdict(scene);
      expect(message).toMatch(kind === 'allow' ? /^.+$/ : /^(.+\w\)*\.\n)+Next: \w/);
      expect([message, ...warnings].join('\n')).not.toMatch(
        /undefined|null|\?|f{16}|\bterm\b|cluster id|spec\.members(?!\.voters)|handoff|etcd-guard replace/,
      );
    });
    fc.assert(property, { numRuns: RUNS });
  });
});

describe('a cordoned node', () => {
  test('affects a decision only when a successor is chosen', () => {
    const counted = { handOff: 0, other: 0 };
    assertAlways(({ situation, answers, proof }) => {
      const asked = { ...situation, answers };
      for (const at of [situation, asked, { ...asked, proof }]) {
        const decision = decide(at);
        counted[decision.kind === 'handOff' ? 'handOff' : 'other'] += 1;
        if (needsSuccessor(at)) continue;
        expect(decision.kind).not.toBe('handOff');
        const pods = at.pods.map((pod) => ({ ...pod, cordoned: !pod.cordoned }));
        expect(decide({ ...at, pods })).toEqual(decision);
      }
    });
    expect(counted.handOff).toBeGreaterThan(0);
    expect(counted.other).toBeGreaterThan(0);
  });
});

describe('renaming pods and member ids', () => {
  test('changes nothing else in a verdict', () => {
    assertAlways((scene) => {
      const original = getVerdict(scene);
      const renamed = getVerdict(renameScene(scene));
      expect(renamed).toEqual({
        ...original,
        member: original.member === null ? null : renameId(original.member),
        message: renameText(original.message),
        warnings: original.warnings.map(renameText),
        ...('successor' in original && { successor: renameText(original.successor ?? '') }),
      });
    });
  });
});

/** Keeps the order, by which ties are broken. */
function renamePod(pod: string): string {
  return pod === '' ? '' : pod.replace('etcd-', 'db-member-');
}

function renameId(id: MemberId): MemberId {
  return parseMemberId(`7${id}`);
}

function renameText(text: string): string {
  return (
    text
      .replaceAll(/\betcd-(?=\d)/g, 'db-member-')
      .replaceAll(/(?<=^StatefulSet |scale statefulset )etcd\b/g, 'db-member')
      // The cluster id c1 looks like a member id.
      .replaceAll(/(?<!answer have |cluster id )\b(?=(?:[a-f]1|1[0-2]1)\b)/g, '7')
  );
}

function renameScene({ situation, answers, proof }: Scene): Scene {
  const renameEntries = <T>(map: ReadonlyMap<string, T>, of: (value: T) => T): Map<string, T> =>
    new Map([...map].map(([pod, value]) => [renamePod(pod), of(value)]));
  const { target, pods, reservations } = situation;
  // A StatefulSet's pods are named after it.
  const statefulSet = target.scaledToZero && { scaledToZero: { ...target.scaledToZero, name: 'db-member' } };
  return {
    situation: {
      ...situation,
      target: { ...target, ...statefulSet, name: renamePod(target.name) },
      pods: pods.map((pod) => ({ ...pod, name: renamePod(pod.name) })),
      reservations: reservations.map((entry) => ({
        ...entry,
        pod: renamePod(entry.pod),
        handOffTo: entry.handOffTo === null ? null : renameId(entry.handOffTo),
      })),
    },
    answers: renameEntries(answers, renameAnswer),
    proof: renameEntries(proof, renameProof),
  };
}

function renameAnswer(answer: Answer): Answer {
  if (answer.kind !== 'status') return answer;
  return {
    ...answer,
    id: renameId(answer.id),
    memberList: answer.memberList?.map((m) => ({ ...m, id: renameId(m.id), name: renamePod(m.name) })) ?? null,
    leader: answer.leader === null ? null : renameId(answer.leader),
    corrupt: answer.corrupt.map(renameId),
  };
}

function renameProof(proof: ProofAnswer): ProofAnswer {
  const { statusAfterRead } = proof;
  if (statusAfterRead === null) return proof;
  const leader = statusAfterRead.leader === null ? null : renameId(statusAfterRead.leader);
  return {
    ...proof,
    statusAfterRead: { ...statusAfterRead, id: renameId(statusAfterRead.id), leader },
  };
}

/** What the scene's sound voters agree on: the list and leader of the first pod that is sound. */
function findSoundAnswer({ situation, answers }: Scene): StatusAnswer | null {
  for (const { name } of situation.pods) {
    const answer = answers.get(name);
    if (answer?.kind === 'status' && answer.memberList !== null && answer.leader !== null) return answer;
  }
  return null;
}

/** Under `quorum: Warn` all remaining members have to give the proof, so more healthy members can make it harder. */
function isEnforced({ situation: { guards } }: Scene): boolean {
  return guards[0]?.policy.quorum !== 'Warn';
}

/** A member that is about to go is not asked for proof, and so can't say that the target leads. */
function isTargetNamed({ situation: { target }, answers, proof }: Scene): boolean {
  const own = answers.get(target.name);
  const ids = new Set([...proof.values()].map(({ statusAfterRead }) => statusAfterRead?.leader));
  return own?.kind !== 'status' || ids.has(own.id);
}

/**
 * Two pods may answer as one member. If either goes, the member is no longer healthy, and etcd's own quorum
 * is enough to let the other go.
 */
function canBeTargetsMember(pod: string, { situation, answers }: Scene): boolean {
  const { target } = situation;
  if (pod === target.name) return true;
  const view = getClusterView({ ...situation, answers });
  const ids = new Set(view?.candidateMemberIds(target.name).filter((id) => id !== null));
  return view?.candidateMemberIds(pod).some((id) => id !== null && ids.has(id)) ?? false;
}

describe('monotonicity', () => {
  /**
   * A voter other than the target, known by its own pod alone, that did not answer, now answers, is
   * sound in every respect, and can prove it. Identities stay what they were, since its pod matches
   * it by address and name already. What was allowed for want of knowledge (unknown: Allow) may
   * be refused once more is known.
   */
  test('a healthier bystander never turns allow into deny', () => {
    assertAlways((scene) => {
      const before = getVerdict(scene);
      const better = withRecovered(scene);
      if (before.kind !== 'allow' || better === null || !isEnforced(scene)) return;
      if (before.reason === 'Unverifiable') return;
      expect(getVerdict(better)).toMatchObject({ kind: 'allow' });
    });
  });

  test('more reservations or terminating pods of others never turn deny into allow', () => {
    assertAlways((scene) => {
      const before = getVerdict(scene);
      if (before.kind !== 'deny' || !isEnforced(scene) || isTargetNamed(scene)) return;
      const { pods, reservations } = scene.situation;
      for (const { name } of pods.filter((pod) => !canBeTargetsMember(pod.name, scene))) {
        const entry = {
          pod: name,
          isForTarget: false,
          ageMs: 1,
          reason: 'Spared',
          handOffTo: null,
        } as const;
        const reserved = { ...scene.situation, reservations: [...reservations, entry] };
        const going = pods.map((pod) => (pod.name === name ? { ...pod, terminating: true } : pod));
        for (const situation of [reserved, { ...scene.situation, pods: going }]) {
          expect(getVerdict({ ...scene, situation })).toMatchObject({ kind: 'deny' });
        }
      }
    });
  });
});

/** The first silent bystander recovers; null if there is none that is plainly its own member. */
function withRecovered(scene: Scene): Scene | null {
  const { situation, answers, proof } = scene;
  const model = findSoundAnswer(scene);
  const silent = situation.pods.filter(
    ({ name }) => name !== situation.target.name && answers.get(name)?.kind === 'silent',
  );
  const plain = silent.flatMap((pod) =>
    (model?.memberList ?? []).filter((m) => isPlainly(m, pod, scene)).map((member) => ({ pod, member })),
  );
  const [found] = plain;
  if (found === undefined || model === null) return null;
  const { pod, member } = found;
  const sound: StatusAnswer = {
    ...model,
    id: member.id,
    appliedIndex: model.raftIndex,
    corrupt: [],
  };
  const statusAfterRead = { ...sound, raftIndex: 100_000n };
  return {
    situation,
    answers: new Map([...answers, [pod.name, sound]]),
    proof: new Map([...proof, [pod.name, { served: true, statusAfterRead, cause: null }]]),
  };
}

/** By address and by name, and no other pod or member has anything to do with either. */
function isPlainly(
  member: ListedMember,
  pod: Pick<Situation['pods'][number], 'name' | 'address' | 'hosts'>,
  { situation, answers }: Scene,
): boolean {
  const others = situation.pods.filter(({ name }) => name !== pod.name);
  return (
    !member.learner &&
    member.name === pod.name &&
    member.clientAddresses.some((address) => address === pod.address) &&
    !others.some(
      ({ name, address, hosts }) =>
        address === pod.address ||
        hosts.some((host) => member.hosts.includes(host)) ||
        isAnswerFrom(answers.get(name), member.id),
    )
  );
}

function isAnswerFrom(answer: Answer | undefined, id: MemberId): boolean {
  return answer?.kind === 'status' && answer.id === id;
}

/** True for the rows that allow, or may allow, the deletion of a healthy voter. */
function needsProof(verdict: Verdict): verdict is Allow {
  return verdict.kind === 'allow' && ['Spared', 'NothingToLose'].includes(verdict.reason);
}

describe('safety, checked against the raw answers', () => {
  test('a deletion allowed by row `unhealthy-voter` or `healthy-follower` leaves a quorum that has proven itself', () => {
    assertAlways((scene) => {
      const { verdict, at } = conclude(scene);
      if (!needsProof(verdict)) return;
      const [guard] = at.guards;
      const { member } = verdict;
      const seen = [...(at.answers ?? [])].flatMap(([pod, a]) => (a.kind === 'status' ? [{ pod, a }] : []));
      const counted = seen.map(({ a: { memberList } }) => memberList).filter((list) => list !== null);
      const witnesses = counted.map((list) => {
        const voters = list.filter(({ learner, id }) => !learner && id !== member);
        const total = list.filter(({ learner }) => !learner).length;
        const leaders = list.map(({ id }) => id);
        const best = Math.max(...leaders.map((leader) => countProven({ at, seen, voters, leader })), 0);
        return best - Math.floor(total / 2);
      });
      expect(guard?.policy.quorum === 'Warn' ? 1 : Math.max(...witnesses)).toBeGreaterThan(0);
    });
  });

  test('no row after row `unverifiable` allows deleting the leader, except in a dry run or as a sole voter under Warn', () => {
    assertAlways((scene) => {
      const { verdict, at } = conclude(scene);
      const rows = ['NotAMember', 'Learner', 'NothingToLose', 'QuorumAtRisk', 'Spared'];
      if (verdict.kind === 'deny' || at.request.dryRun || !rows.includes(verdict.reason)) return;
      // The operator may take the leader. If its pod may be another member, too, the reason can be that member's.
      if (isAllowedAsOperator(at)) return;
      const own = at.answers?.get(at.target.name);
      const id = own?.kind === 'status' ? own.id : verdict.member;
      const warns = at.guards[0]?.policy.quorum === 'Warn' && verdict.reason === 'QuorumAtRisk';
      const led = findListsOfLeader(at, id).filter((voters) => !warns || voters.length > 1);
      expect(led).toEqual([]);
    });
  });
});

/** Returns the voter lists in which a majority, by its own list, names this member as leader. */
function findListsOfLeader(at: Situation, id: MemberId | null): readonly (readonly ListedMember[])[] {
  const statuses = [...(at.answers ?? [])].flatMap(([, a]) => (a.kind === 'status' ? [a] : []));
  return statuses.flatMap(({ memberList, clusterId }) => {
    const voters = (memberList ?? []).filter(({ learner }) => !learner);
    const naming = statuses.filter(
      (a) => a.memberList?.length === memberList?.length && a.clusterId === clusterId && a.leader === id,
    );
    const named = voters.filter((voter) => naming.some((a) => a.id === voter.id));
    const isVoter = voters.some((voter) => voter.id === id);
    return isVoter && named.length * 2 > voters.length ? [voters] : [];
  });
}

/** How many of these voters answered, then served a read, and name this leader before and after. */
function countProven(of: {
  readonly at: Situation;
  readonly seen: readonly { readonly pod: string; readonly a: StatusAnswer }[];
  readonly voters: readonly ListedMember[];
  readonly leader: MemberId;
}): number {
  const { at, seen, voters, leader } = of;
  const good = seen.filter(({ pod, a }) => {
    const proof = at.proof?.get(pod);
    const still = proof?.statusAfterRead?.leader === leader && proof.statusAfterRead.id === a.id;
    return a.leader === leader && proof?.served === true && still;
  });
  return voters.filter(({ id }) => good.some(({ a }) => a.id === id)).length;
}
