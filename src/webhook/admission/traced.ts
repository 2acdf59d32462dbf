import { fieldOf, stringOf, type Json } from '../../text/json.ts';
import type { Reply } from './response.ts';
import type { ReviewHandler } from './review-handler.ts';
import type { EtcdCluster, EtcdRequestObserver } from '../../etcd/port.ts';
import type { Attributes, SpanResult, Tracing } from '../../telemetry/tracing/open-telemetry.ts';

/** Wraps a handler so that each review is a trace, named after its operation and annotated with its outcome. */
export function tracedReviews(handle: ReviewHandler, tracing: Tracing): ReviewHandler {
  return (review, at) => {
    const asked = askedBy(review);
    // The review body is large, so drop the reference to it before waiting for etcd.
    let held: unknown = review;
    const work = async (): Promise<Reply> => {
      const taken = held;
      held = null;
      return handle(taken, at);
    };
    return tracing.request(
      `review ${String(asked['k8s.operation'] ?? 'unreadable')}`,
      work,
      (reply) => outcomeOf(reply, asked),
    );
  };
}

function askedBy(review: unknown): Attributes {
  const request = fieldOf(review, 'request');
  const operation = stringOf(fieldOf(request, 'operation')).toLowerCase();
  return texts({
    'k8s.operation': fieldOf(request, 'subResource') || operation,
    'k8s.namespace.name': fieldOf(request, 'namespace'),
    'k8s.pod.name': fieldOf(request, 'name'),
    'k8s.review.uid': fieldOf(request, 'uid'),
    'k8s.dry_run': String(fieldOf(request, 'dryRun') === true),
  });
}

function outcomeOf({ status, body }: Reply, asked: Attributes): SpanResult {
  const response = fieldOf(body, 'response');
  const notes = fieldOf(response, 'auditAnnotations');
  const failure = fieldOf(fieldOf(response, 'status'), 'code') === 500;
  return {
    attributes: {
      ...asked,
      ...texts({
        'etcd_guard.decision': fieldOf(notes, 'decision'),
        'etcd_guard.reason': fieldOf(notes, 'reason'),
        'etcd_guard.guard': fieldOf(notes, 'guard'),
        'etcd_guard.member': fieldOf(notes, 'member'),
      }),
      'http.response.status_code': status,
    },
    failed: failure || status >= 400,
  };
}

const LONGEST = 256;

/** Keeps only the non-empty, short strings among unvalidated values. */
function texts(values: Json): Attributes {
  return Object.fromEntries(Object.entries(values).filter(isShortText));
}

function isShortText(entry: [string, unknown]): entry is [string, string] {
  const [, value] = entry;
  return typeof value === 'string' && value !== '' && value.length <= LONGEST;
}

/** Wraps an etcd client so that each round and each leadership transfer is a span of the review's trace. */
export function tracedEtcd(cluster: EtcdCluster, tracing: Tracing): EtcdCluster {
  return {
    ask: (...asked) =>
      tracing.part(
        'etcd ask',
        () => cluster.ask(...asked),
        (answers) => round([...answers.values()].map(({ kind }) => kind === 'status')),
      ),
    prove: (...asked) =>
      tracing.part(
        'etcd prove',
        () => cluster.prove(...asked),
        (answers) => round([...answers.values()].map(({ served }) => served)),
      ),
    moveLeader: (leader, to, withinMs) =>
      tracing.part(
        'etcd move leader',
        () => cluster.moveLeader(leader, to, withinMs),
        () => ({ attributes: { 'etcd.from': leader.pod, 'etcd.to': to }, failed: false }),
      ),
    close: () => cluster.close(),
  };
}

/** Builds the span result of a round. A silent member is a normal outcome, so the span never fails. */
function round(answered: readonly boolean[]): SpanResult {
  const count = answered.filter(Boolean).length;
  return { attributes: { 'etcd.asked': answered.length, 'etcd.answered': count }, failed: false };
}

/** Wraps an observer so that each request to a member is also recorded as a span of its round. */
export function tracedRequests(
  observer: EtcdRequestObserver,
  tracing: Tracing,
): EtcdRequestObserver {
  return {
    etcdRequest(method, outcome, seconds, address) {
      observer.etcdRequest(method, outcome, seconds, address);
      const attributes = {
        'rpc.system': 'grpc',
        'rpc.method': method,
        'server.address': address,
        'etcd.outcome': outcome,
      };
      tracing.asked(`etcd ${method}`, seconds, { attributes, failed: outcome !== 'ok' });
    },
  };
}
