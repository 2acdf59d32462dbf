import { formatDecimalMemberId } from '../decision/member-id.ts';
import { toCause, type Outcome } from './failure.ts';
import type { MemberRequest } from './member-connection.ts';
import type { EtcdAdministration, MemberEndpoint, Result } from './types.ts';

type Send = <T>(
  endpoint: MemberEndpoint & { readonly address: string },
  request: MemberRequest<T>,
  timeoutMs: number,
) => Promise<Outcome<T>>;

/** A range from the key \0 to the key \0 stands for all keys. */
const ALL_KEYS = { key: Buffer.of(0), range_end: Buffer.of(0), count_only: true, serializable: true };

export function createAdministration(sendOnce: Send): EtcdAdministration {
  async function request<T>(
    { address, ...member }: MemberEndpoint,
    timeoutMs: number,
    send: MemberRequest<T>['send'],
  ): Promise<Result<T>> {
    if (address === null) return { ok: false, cause: { kind: 'NoAddress' } };
    const outcome = await sendOnce({ ...member, address }, { method: null, send }, timeoutMs);
    return outcome.ok ? outcome : { ok: false, cause: toCause(outcome.failure, timeoutMs) };
  }

  return {
    countKeys: (member, timeoutMs) =>
      request(member, timeoutMs, async (client, options) => {
        const { header, count } = await client.kv.range(ALL_KEYS, options);
        return { revision: BigInt(header.revision), keys: BigInt(count) };
      }),
    checkRoot: (member, timeoutMs) => request(member, timeoutMs, (client, options) => client.auth.userList(options)),
    removeMember: (via, id, timeoutMs) =>
      request(via, timeoutMs, (client, options) =>
        client.cluster.memberRemove({ ID: formatDecimalMemberId(id) }, options),
      ),
    addMember: (via, peerUrls, timeoutMs) =>
      request(via, timeoutMs, (client, options) => client.cluster.memberAdd({ peerURLs: [...peerUrls] }, options)),
  };
}
