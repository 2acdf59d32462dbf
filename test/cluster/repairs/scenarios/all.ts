import type { Scenario } from '../scenario.ts';
import { auditForward, auditShell } from './audit-log.ts';
import { authorities, credentials } from './credentials.ts';
import { colleague, context, crashing, deleted, silent } from './disturbances.ts';
import { doomedStorage } from './doomed-storage.ts';
import { digests, pull, tools } from './images.ts';
import { interrupted } from './interruptions.ts';
import { ordered, wal } from './layouts.ts';
import { lostPassword } from './lost-password.ts';
import { members, missing } from './maintenance.ts';
import { dataOnly, metricsPassword, metricsTls } from './no-credentials.ts';
import { options, runbooks, shrink } from './operating.ts';
import { unnamed, unnamedByHand, unnamedScript } from './other-names.ts';
import { killed, snapshot, stale, volumes } from './outages.ts';
import { probes } from './probes.ts';
import { passwordless, quota, replaced, split } from './refusals.ts';
import { bitnami, configured, declined, five, stray, withoutScript } from './replacements.ts';
import { forced, guessed, hook, recovery, unannounced, unhooked } from './scripts.ts';
import { grow, single } from './single.ts';
import { example, login } from './usage.ts';

/** The longest first, so that a run does not end with one that is left alone. */
export const SCENARIOS: readonly Scenario[] = [
  interrupted,
  example,
  login,
  crashing,
  metricsPassword,
  lostPassword,
  dataOnly,
  snapshot,
  unannounced,
  members,
  shrink,
  declined,
  unnamed,
  unnamedByHand,
  unnamedScript,
  volumes,
  stale,
  wal,
  credentials,
  probes,
  auditForward,
  auditShell,
  single,
  unhooked,
  grow,
  forced,
  missing,
  five,
  killed,
  metricsTls,
  replaced,
  doomedStorage,
  recovery,
  authorities,
  bitnami,
  withoutScript,
  stray,
  configured,
  silent,
  colleague,
  split,
  hook,
  guessed,
  ordered,
  pull,
  tools,
  digests,
  passwordless,
  quota,
  context,
  runbooks,
  options,
  deleted,
];
