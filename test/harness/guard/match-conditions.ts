import { readFileSync } from 'node:fs';
import { parse } from 'yaml';
import { z } from 'zod';

const conditionSchema = z.object({ name: z.string(), expression: z.string() });
const webhookSchema = z.object({ name: z.string(), matchConditions: z.array(conditionSchema).default([]) });

export type MatchCondition = z.infer<typeof conditionSchema>;

/** Returns the match conditions of a webhook, as shipped in `deploy`. Its name is given without the domain. */
export function matchConditions(webhook: string): readonly MatchCondition[] {
  const text = readFileSync(new URL('../../../deploy/webhook/60-webhook.yaml', import.meta.url), 'utf8');
  const { webhooks } = z.object({ webhooks: z.array(webhookSchema) }).parse(parse(text));
  return webhookSchema.parse(webhooks.find(({ name }) => name === `${webhook}.etcd-guard.io`)).matchConditions;
}
