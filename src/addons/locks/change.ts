import { isDryRun, parseCaller } from '../../webhook/admission/request.ts';
import { asRecord, nonEmpty, toRecord, toText, type Json } from '../../text/json.ts';
import { parseAnyObject, type AnyObject } from '../../objects/metadata.ts';
import { parseEviction } from '../../objects/kinds.ts';

/** An operation that a lock can deny. Scale, eviction and other subresources map to one of these. */
type LockOperation = 'CREATE' | 'UPDATE' | 'DELETE';

/** The parts of an object's metadata that locks depend on. */
export interface ObjectFacts {
  readonly labels: Readonly<Record<string, string>>;
  readonly terminating: boolean;
  /** True if the object has an owner reference. */
  readonly hasOwner: boolean;
}

/** Locates an object, so that it can be read if the review does not include it. */
export interface ObjectLocation {
  readonly group: string;
  readonly version: string;
  readonly resource: string;
  readonly namespace: string;
  readonly name: string;
}

/** Identifies an existing object. The uid is null if it is unknown. */
export interface ObjectIdentity {
  readonly apiVersion: string;
  readonly kind: string;
  readonly uid: string | null;
}

/** An admission request that would change an object. */
export interface Change {
  /** The uid of the AdmissionReview request. */
  readonly requestId: string;
  readonly operation: LockOperation;
  readonly location: ObjectLocation;
  /** The subresource, such as `status`; empty if the request is for the object itself. */
  readonly subresource: string;
  /** The identity of the changed object; null if it is being created, or if the review does not include it. */
  readonly object: ObjectIdentity | null;
  /** The old object. Null on creation, and `unread` if it is not in the review and has not been fetched yet. */
  readonly before: ObjectFacts | 'unread' | null;
  /** The new object. Null on deletion, and for subresources whose reviews do not include it. */
  readonly after: ObjectFacts | null;
  readonly user: ReturnType<typeof parseCaller>;
  readonly dryRun: boolean;
}

/** Formats a resource the way locks name it: `pods`, `statefulsets.apps`. */
export function formatResourceName({ group, resource }: Pick<ObjectLocation, 'group' | 'resource'>): string {
  return group === '' ? resource : `${resource}.${group}`;
}

/** Splits a name such as `statefulsets.apps` into resource and group. */
export function parseResourceName(name: string): Pick<ObjectLocation, 'group' | 'resource'> {
  const [resource = '', ...group] = name.split('.');
  return { resource, group: group.join('.') };
}

/** Formats the resource with its subresource: `pods/status`. */
export function formatResourceWithSubresource({ location, subresource }: Change): string {
  return `${formatResourceName(location)}${subresource === '' ? '' : `/${subresource}`}`;
}

/** Parses an admission request. Returns null if no lock could deny it. Never throws. */
export function parseChange(requestId: string, request: Json): Change | null {
  const subresource = toText(request['subResource']);
  const operation = toLockOperation(toText(request['operation']), subresource);
  if (operation === null) return null;
  const resource = toRecord(request['resource']);
  const includesObject = SUBRESOURCES_WITH_OBJECT.has(subresource);
  const before = parseOptionalObject(request['oldObject']);
  const after = parseOptionalObject(request['object']);
  return {
    requestId,
    operation,
    subresource,
    object: includesObject && before !== null ? getIdentity(before) : null,
    location: {
      group: toText(resource['group']),
      version: toText(resource['version']),
      resource: toText(resource['resource']),
      namespace: toText(request['namespace']),
      name: getObjectName(request, before, after),
    },
    before: includesObject ? before && toObjectFacts(before) : 'unread',
    after: includesObject ? after && toObjectFacts(after) : null,
    user: parseCaller(request),
    dryRun: isDryRun(request, parseEviction(after).deleteOptions ?? {}),
  };
}

/**
 * Subresources whose reviews include the whole object. Reviews of other subresources include an object of a different
 * kind, such as Scale.
 */
const SUBRESOURCES_WITH_OBJECT: ReadonlySet<string> = new Set(['', 'status', 'ephemeralcontainers', 'resize']);

/**
 * Subresources that locks ignore: a binding is part of creating a pod, and tokens and logs change
 * no object.
 */
const IGNORED_SUBRESOURCES: ReadonlySet<string> = new Set(['binding', 'token', 'log']);

function parseOptionalObject(value: unknown): AnyObject | null {
  return asRecord(value) === null ? null : parseAnyObject(value);
}

function toLockOperation(operation: string, subresource: string): LockOperation | null {
  if (IGNORED_SUBRESOURCES.has(subresource)) return null;
  if (subresource === 'eviction') return operation === 'CREATE' ? 'DELETE' : null;
  if (operation === 'CREATE') return subresource === '' ? 'CREATE' : 'UPDATE';
  return operation === 'UPDATE' || operation === 'DELETE' ? operation : null;
}

/** Returns the object's name. request.name is empty for a delete-collection and with generateName. */
function getObjectName(request: Json, before: AnyObject | null, after: AnyObject | null): string {
  const { name, generateName = '' } = after?.metadata ?? {};
  const names = [request['name'], before?.metadata?.name, name].map(nonEmpty);
  return names.find((candidate) => candidate !== null) ?? generateName;
}

/** Returns the object's identity, or null if it lacks apiVersion or kind. */
export function getIdentity({ apiVersion, kind = '', metadata }: AnyObject): ObjectIdentity | null {
  if (apiVersion === undefined || kind === '') return null;
  return { apiVersion, kind, uid: nonEmpty(metadata?.uid) };
}

/** Extracts the metadata that locks depend on. */
export function toObjectFacts({ metadata = {} }: AnyObject): ObjectFacts {
  return {
    labels: metadata.labels ?? {},
    terminating: nonEmpty(metadata.deletionTimestamp) !== null,
    hasOwner: (metadata.ownerReferences ?? []).length > 0,
  };
}
