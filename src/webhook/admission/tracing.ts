import { getField, toText, type Json } from '../../text/json.ts';
import { isReviewResponse, type Reply } from './response.ts';
import type { ReviewHandler } from './review-handler.ts';
import type { EtcdCluster, EtcdRequestObserver } from '../../etcd/types.ts';
import type { Attributes, SpanResult, Tracing } from '../../telemetry/tracing/open-telemetry.ts';

/** Wraps a handler so that each review is a trace, named after its operation and annotated with its outcome. */
export function traceReviews(handle: ReviewHandler, tracing: Tracing): ReviewHandler {
  return (review, timing) => {
    const requestAttributes = getRequestAttributes(review);
    // The review body is large, so drop the reference to it before waiting for etcd.
    let pendingBody: unknown = review;
    const runHandler = async (): Promise<Reply> => {
      const body = pendingBody;
      pendingBody = null;
      return handle(body, timing);
    };
    return tracing.traceRequest(
      `review ${String(requestAttributes['k8s.operation'] ?? 'unreadable')}`,
      runHandler,
      (reply) => toSpanResult(reply, requestAttributes),
    );
  };
}

function getRequestAttributes(review: unknown): Attributes {
  const request = getField(review, 'request');
  const operation = toText(getField(request, 'operation')).toLowerCase();
  return toAttributes({
    'k8s.operation': getField(request, 'subResource') || operation,
    'k8s.namespace.name': getField(request, 'namespace'),
    'k8s.pod.name': getField(request, 'name'),
    'k8s.review.uid': getField(request, 'uid'),
    'k8s.dry_run': String(getField(request, 'dryRun') === true),
  });
}

function toSpanResult({ status, body }: Reply, requestAttributes: Attributes): SpanResult {
  const response = isReviewResponse(body) ? body.response : null;
  const annotations = response?.auditAnnotations ?? {};
  const isInternalError = response?.status?.code === 500;
  return {
    attributes: {
      ...requestAttributes,
      ...toAttributes({
        'etcd_guard.decision': annotations['decision'],
        'etcd_guard.reason': annotations['reason'],
        'etcd_guard.guard': annotations['guard'],
        'etcd_guard.member': annotations['member'],
      }),
      'http.response.status_code': status,
    },
    failed: isInternalError || status >= 400,
  };
}

const MAX_ATTRIBUTE_LENGTH = 256;

/** Keeps only the non-empty, short strings among unvalidated values. */
function toAttributes(values: Json): Attributes {
  return Object.fromEntries(Object.entries(values).filter(isShortText));
}

function isShortText(entry: [string, unknown]): entry is [string, string] {
  const [, value] = entry;
  return typeof value === 'string' && value !== '' && value.length <= MAX_ATTRIBUTE_LENGTH;
}

/** Wraps an etcd client so that each round and each leadership transfer is a span of the review's trace. */
export function traceEtcd(cluster: EtcdCluster, tracing: Pick<Tracing, 'traceStep'>): EtcdCluster {
  return {
    ...(cluster.checkPassword && { checkPassword: cluster.checkPassword }),
    ask: (...args) =>
      tracing.traceStep(
        'etcd ask',
        () => cluster.ask(...args),
        (answers) => toRoundResult([...answers.values()].map(({ kind }) => kind === 'status')),
      ),
    prove: (...args) =>
      tracing.traceStep(
        'etcd prove',
        () => cluster.prove(...args),
        (answers) => toRoundResult([...answers.values()].map(({ served }) => served)),
      ),
    moveLeader: (leader, to, timeoutMs) =>
      tracing.traceStep(
        'etcd move leader',
        () => cluster.moveLeader(leader, to, timeoutMs),
        () => ({ attributes: { 'etcd.from': leader.pod, 'etcd.to': to }, failed: false }),
      ),
    close: () => cluster.close(),
  };
}

/** Builds the span result of a round. A silent member is a normal outcome, so the span never fails. */
function toRoundResult(answered: readonly boolean[]): SpanResult {
  const count = answered.filter(Boolean).length;
  return { attributes: { 'etcd.asked': answered.length, 'etcd.answered': count }, failed: false };
}

/** Wraps an observer so that each request to a member is also recorded as a span of its round. */
export function traceEtcdRequests(observer: EtcdRequestObserver, tracing: Tracing): EtcdRequestObserver {
  return {
    observeEtcdRequest(method, outcome, seconds, address) {
      observer.observeEtcdRequest(method, outcome, seconds, address);
      const isHttp = method === 'Metrics' || method === 'Health';
      const attributes = {
        ...(isHttp ? { 'http.request.method': 'GET' } : { 'rpc.system': 'grpc', 'rpc.method': method }),
        'server.address': address,
        'etcd.outcome': outcome,
      };
      tracing.recordClientSpan(`etcd ${method}`, seconds, { attributes, failed: outcome !== 'ok' });
    },
  };
}
