import type { EtcdGuard } from '../../kubernetes/guards/guard-resource.ts';
import type { MembersSpec } from '../spec-fragment.ts';

/**
 * Returns the discovered connection settings, except where the existing EtcdGuard has a `secretName`. Only users set
 * that field, and the API server would reject an apply that adds the discovered keys next to it.
 */
export function keepUserSecrets(discovered: MembersSpec, existing: EtcdGuard | undefined) {
  const { tls, auth } = existing?.spec.members ?? {};
  const kept = {
    ...(discovered.tls !== undefined && tls?.secretName !== undefined && { tls }),
    ...(auth?.secretName !== undefined && { auth }),
  };
  const notes = Object.entries(kept).map(
    ([field, { secretName }]) =>
      `its EtcdGuard keeps Secret ${secretName} in spec.members.${field}, which init has not tested. To use the settings of its pods instead, remove that field and run init again`,
  );
  return { members: { ...discovered, ...kept }, notes };
}
