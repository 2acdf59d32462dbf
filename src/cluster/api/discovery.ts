import { z } from 'zod';

/** API discovery, which any authenticated client may use. */
export interface ResourceDiscovery {
  /**
   * Returns the namespaced resources of a group ('' for the core group) by plural name, or null if the group does
   * not exist.
   */
  served(group: string, withinMs: number): Promise<ReadonlyMap<string, ServedResource> | null>;
}

/** A resource, in the version that the API server prefers. */
export interface ServedResource {
  readonly version: string;
  readonly kind: string;
}

const version = z.object({ version: z.string() });
const groupSchema = z.object({ versions: z.array(version), preferredVersion: version.optional() });
const resourcesSchema = z.object({
  resources: z.array(z.object({ name: z.string(), kind: z.string(), namespaced: z.boolean() })),
});

/** Implements `ResourceDiscovery`. The callback returns the unchecked JSON at a path, or rejects with an ApiError. */
export async function discover(
  group: string,
  ask: (path: string) => Promise<unknown>,
): Promise<ReadonlyMap<string, ServedResource> | null> {
  const root = group === '' ? '/api' : `/apis/${group}`;
  const versions = group === '' ? ['v1'] : versionsIn(await ask(root));
  if (versions === null) return null;
  const found = new Map<string, ServedResource>();
  // The preferred version comes last, so that it overwrites the others.
  for (const one of versions.toReversed()) {
    const { data } = resourcesSchema.safeParse(await ask(`${root}/${one}`));
    for (const { name, kind, namespaced } of data?.resources ?? []) {
      if (namespaced && !name.includes('/')) found.set(name, { version: one, kind });
    }
  }
  return found;
}

/** Returns the versions of an APIGroup, the preferred one first, or null if the content is not an APIGroup. */
function versionsIn(content: unknown): readonly string[] | null {
  const group = groupSchema.safeParse(content).data;
  if (group === undefined) return null;
  const preferred = group.preferredVersion?.version;
  const all = group.versions.map((one) => one.version);
  return preferred === undefined ? all : [preferred, ...all.filter((one) => one !== preferred)];
}
