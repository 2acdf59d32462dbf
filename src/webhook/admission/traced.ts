import { fieldOf, stringOf, type Json } from '../../text/json.ts';
import type { Reply } from './response.ts';
import type { ReviewHandler } from './review-handler.ts';
import type { EtcdCluster, EtcdRequestObserver } from '../../etcd/port.ts';
import type { Attributes, SpanResult, Tracing } from '../../telemetry/tracing/open-telemetry.ts';

/** Every review is a trace, named by what it asks for; the answer says how it came out. */
export function tracedReviews(handle: ReviewHandler, tracing: Tracing): ReviewHandler {
  return (review, at) => {
    const asked = askedBy(review);
    // While etcd is waited for, nothing may hold on to the review, which is large.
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

/** Keeps the short texts of values that nobody has checked. */
function texts(values: Json): Attributes {
  return Object.fromEntries(Object.entries(values).filter(isShortText));
}

function isShortText(entry: [string, unknown]): entry is [string, string] {
  const [, value] = entry;
  return typeof value === 'string' && value !== '' && value.length <= LONGEST;
}

/** Every round of a review, and every move of leadership, is a part of it. */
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

/** A member that does not answer is an answer: no round fails. */
function round(answered: readonly boolean[]): SpanResult {
  const count = answered.filter(Boolean).length;
  return { attributes: { 'etcd.asked': answered.length, 'etcd.answered': count }, failed: false };
}

/** Tells both: every request to a member is a part of the round that makes it. */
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
