/*
 * Settings that keep a busy machine from causing etcd elections that no test expects. Without fsync, a slow disk does
 * not delay heartbeats. With pre-vote, the default from etcd 3.5 on, a restarted member does not depose the leader.
 */

import { execa } from 'execa';
import { memoize } from '../runner/memoize.ts';

const FLAGS = ['--unsafe-no-fsync', '--pre-vote'];

/** The settings as variables. etcd ignores those that it does not know, and rejects flags that repeat them. */
export const STEADY_VARIABLES = { ETCD_UNSAFE_NO_FSYNC: 'true', ETCD_PRE_VOTE: 'true' } as const;

/** Returns the settings as flags, which later flags can override, or none if this etcd is too old for them. */
export const findSteadyFlags = memoize(async (etcd: string): Promise<readonly string[]> => {
  // The help of etcd 3.4 does not list all the flags that it accepts.
  const { failed } = await execa(etcd, [...FLAGS, '--version'], { reject: false });
  return failed ? [] : FLAGS;
});
