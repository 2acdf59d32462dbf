import { z } from 'zod';
import {
  guardSpec,
  ledgerSchema,
  statusSchema,
  STATUS_COLUMNS,
  volumeRecordsSchema,
} from '../../src/kubernetes/guards/guard-resource-schema.ts';
import { trialSchema } from '../../src/kubernetes/guards/trial-record.ts';
import { ADD_ONS } from '../../src/registry.ts';
import { loadHooks } from '../../src/cli/hooks.ts';
import type { Checked } from './structure.ts';

const ofAddOns = await loadHooks(ADD_ONS, 'crd');

/** Each CRD below deploy/webhook, and what checks its objects here. */
export const CRDS: Readonly<Record<string, Checked>> = {
  '10-crd.yaml': {
    spec: guardSpec,
    status: z.object({
      ...statusSchema.shape,
      disruptedPods: ledgerSchema.optional(),
      volumes: volumeRecordsSchema.optional(),
      trial: trialSchema.optional(),
    }),
    columns: STATUS_COLUMNS,
  },
  ...Object.fromEntries(ofAddOns.map(({ file, ...checked }) => [file, checked])),
};
