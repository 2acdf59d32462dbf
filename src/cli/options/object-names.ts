import type { Arguments } from './arguments.ts';

/** Matches a valid name of a Kubernetes object. */
export const OBJECT_NAME = /^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$/;

/** The kinds that users name in connection with etcd, by kubectl's singular name. */
const KINDS = [
  { name: 'pod', shortName: 'po', noun: 'a pod' },
  { name: 'node', shortName: 'no', noun: 'a node' },
  { name: 'etcdguard', shortName: 'eg', noun: 'an EtcdGuard' },
  { name: 'persistentvolumeclaim', shortName: 'pvc', noun: 'a PVC' },
  { name: 'statefulset', shortName: 'sts', noun: 'a StatefulSet' },
  { name: 'namespace', shortName: 'ns', noun: 'a namespace' },
  { name: 'deployment', shortName: 'deploy', noun: 'a Deployment' },
  { name: 'service', shortName: 'svc', noun: 'a Service' },
] as const;

type Kind = (typeof KINDS)[number];

const [POD, NODE, GUARD, , STATEFUL_SET] = KINDS;

/** An object on the command line. Without a kind that we know, `name` is the whole argument. */
export interface ObjectArgument {
  readonly kind: Kind | null;
  readonly name: string;
}

/** Finds a kind as kubectl does: singular, plural or short, in any case, with or without version and group. */
function findKind(spelling: string): Kind | null {
  const [, resource] = /^([a-z]+)(\.[-.a-z0-9]*)?$/.exec(spelling.toLowerCase()) ?? [];
  return KINDS.find(({ name, shortName }) => [name, `${name}s`, shortName].includes(resource ?? '')) ?? null;
}

/** Parses NAME or KIND/NAME. */
export function parseObject(word: string): ObjectArgument {
  const [, prefix = '', name = ''] = /^([^/]+)\/([^/]*)$/.exec(word) ?? [];
  const kind = findKind(prefix);
  return { kind, name: kind === null ? word : name };
}

/** Parses `NAME...`, `KIND/NAME...` or `KIND NAME...`. A single word is a name, even if it is "pod". */
export function parseObjects(words: readonly string[]): readonly ObjectArgument[] {
  const [first = '', ...names] = words;
  const kind = names.length === 0 ? null : findKind(first);
  if (kind === null) return words.map(parseObject);
  return names.map(parseObject).map((object) => ({ ...object, kind: object.kind ?? kind }));
}

/** Returns the object that the positional arguments name, or null if there is none. */
export function parseOnlyObject({ positionals, problems }: Arguments): ObjectArgument | null {
  const [object = null, surplus] = parseObjects(positionals);
  if (surplus !== undefined) problems.push(`unexpected argument '${surplus.name}'`);
  return object;
}

/** Returns the object that an option names, or null if the option is not given. */
export function parseObjectOption(option: string, args: Arguments): ObjectArgument | null {
  const value = args.getValue(option);
  return value === null ? null : parseObject(value);
}

/** Validates a pod's name. Returns null if none was given. */
export function parsePodName(object: ObjectArgument | null, args: Arguments): string | null {
  return object === null ? null : parseName(object, POD, OBJECT_NAME, args);
}

/**
 * Validates an EtcdGuard's name. Returns null if none was given. Only an empty name or a slash is a usage error; other
 * invalid names are later reported as not found.
 */
export function parseGuardName(object: ObjectArgument | null, args: Arguments): string | null {
  return object === null ? null : parseName(object, GUARD, /^[^/]+$/, args);
}

/** Validates a StatefulSet's name. Returns null if none was given. */
export function parseStatefulSetName(object: ObjectArgument | null, args: Arguments): string | null {
  return object === null ? null : parseName(object, STATEFUL_SET, OBJECT_NAME, args);
}

/** Validates a node's name. The kind is required, because a bare name means a pod. */
export function parseNodeName(object: ObjectArgument, args: Arguments): string {
  const { kind, name } = object;
  if (kind !== null) return parseName(object, NODE, OBJECT_NAME, args);
  args.problems.push(`'${name}' is not a node: write node/${name}, or check the pod in a separate command`);
  return name;
}

function parseName({ kind, name }: ObjectArgument, expected: Kind, valid: RegExp, { problems }: Arguments): string {
  if (kind !== null && kind !== expected) problems.push(`expected ${expected.noun}, not ${kind.noun} ('${name}')`);
  else if (!valid.test(name)) problems.push(`'${name}' is not the name of ${expected.noun}: ${suggestName(name)}`);
  return name;
}

/** Suggests a correction for an invalid name. Tables and denials print NAMESPACE/NAME, so users type that. */
function suggestName(name: string): string {
  const [, namespace = '', bareName = ''] = /^([^/.]+)\/([^/]+)$/.exec(name) ?? [];
  return OBJECT_NAME.test(namespace) && OBJECT_NAME.test(bareName)
    ? `if ${namespace} is its namespace, write ${bareName} -n ${namespace}`
    : 'use only lower-case letters, digits, - and .';
}
