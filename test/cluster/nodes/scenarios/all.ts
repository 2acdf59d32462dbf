import type { Scenario } from '../scenario.ts';
import { AUDIT } from './audit.ts';
import { DRAINS } from './drains.ts';
import { OUTAGES } from './outages.ts';
import { REPAIRS } from './repairs.ts';
import { ROLLOUTS } from './rollouts.ts';
import { TRIAL_REPORT } from './trial-report.ts';

/** Outages come last: they leave the API server with dead connections, on which a drain would abort. */
export const SCENARIOS: readonly Scenario[] = [...DRAINS, ROLLOUTS, AUDIT, TRIAL_REPORT, ...OUTAGES, ...REPAIRS];
