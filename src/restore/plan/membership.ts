/*
 * Finds the members of the etcd cluster that run outside the StatefulSet. After a restore, they would continue as a
 * separate cluster.
 */

/** An entry of a member list. Entries from --initial-cluster have no ID. */
export interface Peer {
  readonly id?: string;
  readonly name?: string;
  readonly urls: readonly string[];
}

/** A pod of the StatefulSet. */
export interface OwnMember {
  readonly pod: string;
  readonly peerUrls: string;
  /** Unknown if the volume is empty, or was not read. */
  readonly memberId: string | undefined;
}

export function parseInitialCluster(value: string): readonly Peer[] {
  return [...value.matchAll(/([^=,]+)=([^,]+)/g)].map(([, name = '', url = '']) => ({ name, urls: [url] }));
}

/** Returns the peer URLs of the members that are not pods of the StatefulSet. */
export function listOutsideUrls(peers: readonly Peer[], members: readonly OwnMember[]): readonly string[] {
  const outside = peers.filter((peer) => !members.some((member) => isSameMember(peer, member)));
  return [...new Set(outside.flatMap(({ urls }) => urls))];
}

/**
 * Unless a URL matches exactly, the member ID decides if it is known. URLs can be spelled in several ways, and a
 * StatefulSet in another namespace can have the same pod names.
 */
function isSameMember({ id, name, urls }: Peer, { pod, peerUrls, memberId }: OwnMember): boolean {
  if (urls.some((url) => peerUrls.split(',').includes(url))) return true;
  if (id !== undefined && memberId !== undefined) return id === memberId;
  return name === pod || urls.some((url) => URL.parse(url)?.hostname.split('.')[0] === pod);
}
