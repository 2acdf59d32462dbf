import { FlowControl } from '../../src/webhook/admission/flow-control.ts';

/** Returns the flow control of a replica that is always idle, and so starts every review at once. */
export function createIdleFlowControl(): FlowControl {
  let idleMs = 0;
  return new FlowControl({ hasBacklog: false, waitMs: 0 }, () => (idleMs += 1_000));
}

/** The part of the pod webhook's context that decides about waiting, for tests that are not about overload. */
export const NEVER_BUSY = { flowControl: createIdleFlowControl(), isKnownMember: () => true };
