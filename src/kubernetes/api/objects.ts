import type { IncomingMessage } from 'node:http';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { z } from 'zod';
import { parseAnyObject, type AnyObject } from '../../objects/metadata.ts';
import { parseJson } from '../../text/json.ts';
import { buildMalformedError, buildResponseError, buildTooLargeError, type ApiReply } from './api-failure.ts';
import type { KubernetesObject, ListOptions, Resource } from './api.ts';
import { ListCollector } from './list-collector.ts';
import { ListSplitter } from './list-splitter.ts';
import { readResponse, decodeBody, type Call, type CallDeadline, type Query, type Transport } from './transport.ts';

const PAGE_SIZE = '500';
/** A `sizeLimit` also applies to each page, so such lists use smaller pages. */
const SIZE_LIMITED_PAGE_SIZE = '200';
const METADATA_ONLY = 'application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1';

const listSchema = z.object({
  apiVersion: z.string().optional(),
  kind: z.string().default(''),
  metadata: z.object({
    resourceVersion: z.string().default(''),
    continue: z.string().default(''),
    // The API server sends it only for lists without selectors.
    remainingItemCount: z.number().catch(0),
  }),
  items: z.array(z.unknown()).nullish(),
});

/** In a list of custom resources, the metadata follows the items. */
const listPartSchema = listSchema.omit({ metadata: true });

/** Parses an object that the API server has stored. Returns null if it lacks a name, a uid or a resourceVersion. */
export function parseStored<T extends KubernetesObject>(resource: Resource<T>, content: unknown): T | null {
  const object = parseAnyObject(content);
  return isStored(object) ? resource.parse(object) : null;
}

function isStored(object: AnyObject): object is KubernetesObject {
  const { name, uid, resourceVersion } = object.metadata ?? {};
  return name !== undefined && uid !== undefined && resourceVersion !== undefined;
}

/** A request for objects of type T. */
export type TypedCall<T extends KubernetesObject> = Call & { readonly resource: Resource<T> };

/** Parses the object in a response. Throws an ApiError if the request failed or the response is malformed. */
export function parseObjectResponse<T extends KubernetesObject>(call: TypedCall<T>, response: ApiReply): T {
  const content = parseBody(call, response);
  if (call.query?.['dryRun'] === undefined) return requireObject(call, content);
  // The result of a dry run was never stored, so it has no resourceVersion.
  const object = parseAnyObject(content);
  return requireObject(call, { ...object, metadata: { resourceVersion: '', ...object.metadata } });
}

function requireObject<T extends KubernetesObject>(call: TypedCall<T>, content: unknown): T {
  const object = parseStored<T>(call.resource, content);
  if (object === null) throw buildMalformedError(call, 'no object with name, uid and resourceVersion');
  return object;
}

function parseBody(call: Call, response: ApiReply): unknown {
  if (response.status >= 300) throw buildResponseError(call, response);
  const content = parseJson(response.text);
  if (content === undefined) throw buildMalformedError(call, 'not JSON');
  return content;
}

/** The objects of a list, and the list's resourceVersion. */
export interface ListResult<T> {
  readonly objects: readonly T[];
  readonly resourceVersion: string;
}

/** Reads all pages of a list. */
export async function listAll<T extends KubernetesObject>(
  transport: Transport,
  call: TypedCall<T>,
  options: ListOptions<T>,
  deadline: CallDeadline,
): Promise<ListResult<T>> {
  const collector = new ListCollector(call.resource, options);
  const dropAllPages = collector.createRollback();
  const { labelSelector, fieldSelector, sizeLimit } = options;
  const selectors = { labelSelector, fieldSelector };
  const accept = options.metadataOnly === true ? METADATA_ONLY : undefined;
  let query: Query = { ...selectors, ...buildFirstPageQuery(options) };
  for (;;) {
    const dropThisPage = collector.createRollback();
    const response = await transport.sendWithRetry({ ...call, accept, query }, deadline, (incoming) => {
      // This may be a retry after the connection broke in the middle of the page.
      dropThisPage();
      return incoming.statusCode === 200
        ? readPage(call, incoming, collector, sizeLimit?.maxBytes)
        : readResponse(incoming);
    });
    if (response.status === 410 && query['continue'] !== undefined) {
      // The continue token has expired. Start again with one unpaged request, which needs no token.
      dropAllPages();
      query = selectors;
      continue;
    }
    const { objects, resourceVersion, next, remainingCount } = parsePage(call, response);
    collector.add(objects, remainingCount);
    if (next === '' || options.limit !== undefined) return { objects: collector.objects, resourceVersion };
    query = { ...query, continue: next };
  }
}

function buildFirstPageQuery({ cached, sizeLimit, limit }: Pick<ListOptions, 'cached' | 'sizeLimit' | 'limit'>): Query {
  if (cached === true) return { resourceVersion: '0' };
  if (limit !== undefined) return { limit: String(limit) };
  return { limit: sizeLimit === undefined ? PAGE_SIZE : SIZE_LIMITED_PAGE_SIZE };
}

/**
 * Reads a page. A long page is parsed in parts as it arrives, so that it neither blocks reviews nor fills the heap.
 * Smaller pages would do the same, but each costs a round trip. Returns the page without the items that `collector`
 * has received.
 */
async function readPage<T extends KubernetesObject>(
  call: TypedCall<T>,
  response: IncomingMessage,
  collector: ListCollector<T>,
  maxBytes: number | undefined,
): Promise<ApiReply> {
  const splitter = new ListSplitter();
  let bytes = 0;
  for await (const chunk of decodeBody(response)) {
    if (maxBytes !== undefined) {
      bytes += Buffer.byteLength(chunk);
      if (bytes > maxBytes) throw buildTooLargeError(call, { maxBytes });
    }
    const part = splitter.add(chunk);
    if (part === null) continue;
    const list = listPartSchema.safeParse(parseJson(part)).data;
    if (list === undefined) throw buildMalformedError(call, 'no list');
    collector.add(parseItems(call, list));
    // Otherwise Node reads megabytes from this connection before it looks at another.
    await nextTurn();
  }
  return { status: 200, headers: response.headers, text: splitter.rest };
}

/** Parses one page of a list. `next` is the continue token, which is empty on the last page. */
function parsePage<T extends KubernetesObject>(
  call: TypedCall<T>,
  response: ApiReply,
): ListResult<T> & { readonly next: string; readonly remainingCount: number } {
  const list = listSchema.safeParse(parseBody(call, response)).data;
  if (list === undefined) throw buildMalformedError(call, 'no list');
  const { resourceVersion, continue: next, remainingItemCount: remainingCount } = list.metadata;
  return { objects: parseItems(call, list), resourceVersion, next, remainingCount };
}

function parseItems<T extends KubernetesObject>(
  call: TypedCall<T>,
  { apiVersion, kind, items }: z.infer<typeof listPartSchema>,
): readonly T[] {
  // List items have no apiVersion and kind. Add them, so that an object is the same from a list and from a get.
  const typeMeta = {
    ...(apiVersion !== undefined && { apiVersion }),
    ...(kind.endsWith('List') && { kind: kind.slice(0, -'List'.length) }),
  };
  return (items ?? []).map((item) => ({ ...typeMeta, ...requireObject(call, item) }));
}
