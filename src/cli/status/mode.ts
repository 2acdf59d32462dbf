import { parseGuardStatus } from '../../kubernetes/guards/guard-resource.ts';
import { withTransitionTimes } from '../../status/cluster-status.ts';
import { getRecordedMode, withMode } from '../../status/mode.ts';
import type { Observation } from '../../status/observation.ts';

export const AUDIT_MODE_NOTE =
  'Not protected: etcd-guard is in audit mode, and only reports what it would deny (docs/install/audit-mode.md).';

/** Marks the observed status with the mode of the etcd-guard that wrote the stored status, if there is one. */
export function withRecordedMode(observation: Observation): Observation {
  const stored = parseGuardStatus(observation.object);
  const mode = getRecordedMode(stored);
  if (mode === null) return observation;
  return { ...observation, status: withTransitionTimes(withMode(observation.status, mode), stored.conditions ?? []) };
}
