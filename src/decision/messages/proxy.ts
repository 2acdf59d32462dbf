import type { Advice } from '../../text/denial.ts';
import type { Cause } from '../cause.ts';
import { findCause, type Evidence, type PodFacts } from '../situation.ts';

export const MESH_LINK = 'docs/install/platforms.md#service-meshes';

const PROXY_ADVICE = `etcd's pods show no TLS, so check whether a service mesh or a proxy closes etcd-guard's connections: see ${MESH_LINK}`;

/** What the members have answered, and what their pods show about the client port. */
export interface ConnectionEvidence extends Pick<Evidence, 'answers'> {
  readonly pods: readonly Pick<PodFacts, 'name' | 'ready' | 'servesTls'>[];
}

/** Advises on members whose connections a sidecar may be closing. With `podName`, only that pod counts. */
export function listProxyAdvice({ pods, answers }: ConnectionEvidence, podName?: string): readonly Advice[] {
  const asked = pods.filter(({ name }) => podName === undefined || name === podName);
  return asked.some((pod) => mayBeBehindProxy(pod, findCause(answers?.get(pod.name)))) ? [[PROXY_ADVICE]] : [];
}

function mayBeBehindProxy(pod: ConnectionEvidence['pods'][number], cause: Cause | null): boolean {
  if (cause === null || pod.servesTls !== false) return false;
  if (cause.kind === 'LoginFailed') return mayBeBehindProxy(pod, cause.cause);
  // A member that crashes also resets its connections, but its pod does not stay Ready.
  const isReset = cause.kind === 'ConnectionReset' || cause.kind === 'ConnectionLost';
  return cause.kind === 'ClosedAtOnce' || (isReset && pod.ready === true);
}
