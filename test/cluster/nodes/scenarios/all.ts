import type { Scenario } from '../scenario.ts';
import { ABANDONED_RECOVERY } from './abandoned-recovery.ts';
import { ADD_MEMBER_AGAIN } from './add-member.ts';
import { AUDIT } from './audit.ts';
import { DRAINS } from './drains.ts';
import { LATE_STATUSES } from './late-status.ts';
import { LOST_QUORUM_WITHOUT_CREDENTIALS } from './metrics-lost-quorum.ts';
import { OUTAGES } from './outages.ts';
import { REPAIRS } from './repairs.ts';
import { REPLACEMENTS_WITH_SETTINGS } from './replace-settings.ts';
import { REPLACEMENTS_ON_STORAGE } from './replace-storage.ts';
import { REPLACEMENTS } from './replace.ts';
import { ROLLOUTS } from './rollouts.ts';
import { TLS_SWITCHES } from './tls-switch.ts';
import { TRIAL_REPORT } from './trial-report.ts';
import { PARTITION_WITHOUT_CREDENTIALS, WITHOUT_CREDENTIALS } from './without-credentials.ts';

/** Outages come last: they leave the API server with dead connections, on which a drain would abort. */
export const SCENARIOS: readonly Scenario[] = [
  ...DRAINS,
  ...WITHOUT_CREDENTIALS,
  LOST_QUORUM_WITHOUT_CREDENTIALS,
  ROLLOUTS,
  AUDIT,
  TRIAL_REPORT,
  ...LATE_STATUSES,
  ...TLS_SWITCHES,
  ...REPLACEMENTS_ON_STORAGE,
  ...REPLACEMENTS_WITH_SETTINGS,
  ...REPLACEMENTS,
  ADD_MEMBER_AGAIN,
  ...OUTAGES,
  PARTITION_WITHOUT_CREDENTIALS,
  ABANDONED_RECOVERY,
  ...REPAIRS,
];
