import type { IMember, IStatusResponse } from 'etcd3';
import { parseDecimalMemberId, type MemberId } from '../decision/member-id.ts';
import type { ListedMember, ProofAnswer, StatusAnswer } from '../decision/situation.ts';

// No real cluster is this large, and processing a longer list would block the event loop.
const MAX_MEMBERS = 100;
const MAX_ID = 2n ** 64n - 1n;

/**
 * Matches a CORRUPT alarm that names no member. If etcd can't tell which member is damaged, it raises the alarm for
 * member id 0, and the alarm's text may omit that id.
 */
const CORRUPT_ALARM_WITHOUT_MEMBER = /^(?:memberID:0)?\s*alarm:CORRUPT\b/;

/**
 * Parses a Status response. `memberList` is left null, because Status does not include it. Returns null if the
 * member id or cluster id is missing.
 */
export function parseStatus(status: IStatusResponse): StatusAnswer | null {
  const identity = parseIdentity(status);
  if (identity === null) return null;
  const { raftIndex } = identity;
  return {
    kind: 'status',
    ...identity,
    memberList: null,
    term: BigInt(status.raftTerm),
    appliedIndex: reportsAppliedIndex(status.version) ? BigInt(status.raftAppliedIndex) : raftIndex,
    corrupt: findAlarmedMembers(status.errors, 'CORRUPT'),
    ...(status.errors.some((error) => CORRUPT_ALARM_WITHOUT_MEMBER.test(error)) && {
      hasCorruptAlarmWithoutMember: true,
    }),
    noSpace: findAlarmedMembers(status.errors, 'NOSPACE'),
  };
}

/** Returns the ids and the raft index of a Status response, or null if the member id or cluster id is missing. */
export function parseIdentity(status: IStatusResponse): ProofAnswer['statusAfterRead'] {
  // The type says that the header is always present, but a response can omit it.
  const header: IStatusResponse['header'] | null = status.header;
  if (header === null) return null;
  const id = parseId(header.member_id);
  const clusterId = parseId(header.cluster_id);
  if (id === null || clusterId === null) return null;
  return { id, clusterId, leader: parseId(status.leader), raftIndex: BigInt(status.raftIndex) };
}

/** Parses a member list. Returns null if an id is missing or duplicated, or if the list is implausibly long. */
export function parseMemberList(members: readonly IMember[]): readonly ListedMember[] | null {
  if (members.length > MAX_MEMBERS) return null;
  const list = members.flatMap((member) => {
    const id = parseId(member.ID);
    return id === null ? [] : [toListedMember(id, member)];
  });
  // A member that is listed twice would count twice for the quorum.
  const ids = new Set(list.map(({ id }) => id));
  return ids.size === members.length ? list : null;
}

/** Returns the members that have this alarm. Some etcd versions put two spaces between the fields of the text. */
function findAlarmedMembers(errors: readonly string[], alarm: string): readonly MemberId[] {
  return errors.flatMap((error) => {
    const match = /memberID:(?<id>\d{1,20})\s+alarm:(?<alarm>\w+)/.exec(error)?.groups;
    const id = match?.['alarm'] === alarm ? parseId(match['id'] ?? '0') : null;
    return id === null ? [] : [id];
  });
}

/** Parses a decimal id. Returns null if it is 0 or exceeds 64 bits. A number in an alarm's text can be that large. */
function parseId(decimal: string): MemberId | null {
  return BigInt(decimal) > MAX_ID ? null : parseDecimalMemberId(decimal);
}

/**
 * True if Status reports the applied index, as it does from etcd 3.4 on. In those versions, 0 means that the member has
 * just joined and lags. Older versions always send 0, so the committed index is used instead.
 */
function reportsAppliedIndex(version: string): boolean {
  return !/^3\.[0-3]\./.test(version);
}

/** URLs that are safe in a suggested shell command. A valid host can contain quotes and dollar signs. */
const PLAIN_URL = /^https?:\/\/[\w.:[\]-]+$/;

function toListedMember(id: MemberId, member: IMember): ListedMember {
  const clientUrls = parseHttpUrls(member.clientURLs);
  const peerUrls = parseHttpUrls(member.peerURLs);
  const urls = [...peerUrls, ...clientUrls];
  return {
    id,
    name: member.name,
    learner: member.isLearner,
    peerUrls: peerUrls
      .map((url) => `${url.protocol}//${url.hostname}:${getPort(url)}`)
      .filter((url) => PLAIN_URL.test(url)),
    clientAddresses: [...new Set(clientUrls.map((url) => `${url.hostname}:${getPort(url)}`))],
    hosts: [...new Set(urls.map((url) => url.hostname.replace(/^\[(.*)\]$/, '$1')))],
  };
}

/** Returns the valid http and https URLs. Others, such as unix sockets, have no host. */
function parseHttpUrls(urls: readonly string[]): readonly URL[] {
  return urls.flatMap((text) => {
    const url = URL.parse(text);
    return url?.protocol === 'http:' || url?.protocol === 'https:' ? [url] : [];
  });
}

/** Returns the port. `URL.port` is empty for the default port of the scheme. */
function getPort(url: URL): string {
  if (url.port !== '') return url.port;
  return url.protocol === 'https:' ? '443' : '80';
}
