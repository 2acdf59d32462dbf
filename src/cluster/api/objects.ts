import { z } from 'zod';
import { parseJson, recordOf } from '../../text/json.ts';
import { nonsense, refusal, type ApiReply } from './api-failure.ts';
import type { KubernetesObject, ListOptions } from './api.ts';
import type { Call, CallDeadline, Query, Transport } from './transport.ts';

const PAGE = '500';
const METADATA_ONLY = 'application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1';

const objectSchema = z.object({
  metadata: z.object({ name: z.string(), uid: z.string(), resourceVersion: z.string() }),
});
const listSchema = z.object({
  apiVersion: z.string().optional(),
  kind: z.string().default(''),
  metadata: z.object({
    resourceVersion: z.string().default(''),
    continue: z.string().default(''),
  }),
  items: z.array(z.unknown()).nullish(),
});

/** Checks without copying, so that the parsed JSON stays, with all that we don't know of. */
export function isObject(content: unknown): content is KubernetesObject {
  return objectSchema.safeParse(content).success;
}

/** The object that was asked for; throws an ApiError. */
export function objectIn(call: Call, answer: ApiReply): KubernetesObject {
  const content = recordOf(contentOf(call, answer));
  if (call.query?.['dryRun'] === undefined) return checked(call, content);
  // What was never stored has no version.
  return checked(call, {
    ...content,
    metadata: { resourceVersion: '', ...recordOf(content['metadata']) },
  });
}

function checked(call: Call, content: unknown): KubernetesObject {
  if (isObject(content)) return content;
  throw nonsense(call, 'no object with name, uid and resourceVersion');
}

function contentOf(call: Call, answer: ApiReply): unknown {
  if (answer.status >= 300) throw refusal(call, answer);
  const content = parseJson(answer.text);
  if (content === undefined) throw nonsense(call, 'not JSON');
  return content;
}

/** Objects, and the version of all that they were at. */
export interface Listed {
  readonly objects: readonly KubernetesObject[];
  readonly resourceVersion: string;
}

/** All pages of a list; `call` says of what. */
export async function listAll(
  transport: Transport,
  call: Call,
  options: ListOptions,
  deadline: CallDeadline,
): Promise<Listed> {
  const objects: KubernetesObject[] = [];
  const { labelSelector, fieldSelector } = options;
  const selected = { labelSelector, fieldSelector };
  const accept = options.metadataOnly === true ? METADATA_ONLY : undefined;
  let query: Query = {
    ...selected,
    ...(options.cached ? { resourceVersion: '0' } : { limit: PAGE }),
  };
  for (;;) {
    const answer = await transport.exchange({ ...call, query, accept }, deadline);
    if (answer.status === 410 && query['continue'] !== undefined) {
      // The snapshot of the first page is gone. In one piece a list can't expire again.
      objects.length = 0;
      query = selected;
      continue;
    }
    const page = pageIn(call, answer);
    for (const object of page.objects) objects.push(options.narrowed?.(object) ?? object);
    if (page.next === '') return { objects, resourceVersion: page.resourceVersion };
    query = { ...query, continue: page.next };
  }
}

/** `next` is empty on the last page. */
function pageIn(call: Call, answer: ApiReply): Listed & { readonly next: string } {
  const list = listSchema.safeParse(contentOf(call, answer)).data;
  if (list === undefined) throw nonsense(call, 'no list');
  const { apiVersion, kind, items, metadata } = list;
  // Items leave out what they are; said here, an object is the same from a list and from a get.
  const type = {
    ...(apiVersion !== undefined && { apiVersion }),
    ...(kind.endsWith('List') && { kind: kind.slice(0, -'List'.length) }),
  };
  return {
    objects: (items ?? []).map((item) => ({ ...type, ...checked(call, item) })),
    resourceVersion: metadata.resourceVersion,
    next: metadata.continue,
  };
}
