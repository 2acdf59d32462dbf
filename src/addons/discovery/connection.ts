import { listOf, recordOf } from '../../text/json.ts';
import { authenticationOf } from './authentication.ts';
import { clientUrl, speaksTls, CLIENT_PORT } from './client-url.ts';
import type { Material } from './material.ts';
import type { Member } from '../../cluster/members/member.ts';
import { joined, NOTHING, type Part } from './part.ts';
import { mountedTls, tlsOf } from './tls.ts';

/**
 * `spec.members`, by one member: they are alike in all. What its pods tell comes first; what else may be true stands
 * behind it, for one that refuses that.
 */
export function connectionsTo(member: Member, material: Material): readonly Part[] {
  const port = clientUrl(member)?.port ?? CLIENT_PORT;
  const told = port === CLIENT_PORT ? NOTHING : { ...NOTHING, spec: { port } };
  const authentication = authenticationOf(member, material);
  const by = (tls: Part): Part => joined(told, tls, authentication);
  return [by(tlsOf(member, material)), by(NOTHING), by(mountedTls(member, material))];
}

/** Whether the content of Secrets says more than the pod does. */
export function needsSecrets(member: Member): boolean {
  const isFromSecret = listOf(member.container['envFrom']).some(
    (entry) => recordOf(entry)['secretRef'] !== undefined,
  );
  return clientUrl(member) === null || speaksTls(member) || isFromSecret;
}
