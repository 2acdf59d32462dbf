declare const memberIdBrand: unique symbol;

/** An etcd member id (uint64) as etcdctl prints it: lower-case hexadecimal without leading zeros. */
export type MemberId = string & { readonly [memberIdBrand]: true };

/** Stands for the leader of a follower whose metrics say only that it has one. No member list has this id. */
export const UNNAMED_LEADER = parseMemberId('ffffffffffffffff');

export function isMemberId(text: string): text is MemberId {
  return /^[1-9a-f][0-9a-f]{0,15}$/.test(text);
}

/** Parses a hexadecimal id as etcdctl prints it. Throws a RangeError for any other input. */
export function parseMemberId(hex: string): MemberId {
  if (!isMemberId(hex)) throw new RangeError(`not a member id: '${hex}'`);
  return hex;
}

/** Parses a decimal id as etcd's API returns it. Returns null for 0, which means "no member". */
export function parseDecimalMemberId(decimal: string): MemberId | null {
  const value = BigInt(decimal);
  return value === 0n ? null : parseMemberId(value.toString(16));
}

/** Returns the id in the decimal form that etcd's API expects. */
export function formatDecimalMemberId(id: MemberId): string {
  return BigInt(`0x${id}`).toString(10);
}
