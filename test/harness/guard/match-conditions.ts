import { readFileSync } from 'node:fs';
import { parse } from 'yaml';
import { z } from 'zod';

const conditionSchema = z.object({ name: z.string(), expression: z.string() });
const patchesSchema = z.array(z.object({ path: z.string(), value: z.unknown() }));

export type MatchCondition = z.infer<typeof conditionSchema>;

/** Returns the match conditions of a webhook, as shipped in `deploy`. */
export function matchConditions(webhook: 0 | 1): readonly MatchCondition[] {
  return ['match-conditions', 'etcd-only'].flatMap((component) => {
    const path = `../../../deploy/webhook/components/${component}/${component}.yaml`;
    const patches = patchesSchema.parse(parse(readFileSync(new URL(path, import.meta.url), 'utf8')));
    return patches
      .filter((patch) => patch.path.startsWith(`/webhooks/${webhook}/matchConditions`))
      .flatMap(({ value }) => conditionSchema.or(z.array(conditionSchema)).parse(value));
  });
}
