import { randomBytes } from 'node:crypto';
import type { CoreV1Event } from '@kubernetes/client-node';
import type { NewEvent } from '../../webhook/admission/events.ts';
import type { ObjectReference } from '../../webhook/admission/guard-source.ts';
import type { Wire } from '../../objects/shape.ts';
import { flattenDenial, shortenDenial } from '../../text/denial.ts';
import { API_VERSION } from '../guards/guard-resource.ts';

/** The occurrences that one Event aggregates. They have the same object, reason and type. */
export interface EventSeries {
  /** The name of the Event object, which stays the same across updates. */
  readonly name: string;
  readonly involvedObject: ObjectReference;
  /** The latest occurrence. */
  readonly newEvent: NewEvent;
  /** Milliseconds since the epoch. */
  readonly firstMs: number;
  readonly lastMs: number;
  readonly count: number;
}

type EventPatch = Pick<Wire<CoreV1Event>, 'action' | 'message' | 'lastTimestamp' | 'count'>;

const COMPONENT = 'etcd-guard';
/** The API server's limits, in bytes, for the message and for the reporting instance. */
const MAX_MESSAGE_BYTES = 1_024;
const MAX_INSTANCE_LENGTH = 128;
/** The maximum length of an Event's name before its random suffix. The whole name may have 253 bytes. */
const MAX_NAME_LENGTH = 200;

/** The apiVersion of each kind, for object references that have none. */
const API_VERSIONS: Readonly<Record<string, string>> = {
  Pod: 'v1',
  EtcdGuard: API_VERSION,
};

/** Generates a unique name for an Event on this object. */
export function generateEventName({ name }: ObjectReference): string {
  const sanitizedName = name.toLowerCase().replaceAll(/[^-.a-z0-9]+/g, '-');
  // In a Kubernetes object name, the character before a dot must be a letter or digit.
  const head = sanitizedName.slice(0, MAX_NAME_LENGTH).replace(/[^a-z0-9]+$/, '');
  return `${head}.${randomBytes(8).toString('hex')}`;
}

export function buildEvent(series: EventSeries, instance: string): Wire<CoreV1Event> {
  const { involvedObject, newEvent } = series;
  const { kind, namespace, name, uid } = involvedObject;
  const apiVersion = involvedObject.apiVersion ?? API_VERSIONS[kind];
  return {
    apiVersion: 'v1',
    kind: 'Event',
    metadata: { name: series.name, namespace },
    involvedObject: {
      ...(apiVersion !== undefined && { apiVersion }),
      kind,
      namespace,
      name,
      ...(uid !== null && { uid }),
    },
    type: newEvent.type,
    reason: newEvent.reason,
    firstTimestamp: formatTimestamp(series.firstMs),
    source: { component: COMPONENT },
    reportingComponent: COMPONENT,
    reportingInstance: instance.slice(0, MAX_INSTANCE_LENGTH),
    ...buildEventPatch(series),
  };
}

/** Builds the fields of an Event that change with each occurrence. */
export function buildEventPatch({ newEvent, lastMs, count }: EventSeries): EventPatch {
  return {
    action: newEvent.action,
    message: formatMessage(newEvent.message),
    lastTimestamp: formatTimestamp(lastMs),
    count,
  };
}

/**
 * Fits a message into an Event. A denial is shortened by leaving out whole suggested steps, since a truncated command
 * may do harm.
 */
function formatMessage(message: string): string {
  const hasCommand = message.includes('\n  ');
  const line = hasCommand ? shortenDenial(message, MAX_MESSAGE_BYTES) : flattenDenial(message);
  return truncateToBytes(line, MAX_MESSAGE_BYTES);
}

/** Formats a metav1.Time, which has no fractions of a second. */
function formatTimestamp(ms: number): string {
  return `${new Date(ms).toISOString().slice(0, 19)}Z`;
}

const ELLIPSIS = '…';

/** Truncates a text to a number of UTF-8 bytes, at a character boundary. A truncated text ends in an ellipsis. */
export function truncateToBytes(text: string, maxBytes: number): string {
  const bytes = Buffer.from(text.toWellFormed());
  if (bytes.length <= maxBytes) return bytes.toString();
  const prefix = bytes.subarray(0, maxBytes - Buffer.byteLength(ELLIPSIS));
  // With `stream`, the decoder omits an incomplete last character instead of replacing it.
  return new TextDecoder('utf-8', { ignoreBOM: true }).decode(prefix, { stream: true }) + ELLIPSIS;
}
