import type { Bench } from '../bench.ts';
import { measureClaimBursts } from '../overload/claim-bursts.ts';
import type { PartName } from '../part-names.ts';
import type { PartResult } from '../result.ts';
import { measureApiserver } from './apiserver.ts';
import { measureAutoProtect } from './auto-protect.ts';
import { measureClients } from './clients.ts';
import { measureCrowd } from './crowd.ts';
import { measureGrowthCluster } from './growth-cluster.ts';
import { measureGrowth } from './growth.ts';
import { measureHang } from './hang.ts';
import { load } from './load.ts';
import { measureOne } from './one.ts';
import { measureOverload } from './overload.ts';
import { measureSecured } from './secured.ts';
import { measureStartup } from './startup.ts';

/** How each part is measured. */
export const MEASURES: Readonly<Record<PartName, (bench: Bench) => Promise<PartResult>>> = {
  clients: measureClients,
  startup: measureStartup,
  one: measureOne,
  load,
  apiserver: measureApiserver,
  overload: measureOverload,
  'overload/pvcs': measureClaimBursts,
  secured: measureSecured,
  hang: measureHang,
  crowd: measureCrowd,
  growth: measureGrowth,
  'growth-cluster': measureGrowthCluster,
  'auto-protect': measureAutoProtect,
};
