import { z } from 'zod';
import { until } from '../processes/until.ts';
import type { KubeClient } from './kube-client.ts';

type Reader = Pick<KubeClient, 'requestText'>;

const definitionSchema = z.object({
  group: z.string(),
  names: z.object({ plural: z.string() }),
  versions: z.array(z.object({ name: z.string(), served: z.boolean() })),
});
const crdsSchema = z.object({ items: z.array(z.object({ spec: definitionSchema })) });
const namesSchema = z.array(z.object({ name: z.string() }));

/**
 * Waits until discovery has the kinds of all CRDs. `kubectl wait` can't do that: it fails at once on a CRD that has no
 * conditions yet, and discovery follows the condition Established a little later.
 */
export async function waitForCrds({ admin }: { readonly admin: Reader }): Promise<void> {
  const { items } = crdsSchema.parse(await read(admin, '/apis/apiextensions.k8s.io/v1/customresourcedefinitions'));
  for (const { spec } of items) {
    await until(`${spec.names.plural}.${spec.group} are served`, () => isDiscovered(admin, spec));
  }
}

async function isDiscovered(admin: Reader, { group, names, versions }: z.infer<typeof definitionSchema>) {
  const { groups } = z.object({ groups: namesSchema }).parse(await read(admin, '/apis'));
  if (!groups.some(({ name }) => name === group)) return false;
  for (const version of versions.filter(({ served }) => served)) {
    const { resources } = z
      .object({ resources: namesSchema })
      .parse(await read(admin, `/apis/${group}/${version.name}`));
    if (!resources.some(({ name }) => name === names.plural)) return false;
  }
  return true;
}

async function read(admin: Reader, path: string): Promise<unknown> {
  return JSON.parse(await admin.requestText('GET', path));
}
