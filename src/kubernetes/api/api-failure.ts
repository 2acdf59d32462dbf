import type { IncomingHttpHeaders } from 'node:http';
import { z } from 'zod';
import { describeCertificateProblem, findCertificateProblem } from '../../text/certificate-problem.ts';
import { redactSecrets } from '../../text/secrets.ts';
import { parseJson } from '../../text/json.ts';
import { ApiError, type Resource } from './api.ts';

/** A request to the API server in RBAC terms. */
export interface ApiAction {
  readonly verb: 'get' | 'list' | 'watch' | 'create' | 'update' | 'patch' | 'delete';
  readonly resource: Resource;
  readonly name?: string;
  readonly subresource?: 'status' | 'eviction' | undefined;
}

export interface ApiReply {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
}

const statusSchema = z.object({
  kind: z.literal('Status'),
  code: z.number().optional().catch(undefined),
  reason: z.string().optional().catch(undefined),
  message: z.string().optional().catch(undefined),
  details: z
    .object({
      name: z.string().optional(),
      causes: z.array(z.object({ reason: z.string().optional() })).catch([]),
    })
    .optional()
    .catch(undefined),
});

/** Parses a metav1.Status, the body of an error response. Returns an empty object if the value is not one. */
export function parseApiStatus(value: unknown): Partial<z.infer<typeof statusSchema>> {
  return statusSchema.safeParse(value).data ?? {};
}

/** Returns a text such as `get pods etcd-0 in namespace default`. */
export function describeAction({ verb, resource, name, subresource }: ApiAction): string {
  const resourceText = `${resource.plural}${formatGroup(resource, '.')}`;
  const nameText = name === undefined ? '' : ` ${name}`;
  const subresourceText = subresource === undefined ? '' : ` (${subresource})`;
  return `${verb} ${resourceText}${nameText}${subresourceText}${formatNamespace(resource)}`;
}

function formatNamespace({ namespace }: Resource): string {
  return namespace === null ? '' : ` in namespace ${namespace}`;
}

/** Returns the separator followed by the resource's API group, or an empty string for the core group. */
function formatGroup({ prefix }: Resource, separator: string): string {
  const [, root, group] = prefix.split('/');
  return root === 'apis' && group !== undefined ? `${separator}${group}` : '';
}

/** True for a 404 that is about this object, not about a missing kind or namespace. */
export function isObjectNotFound(response: ApiReply, name: string): boolean {
  if (response.status !== 404) return false;
  return parseApiStatus(parseJson(response.text)).details?.name === name;
}

/** Builds the error for a response with a status of 300 or above. */
export function buildResponseError(action: ApiAction, response: ApiReply): ApiError {
  const { reason, message, details } = parseApiStatus(parseJson(response.text));
  const detail = redactSecrets(message ?? response.text) || `HTTP ${response.status}`;
  const description = describeAction(action);
  switch (response.status) {
    case 401: {
      const errorMessage = `the API server does not accept our credentials (${description}: ${detail})`;
      // The credentials may still be valid: an API server that temporarily can't verify tokens also answers 401.
      return new ApiError('unauthorized', errorMessage);
    }
    case 403:
      return new ApiError('forbidden', describeForbidden(action, detail));
    case 404:
      if (details?.name !== undefined) return new ApiError('not-found', `can't ${description}: ${detail}`);
      return new ApiError('not-found', describeNotServed(action, detail));
    case 409: {
      const code = reason === 'AlreadyExists' ? 'exists' : 'conflict';
      return new ApiError(code, `can't ${description}: ${detail}`);
    }
    default: {
      const errorMessage = `the API server refused to ${description} with HTTP ${response.status}: ${detail}`;
      return new ApiError(classifyStatus(response.status), errorMessage);
    }
  }
}

/**
 * Describes a 403. Names a missing permission only if the 403 came from RBAC, because admission webhooks and quotas
 * also answer 403.
 */
function describeForbidden(action: ApiAction, detail: string): string {
  if (!/ cannot \w+ /.test(detail)) return `may not ${describeAction(action)}: ${detail}`;
  const { verb, resource, subresource } = action;
  const subresourceText = subresource === undefined ? '' : `/${subresource}`;
  const permission = `"${verb}" on "${resource.plural}${subresourceText}"`;
  const group = formatGroup(resource, ' of API group ');
  const scope = resource.namespace === null ? ' in all namespaces' : formatNamespace(resource);
  return `missing permission ${permission}${group}${scope}: ${detail}`;
}

function describeNotServed(action: ApiAction, detail: string): string {
  const { prefix, plural } = action.resource;
  return `can't ${describeAction(action)}: the API server does not serve ${plural} at ${prefix}; is their CustomResourceDefinition installed? (${detail})`;
}

/** The message names both the server and the proxy, since either may be the cause. */
export function buildUnreachableError(action: ApiAction, server: string, proxy: URL | null, error: unknown): ApiError {
  const through = proxy === null ? '' : ` through the proxy ${proxy.protocol}//${proxy.host}`;
  const failure = `can't reach the API server at ${server}${through} (${describeAction(action)})`;
  const problem = findCertificateProblem(error);
  if (problem === null) return new ApiError('unreachable', `${failure}: ${describeNetworkError(error)}`, error);
  const certificate = proxy?.protocol === 'https:' ? "the server's or the proxy's certificate" : 'its certificate';
  return new ApiError('certificate', `${failure}: ${certificate} ${describeCertificateProblem(problem)}`, error);
}

/**
 * Returns the message and code of a network error. If connecting to several addresses fails, Node throws an
 * AggregateError that has a code but no message.
 */
function describeNetworkError(error: unknown): string {
  if (!(error instanceof Error)) return 'unknown error';
  const code = 'code' in error && typeof error.code === 'string' ? error.code : '';
  const message = redactSecrets(error.message);
  if (message === '') return code || error.name;
  return code === '' || message.includes(code) ? message : `${message} (${code})`;
}

export function buildTimeoutError(action: ApiAction, timeoutMs: number): ApiError {
  const errorMessage = `no answer from the API server within ${timeoutMs} ms (${describeAction(action)})`;
  return new ApiError('timeout', errorMessage);
}

export function buildSlowLoginError(action: ApiAction, timeoutMs: number): ApiError {
  const why = `the credential plugin has not finished within ${timeoutMs} ms`;
  return new ApiError('login', `can't log in to the cluster: ${why} (${describeAction(action)})`);
}

export function buildMalformedError(action: ApiAction, problem: string): ApiError {
  const errorMessage = `the API server's answer to ${describeAction(action)} is ${problem}`;
  return new ApiError('refused', errorMessage);
}

export function buildTooLargeError(
  action: ApiAction,
  limit: { readonly maxObjects: number } | { readonly maxBytes: number },
): ApiError {
  const excess =
    'maxObjects' in limit
      ? `there are more than ${limit.maxObjects}`
      : `they take more than ${limit.maxBytes / 2 ** 20} MiB`;
  return new ApiError('too-large', `can't ${describeAction(action)}: ${excess}`);
}

/** Bad Request, Method Not Allowed, Content Too Large, Unsupported Media Type, Unprocessable Content. */
const INVALID_REQUEST_STATUSES: ReadonlySet<number> = new Set([400, 405, 413, 415, 422]);

function classifyStatus(status: number): ApiError['code'] {
  return INVALID_REQUEST_STATUSES.has(status) ? 'invalid' : 'refused';
}
