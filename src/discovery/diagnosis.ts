// Recognizes the failures of a connection test that have a fix of their own.
import type { Cause } from '../decision/cause.ts';
import { MESH_LINK } from '../decision/messages/proxy.ts';
import type { Member } from '../kubernetes/members/member.ts';
import { servesTls } from './client-url.ts';
import type { ConnectionTestResult } from './connection-check.ts';

export const MESH_ADVICE = `a service mesh or another proxy may be closing etcd-guard's connections: if so, let them through to etcd's client port (${MESH_LINK})`;

/** True if connections are closed or reset as by a sidecar that requires mTLS, and the pods show no TLS. */
export function mayBeBehindMesh(members: readonly Member[], testResult: ConnectionTestResult): boolean {
  return !members.some(servesTls) && listCauses(testResult).some(isDroppedConnection);
}

/** True if etcd accepts the connection, but wants a user, and the tested settings have none. */
export function wantsUser(testResult: ConnectionTestResult): boolean {
  return listCauses(testResult).some((cause) => 'user' in cause && cause.user === null);
}

function isDroppedConnection(cause: Cause): boolean {
  if (cause.kind === 'LoginFailed') return isDroppedConnection(cause.cause);
  return cause.kind === 'ClosedAtOnce' || cause.kind === 'ConnectionReset' || cause.kind === 'ConnectionLost';
}

function listCauses(testResult: ConnectionTestResult): readonly Cause[] {
  return testResult.kind === 'reached' ? [] : (testResult.causes ?? []);
}
