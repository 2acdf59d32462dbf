import type { GuardSpec } from '../kubernetes/guards/guard-resource.ts';
import type { KeySource } from '../pods/mounted-file.ts';

/** `spec.members` of an EtcdGuard. */
export type MembersSpec = GuardSpec['members'];

/** A part of an EtcdGuard's connection settings, such as those for TLS, that discovery derived from an etcd's pods. */
export interface SpecFragment<Spec = MembersSpec> {
  readonly spec: Partial<Spec>;
  /** Notes to show to the user. */
  readonly notes: readonly string[];
  /** What is missing and how to fix it, or null if the fragment is complete. */
  readonly incompleteReason: string | null;
}

/** Builds a complete fragment. */
export function buildFragment<Spec>(spec: Partial<Spec> = {}, ...notes: readonly string[]): SpecFragment<Spec> {
  return { spec, notes, incompleteReason: null };
}

/** Builds a fragment for settings that could not be derived, with the reason. */
export function buildIncompleteFragment<Spec>(reason: string): SpecFragment<Spec> {
  return { spec: {}, notes: [], incompleteReason: reason };
}

/** Merges fragments. The result has the reason of the first incomplete fragment, if there is one. */
export function mergeFragments<Spec>(...fragments: readonly SpecFragment<Spec>[]): SpecFragment<Spec> {
  return {
    spec: Object.assign({}, ...fragments.map(({ spec }) => spec)),
    notes: fragments.flatMap(({ notes }) => notes),
    incompleteReason: fragments.find((fragment) => fragment.incompleteReason !== null)?.incompleteReason ?? null,
  };
}

/** Returns a key reference in the format of an EtcdGuard spec. */
export function toKeyReference({ name, key }: KeySource) {
  return { name, key };
}

/** Returns the names of the Secrets and ConfigMaps that a guard with these settings must read. */
export function listReferencedObjects({ tls = {}, auth = {} }: MembersSpec) {
  const { ca, cert, keySecret } = tls;
  return {
    secrets: listUniqueNames(ca?.secret, cert?.secret, keySecret, auth.username, auth.password),
    configmaps: listUniqueNames(ca?.configMap, cert?.configMap),
  };
}

function listUniqueNames(...keys: readonly ({ readonly name: string } | undefined)[]): readonly string[] {
  return [...new Set(keys.flatMap((key) => key?.name ?? []))].toSorted();
}
