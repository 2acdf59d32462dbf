import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { createDeadline } from '../../src/webhook/admission/deadline.ts';
import { reviewPodRequest } from '../../src/webhook/admission/review.ts';
import { connectEtcd } from '../../src/etcd/connect.ts';
import { deletion } from '../fakes/requests.ts';
import { encodeBytes, encodeNumber, RogueMember } from '../fuzz/rogue-member.ts';
import { Observations, getStatus } from './asking.ts';
import { loadedGuard, createSource } from '../fakes/guards.ts';

const CLUSTER = 99n;
const INDEX = 5_000n;
const nowMs = (): number => performance.now();

/** What a version to come may add anywhere: a field of each wire type. */
const UNKNOWN = Buffer.concat([
  encodeNumber(90, 7n),
  Buffer.from([0xd9, 0x05, 1, 2, 3, 4, 5, 6, 7, 8]), // 91, eight bytes
  encodeBytes(92, encodeBytes(1, 'a message')),
  Buffer.from([0xed, 0x05, 1, 2, 3, 4]), // 93, four bytes
]);

interface Release {
  readonly version: string;
  /** What its StatusResponse has beside what 3.4 has: field numbers of etcd's rpc.proto. */
  readonly added?: readonly Buffer[];
  /** In each message. */
  readonly unknown?: Buffer;
}

const downgradeInfo = encodeBytes(13, Buffer.concat([encodeNumber(1, 1n), encodeBytes(2, '3.5.0')]));
const RELEASES: Readonly<Record<string, Release>> = {
  '3.4': { version: '3.4.23' },
  '3.5': { version: '3.5.16' },
  '3.6': { version: '3.6.16', added: [encodeBytes(11, '3.6.0'), encodeNumber(12, 2_147_483_648n)] },
  // storageVersion follows with a delay.
  '3.6, just upgraded': { version: '3.6.16', added: [encodeNumber(12, 2_147_483_648n)] },
  '3.6, to be downgraded': {
    version: '3.6.16',
    added: [encodeBytes(11, '3.5.0'), encodeNumber(12, 2_147_483_648n), downgradeInfo],
  },
  'to come': { version: '4.0.0', added: [downgradeInfo], unknown: UNKNOWN },
};

/** What a member knows. Zero, empty and false are left out of messages, as protobuf has it. */
interface MemberStatus {
  readonly id: bigint;
  readonly leader: bigint;
  readonly applied?: bigint;
  readonly errors?: readonly string[];
  readonly members: readonly {
    readonly id: bigint;
    readonly address: string;
    readonly learner?: boolean;
  }[];
}

function header(id: bigint, { unknown = Buffer.alloc(0) }: Release): Buffer {
  const fields = [encodeNumber(1, CLUSTER), encodeNumber(2, id), encodeNumber(3, 1n), encodeNumber(4, 2n), unknown];
  return encodeBytes(1, Buffer.concat(fields));
}

function encodeStatus(told: MemberStatus, release: Release): Buffer {
  const { id, leader, applied = INDEX, errors = [], members } = told;
  const isLearner = members.some((member) => member.id === id && member.learner === true);
  return Buffer.concat([
    header(id, release),
    encodeBytes(2, release.version),
    encodeNumber(3, 20_480n),
    ...(leader === 0n ? [] : [encodeNumber(4, leader)]),
    encodeNumber(5, INDEX),
    encodeNumber(6, 2n),
    ...(applied === 0n ? [] : [encodeNumber(7, applied)]),
    ...errors.map((error) => encodeBytes(8, error)),
    encodeNumber(9, 16_384n),
    ...(isLearner ? [encodeNumber(10, 1n)] : []),
    ...(release.added ?? []),
    release.unknown ?? Buffer.alloc(0),
  ]);
}

function listOfRelease({ id, members }: MemberStatus, release: Release): Buffer {
  const { unknown = Buffer.alloc(0) } = release;
  const listed = members.map((member) =>
    Buffer.concat([
      encodeNumber(1, member.id),
      encodeBytes(2, `etcd-${member.id}`),
      encodeBytes(3, `http://etcd-${member.id}.etcd:2380`),
      encodeBytes(4, `http://${member.address}`),
      ...(member.learner === true ? [encodeNumber(5, 1n)] : []),
      unknown,
    ]),
  );
  return Buffer.concat([header(id, release), ...listed.map((one) => encodeBytes(2, one)), unknown]);
}

function setStatus(member: RogueMember, told: MemberStatus, release: Release): void {
  member.answerWith((path) => {
    if (path.endsWith('/Status')) return encodeStatus(told, release);
    if (path.endsWith('/MemberList')) return listOfRelease(told, release);
    return Buffer.concat([header(told.id, release), release.unknown ?? Buffer.alloc(0)]);
  });
}

describe.each(Object.entries(RELEASES))('a member of etcd %s, over the wire,', (_name, release) => {
  let member: RogueMember;
  let etcd: ReturnType<typeof connectEtcd>;

  beforeEach(async () => {
    member = await RogueMember.start();
    etcd = connectEtcd({ tls: null, auth: null }, new Observations());
  });

  afterEach(async () => {
    etcd.close();
    await member.close();
  });

  async function ask(told: Partial<MemberStatus> = {}) {
    const { address } = member;
    const members = [{ id: 1n, address }];
    setStatus(member, { id: 1n, leader: 1n, members, ...told }, release);
    return getStatus(await etcd.ask([{ pod: 'etcd-1', address }], 10_000), 'etcd-1');
  }

  test('has its status and member list parsed completely', async () => {
    const { address } = member;
    expect(await ask()).toStrictEqual({
      kind: 'status',
      id: '1',
      clusterId: '63',
      leader: '1',
      term: 2n,
      raftIndex: INDEX,
      appliedIndex: INDEX,
      corrupt: [],
      noSpace: [],
      memberList: [
        {
          id: '1',
          name: 'etcd-1',
          learner: false,
          peerUrls: ['http://etcd-1.etcd:2380'],
          clientAddresses: [address],
          hosts: ['etcd-1.etcd', '127.0.0.1'],
        },
      ],
    });
  });

  test('reports no leader while there is none', async () => {
    expect(await ask({ leader: 0n, errors: ['etcdserver: no leader'] })).toMatchObject({
      leader: null,
      corrupt: [],
      noSpace: [],
    });
  });

  test('reports alarms', async () => {
    const errors = ['memberID:1 alarm:NOSPACE ', 'memberID:2 alarm:CORRUPT '];
    expect(await ask({ errors })).toMatchObject({ noSpace: ['1'], corrupt: ['2'] });
  });

  test('reports an applied index of 0 as a learner that has just joined', async () => {
    const { address } = member;
    const members = [
      { id: 1n, address, learner: true },
      { id: 2n, address: '127.0.0.1:9' },
    ];
    expect(await ask({ leader: 2n, applied: 0n, members })).toMatchObject({
      leader: '2',
      appliedIndex: 0n,
      memberList: [{ learner: true }, { learner: false }],
    });
  });

  test('proves that it serves reads, and accepts a hand-off', async () => {
    await ask();
    const endpoint = { pod: 'etcd-1', address: member.address };
    const proof = await etcd.prove([endpoint], 10_000);
    expect(proof.get('etcd-1')).toMatchObject({
      served: true,
      statusAfterRead: { id: '1', clusterId: '63', leader: '1' },
    });
    const { memberList } = getStatus(await etcd.ask([endpoint], 10_000), 'etcd-1');
    const [own] = memberList ?? [];
    if (own === undefined) throw new Error('no list');
    await expect(etcd.moveLeader(endpoint, own.id, 10_000)).resolves.toBeUndefined();
  });
});

describe('a cluster in the middle of its own upgrade', () => {
  const STEPS = [
    ['3.4', '3.4', '3.5'],
    ['3.4', '3.5', '3.5'],
    ['3.5', '3.6, just upgraded', '3.6'],
    ['3.6, to be downgraded', '3.5', '3.6, to be downgraded'],
    ['3.6', '3.6', 'to come'],
  ];

  test.each(STEPS)('of %s, %s and %s is judged as any other', async (...names) => {
    const rogues = await Promise.all(names.map(() => RogueMember.start()));
    const members = rogues.map(({ address }, nth) => ({ id: BigInt(nth + 1), address }));
    for (const [nth, rogue] of rogues.entries()) {
      const release = RELEASES[names[nth] ?? ''];
      if (release === undefined) throw new Error(`no release ${names[nth]}`);
      setStatus(rogue, { id: BigInt(nth + 1), leader: 1n, members }, release);
    }
    const addresses = Object.fromEntries(members.map(({ id, address }) => [`etcd-${id}`, address]));
    const etcd = connectEtcd({ tls: null, auth: null }, new Observations());
    const source = createSource(etcd, loadedGuard({ addresses }));
    const judge = async (pod: string): Promise<string> => {
      const deadline = createDeadline(10_000, nowMs(), nowMs);
      const { verdict } = await reviewPodRequest(deletion(pod), { guards: source, nowMs }, deadline);
      return `${verdict.kind} ${verdict.reason}`;
    };
    expect(await judge('etcd-1')).toBe('deny LeaderProtected');
    expect(await judge('etcd-2')).toBe('allow Spared');
    expect(await judge('etcd-3')).toBe('deny QuorumAtRisk');
    source.close();
    await Promise.all(rogues.map((rogue) => rogue.close()));
  });
});
