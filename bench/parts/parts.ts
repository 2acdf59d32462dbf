import type { Bench } from '../bench.ts';
import type { PartName } from '../part-names.ts';
import type { PartResult } from '../result.ts';
import { apiserver } from './apiserver.ts';
import { autoProtect } from './auto-protect.ts';
import { clients } from './clients.ts';
import { crowd } from './crowd.ts';
import { growthCluster } from './growth-cluster.ts';
import { growth } from './growth.ts';
import { hang } from './hang.ts';
import { load } from './load.ts';
import { one } from './one.ts';
import { startup } from './startup.ts';

/** How each part is measured. */
export const MEASURES: Readonly<Record<PartName, (bench: Bench) => Promise<PartResult>>> = {
  clients,
  startup,
  one,
  load,
  apiserver,
  hang,
  crowd,
  growth,
  'growth-cluster': growthCluster,
  'auto-protect': autoProtect,
};
