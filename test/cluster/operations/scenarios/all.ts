import type { Scenario } from '../scenario.ts';
import { AUTO_PROTECT_SCENARIOS } from './auto-protect.ts';
import { COMMANDS } from './commands.ts';
import { DELETION_PROTECTION } from './deletion-protection.ts';
import { DELETIONS } from './deletions.ts';
import { DISRUPTIONS } from './disruptions.ts';
import { INJECTION } from './injection.ts';
import { LIFECYCLE } from './lifecycle.ts';
import { MANUAL } from './manual.ts';
import { ONLY_COPY } from './only-copy.ts';
import { OTHER_SUITES } from './other-suites.ts';
import { TLS } from './tls.ts';
import { TUTORIAL } from './tutorial.ts';

/** Scenarios with the same installation follow each other, so that they can share it. */
export const SCENARIOS: readonly Scenario[] = [
  DELETIONS,
  ...DISRUPTIONS,
  COMMANDS,
  ...LIFECYCLE,
  ...INJECTION,
  TLS,
  ...AUTO_PROTECT_SCENARIOS,
  DELETION_PROTECTION,
  ONLY_COPY,
  ...MANUAL,
  TUTORIAL,
  ...OTHER_SUITES,
];
