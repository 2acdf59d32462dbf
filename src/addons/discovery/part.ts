import type { GuardSpec } from '../../cluster/guards/guard-resource.ts';
import type { KeySource } from '../../pods/mounted-file.ts';

/** `spec.members` of an EtcdGuard. */
export type Members = GuardSpec['members'];

/** A part of what a guard has to be told to reach a cluster. */
export interface Part<Spec = Members> {
  readonly spec: Partial<Spec>;
  /** For people. */
  readonly notes: readonly string[];
  /** What is not there, and what to do; null: it is complete. */
  readonly missing: string | null;
}

/** A part that is complete. */
export function told<Spec>(spec: Partial<Spec> = {}, ...notes: readonly string[]): Part<Spec> {
  return { spec, notes, missing: null };
}

/** Of a guard that can't be told that, and why. */
export function missing<Spec>(why: string): Part<Spec> {
  return { spec: {}, notes: [], missing: why };
}

/** All of them, or what the first of them misses. */
export function joined<Spec>(...parts: readonly Part<Spec>[]): Part<Spec> {
  return {
    spec: Object.assign({}, ...parts.map(({ spec }) => spec)),
    notes: parts.flatMap(({ notes }) => notes),
    missing: parts.find((part) => part.missing !== null)?.missing ?? null,
  };
}

/** A reference to a key, as in the spec of an EtcdGuard. */
export function keyOf({ name, key }: KeySource) {
  return { name, key };
}

/** The names of the objects that a guard has to read, by their resource. */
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
