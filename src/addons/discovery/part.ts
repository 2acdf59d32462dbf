import type { GuardSpec } from '../../cluster/guards/guard-resource.ts';
import type { KeySource } from '../../pods/mounted-file.ts';

/** `spec.members` of an EtcdGuard. */
export type Members = GuardSpec['members'];

/** A fragment of the connection settings of an EtcdGuard. */
export interface Part<Spec = Members> {
  readonly spec: Partial<Spec>;
  /** Notes to show to the user. */
  readonly notes: readonly string[];
  /** What is missing and how to fix it, or null if the fragment is complete. */
  readonly missing: string | null;
}

/** Builds a complete fragment. */
export function told<Spec>(spec: Partial<Spec> = {}, ...notes: readonly string[]): Part<Spec> {
  return { spec, notes, missing: null };
}

/** Builds a fragment for settings that could not be derived, with the reason. */
export function missing<Spec>(why: string): Part<Spec> {
  return { spec: {}, notes: [], missing: why };
}

/** Merges fragments. If any are incomplete, the result has the first one's reason. */
export function joined<Spec>(...parts: readonly Part<Spec>[]): Part<Spec> {
  return {
    spec: Object.assign({}, ...parts.map(({ spec }) => spec)),
    notes: parts.flatMap(({ notes }) => notes),
    missing: parts.find((part) => part.missing !== null)?.missing ?? null,
  };
}

/** Returns a key reference in the format of an EtcdGuard spec. */
export function keyOf({ name, key }: KeySource) {
  return { name, key };
}

/** Returns the names of the Secrets and ConfigMaps that a guard with these settings must read. */
export function namedBy({ tls = {}, auth = {} }: Members) {
  const { ca, cert, keySecret } = tls;
  return {
    secrets: namesOf(ca?.secret, cert?.secret, keySecret, auth.username, auth.password),
    configmaps: namesOf(ca?.configMap, cert?.configMap),
  };
}

function namesOf(...keys: readonly ({ readonly name: string } | undefined)[]): readonly string[] {
  return [...new Set(keys.flatMap((key) => key?.name ?? []))].toSorted();
}
