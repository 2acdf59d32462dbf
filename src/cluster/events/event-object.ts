import { randomBytes } from 'node:crypto';
import type { NewEvent } from '../../webhook/admission/events.ts';
import type { ObjectReference } from '../../webhook/admission/guard-source.ts';
import type { Json } from '../../text/json.ts';
import { unfolded } from '../../text/refusal.ts';
import { API_VERSION } from '../guards/guard-resource.ts';

/** All that one Event tells: the same object, reason and type. */
export interface Series {
  /** That of the Event, however often it is written. */
  readonly name: string;
  readonly on: ObjectReference;
  /** The last. */
  readonly newEvent: NewEvent;
  /** Milliseconds since the epoch. */
  readonly firstMs: number;
  readonly lastMs: number;
  readonly count: number;
}

const COMPONENT = 'etcd-guard';
/** What the API server takes, in bytes, of a message and of an instance's name. */
const LONGEST_MESSAGE = 1_024;
const LONGEST_INSTANCE = 128;
/** The longest name of an Event; 253 bytes are allowed. */
const LONGEST_NAME = 200;

/** The apiVersion of kinds that are named without it. */
const API_VERSIONS: Readonly<Record<string, string>> = {
  Pod: 'v1',
  EtcdGuard: API_VERSION,
};

/** A name that no other Event on this object has. */
export function newEventName({ name }: ObjectReference): string {
  const legal = name.toLowerCase().replaceAll(/[^-.a-z0-9]+/g, '-');
  // What stands before a dot has to end in a letter or digit.
  const head = legal.slice(0, LONGEST_NAME).replace(/[^a-z0-9]+$/, '');
  return `${head}.${randomBytes(8).toString('hex')}`;
}

export function eventObject(series: Series, instance: string): unknown {
  const { on, newEvent } = series;
  const { kind, namespace, name, uid } = on;
  const apiVersion = on.apiVersion ?? API_VERSIONS[kind];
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
    firstTimestamp: timestamp(series.firstMs),
    source: { component: COMPONENT },
    reportingComponent: COMPONENT,
    reportingInstance: instance.slice(0, LONGEST_INSTANCE),
    ...eventPatch(series),
  };
}

/** What of it changes when the same happens again. */
export function eventPatch({ newEvent, lastMs, count }: Series): Json {
  return {
    action: newEvent.action,
    message: cutToBytes(unfolded(newEvent.message), LONGEST_MESSAGE),
    lastTimestamp: timestamp(lastMs),
    count,
  };
}

/** metav1.Time knows no fractions of a second. */
function timestamp(ms: number): string {
  return `${new Date(ms).toISOString().slice(0, 19)}Z`;
}

const ELLIPSIS = '…';

/** Cuts a text to so many bytes of well-formed UTF-8; what is cut ends in an ellipsis, never inside a character. */
export function cutToBytes(text: string, most: number): string {
  const bytes = Buffer.from(text.toWellFormed());
  if (bytes.length <= most) return bytes.toString();
  const kept = bytes.subarray(0, most - Buffer.byteLength(ELLIPSIS));
  // In a stream the rest of a character could still come: without it, it is left out.
  return new TextDecoder('utf-8', { ignoreBOM: true }).decode(kept, { stream: true }) + ELLIPSIS;
}
