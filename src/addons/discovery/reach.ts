import type { Member } from '../../cluster/members/member.ts';
import { authenticationOf } from './authentication.ts';
import { CLIENT_PORT, clientUrl, speaksTls } from './client-url.ts';
import type { FoundCluster } from './clusters.ts';
import type { Material } from './material.ts';
import { joined, told, type Part } from './part.ts';
import { beginsAlone } from './peers.ts';
import { mountedTls, tlsOf, type TlsPart } from './tls.ts';
import { UNTRIED, type Trial, type Try } from './trial.ts';

/** The connection settings derived for a cluster, and the result of testing them. */
export interface Reached {
  /** If the settings are incomplete, `doubt` repeats the reason. */
  readonly connection: Part;
  readonly tried: Trial;
  /** Why an EtcdGuard would protect nothing, or null if no reason is known. */
  readonly doubt: string | null;
}

/** True if Secrets must be read to derive the member's connection settings. */
export function needsSecrets(member: Member): boolean {
  const isFromSecret = (member.container.envFrom ?? []).some(
    ({ secretRef }) => secretRef !== undefined,
  );
  return clientUrl(member) === null || speaksTls(member) || isFromSecret;
}

/**
 * Derives connection settings from the pods, and tests them if the members are reachable from here.
 */
export async function reach(etcd: FoundCluster, material: Material, trial: Try): Promise<Reached> {
  const ask = async (connection: Part): Promise<Reached> => {
    if (connection.missing !== null)
      return { connection, tried: UNTRIED, doubt: connection.missing };
    const tried = await trial(etcd, connection.spec);
    return { connection, tried, doubt: doubtOf(etcd.members, tried) };
  };
  // Assume that all members are configured alike.
  const [member] = etcd.members;
  const first = await ask(connectionTo(member, material));
  if (first.tried.kind !== 'refused') return first;
  // The members rejected the derived settings. Try plain HTTP, then the mounted certificates.
  for (const tls of [null, mountedTls(member, material)]) {
    const again = await ask(connectionTo(member, material, tls));
    if (again.tried.kind === 'reached' || again.tried.kind === 'apart') return again;
  }
  return first;
}

/** Derives `spec.members` from a member's pod. `tls` is null for plain HTTP. */
export function connectionTo(
  member: Member,
  material: Material,
  tls: TlsPart | null = speaksTls(member) ? tlsOf(member, material) : null,
): Part {
  const port = clientUrl(member)?.port ?? CLIENT_PORT;
  return joined(
    told(port === CLIENT_PORT ? {} : { port }),
    tls === null ? told() : { ...tls, spec: { tls: tls.spec } },
    authenticationOf(member, material),
  );
}

const NOT_ONE =
  'none of them can stand in for another, so an EtcdGuard would refuse every deletion';

/**
 * Returns why an EtcdGuard would deny every deletion and protect nothing, or null if no reason is
 * known.
 */
function doubtOf(members: readonly Member[], tried: Trial): string | null {
  if (tried.kind === 'reached' && tried.voters > 1) return null;
  if (tried.kind === 'apart') return `${tried.words}: ${NOT_ONE}`;
  if (members.length > 1 && members.every(beginsAlone)) {
    return `each of its pods runs an etcd of its own, without peers (--initial-cluster): ${NOT_ONE}`;
  }
  if (tried.kind === 'reached') return null;
  if (tried.kind === 'refused') {
    return `${tried.words}. Its pods don't show what it wants, so write its EtcdGuard by hand (docs/etcdguard.md)`;
  }
  const [hidden] = members.flatMap(({ settings }) => settings.hidden ?? []);
  return hidden === undefined
    ? null
    : `${hidden} has its settings, and can't be read from here: run init where its members answer, or write its EtcdGuard by hand (docs/etcdguard.md). ${tried.words}`;
}
