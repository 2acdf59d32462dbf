import type { IMember, IStatusResponse } from 'etcd3';
import { memberIdFromDecimal, type MemberId } from '../decision/member-id.ts';
import type { ListedMember, ProofAnswer, StatusAnswer } from '../decision/situation.ts';
import type { Failure } from './failure.ts';

/** What a Status that names no member counts as. */
export const WITHOUT_ID: Failure = {
  kind: 'refused',
  words: 'it answers Status without a member id',
  connection: 'fine',
};

// No etcd is as large, and looking through such a list would keep everybody else waiting.
const MAX_MEMBERS = 100;
const MAX_ID = 2n ** 64n - 1n;

/** Reads a Status, which has no list yet; null from something without a member id. */
export function statusIn(status: IStatusResponse): StatusAnswer | null {
  const identity = identityIn(status);
  if (identity === null) return null;
  const raftIndex = BigInt(status.raftIndex);
  return {
    kind: 'status',
    ...identity,
    list: null,
    term: BigInt(status.raftTerm),
    raftIndex,
    appliedIndex: reportsAppliedIndex(status.version) ? BigInt(status.raftAppliedIndex) : raftIndex,
    corrupt: alarmed(status.errors, 'CORRUPT'),
    noSpace: alarmed(status.errors, 'NOSPACE'),
  };
}

/** Who a Status comes from, and whom it names; null from something without a member id. */
export function identityIn(status: IStatusResponse): ProofAnswer['after'] {
  // Typed as always there, but an answer without it is read all the same.
  const header: IStatusResponse['header'] | null = status.header;
  if (header === null) return null;
  const id = idOf(header.member_id);
  const clusterId = idOf(header.cluster_id);
  if (id === null || clusterId === null) return null;
  return { id, clusterId, leader: idOf(status.leader) };
}

/** Reads a member list; null for what no etcd gives: a member without an id, one id twice, more members than any has. */
export function listIn(members: readonly IMember[]): readonly ListedMember[] | null {
  if (members.length > MAX_MEMBERS) return null;
  const list = members.flatMap((member) => {
    const id = idOf(member.ID);
    return id === null ? [] : [listedMember(id, member)];
  });
  // A member that is listed twice would count twice for the quorum.
  const ids = new Set(list.map(({ id }) => id));
  return ids.size === members.length ? list : null;
}

/** Finds the members with an alarm in the server's text, where some versions put two spaces between the fields. */
function alarmed(errors: readonly string[], alarm: string): readonly MemberId[] {
  return errors.flatMap((error) => {
    const match = /memberID:(?<id>\d{1,20})\s+alarm:(?<alarm>\w+)/.exec(error)?.groups;
    const id = match?.['alarm'] === alarm ? idOf(match['id'] ?? '0') : null;
    return id === null ? [] : [id];
  });
}

/** Reads an id; null too for more digits than an id has, as a text may have them. */
function idOf(decimal: string): MemberId | null {
  return BigInt(decimal) > MAX_ID ? null : memberIdFromDecimal(decimal);
}

/**
 * Status has the applied index from 3.4 on. There a 0 is true of a member that has only just
 * joined, which lags; before 3.4 it means nothing, and the committed index has to do.
 */
function reportsAppliedIndex(version: string): boolean {
  return !/^3\.[0-3]\./.test(version);
}

/** A host may have quotes and dollars in it, which a shell would heed. */
const PLAIN_URL = /^https?:\/\/[\w.:[\]-]+$/;

function listedMember(id: MemberId, member: IMember): ListedMember {
  const clientUrls = parsedUrls(member.clientURLs);
  const peerUrls = parsedUrls(member.peerURLs);
  const urls = [...peerUrls, ...clientUrls];
  return {
    id,
    name: member.name,
    learner: member.isLearner,
    peerUrls: peerUrls
      .map((url) => `${url.protocol}//${url.hostname}:${portOf(url)}`)
      .filter((url) => PLAIN_URL.test(url)),
    clientAddresses: [...new Set(clientUrls.map((url) => `${url.hostname}:${portOf(url)}`))],
    hosts: [...new Set(urls.map((url) => url.hostname.replace(/^\[(.*)\]$/, '$1')))],
  };
}

/** Anything but http and https (unix sockets) names no host; what does not parse is left out. */
function parsedUrls(urls: readonly string[]): readonly URL[] {
  return urls.flatMap((text) => {
    const url = URL.parse(text);
    return url?.protocol === 'http:' || url?.protocol === 'https:' ? [url] : [];
  });
}

/** URL hides the port that is its scheme's default. */
function portOf(url: URL): string {
  if (url.port !== '') return url.port;
  return url.protocol === 'https:' ? '443' : '80';
}
