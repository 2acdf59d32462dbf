/* Reads what etcd's programs print, mostly the lines `"Name" : value` of `etcdctl -w fields`. */
import { ExpectedError } from '../../text/error.ts';
import type { Peer } from '../plan/membership.ts';

export function findField(output: string, name: string): string | undefined {
  return new RegExp(`^"${name}" : (.+)$`, 'm').exec(output)?.[1];
}

export function getText(output: string, name: string): string {
  const value = findField(output, name);
  if (value === undefined) throw new ExpectedError(`etcd's programs have printed no ${name}`);
  return value;
}

export function getNumber(output: string, name: string): number {
  return Number(BigInt(getText(output, name)));
}

export function getId(output: string, name: string): string {
  return BigInt(getText(output, name)).toString(16);
}

/** `keys` is absent if the keys can't be counted: without the required credentials, or during a CORRUPT alarm. */
export function parseContents(output: string) {
  const alarms = [...output.matchAll(/(?:memberID:\s*(\d+)\s+)?alarm:\s*CORRUPT/g)];
  return {
    revision: getNumber(output, 'Revision'),
    corruptIds: alarms.map(([, id = '0']) => BigInt(id).toString(16)),
    ...(findField(output, 'Count') !== undefined && { keys: getNumber(output, 'Count') }),
  };
}

export function parseFingerprint(output: string) {
  return { keys: getNumber(output, 'Count'), hash: getText(output, 'Hash') };
}

/** Returns etcd's error message if it requires credentials or has rejected them. */
export function findLoginError(output: string): string | null {
  return /(etcdserver|auth): (authentication failed|user name|permission denied)[^"\n\\]*/.exec(output)?.[0] ?? null;
}

/** Reads the output of the step `log_in_as_root`. */
export function hasRootWithoutPassword(output: string): boolean {
  return output.includes('password was given for no password user');
}

/** Parses a member list in JSON. It avoids JSON.parse, which would round the 64-bit IDs. */
export function parseMemberList(output: string): readonly Peer[] {
  return [...output.matchAll(/\{"id":(\d+),[^{}]*?"peerURLs":\[((?:"[^"]*",?)*)\]/gi)].map(
    ([, id = '0', urls = '']) => ({
      id: BigInt(id).toString(16),
      urls: listUrls(urls),
    }),
  );
}

/** Reads the peers from the log of the etcd in a sandbox. */
export function parseLoggedPeers(output: string): readonly Peer[] {
  return [...output.matchAll(/"remote-peer-id":"(\w+)","remote-peer-urls":\[((?:"[^"]*",?)*)\]/g)].map(
    ([, id = '0', urls = '']) => ({ id, urls: listUrls(urls) }),
  );
}

function listUrls(quoted: string): readonly string[] {
  return quoted.match(/[^",]+/g) ?? [];
}
