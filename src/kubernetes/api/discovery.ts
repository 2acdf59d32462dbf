import { z } from 'zod';

/** API discovery, which any authenticated client may use. */
export interface ResourceDiscovery {
  /**
   * Returns the resources of a group ('' for the core group) by plural name, or null if the group does
   * not exist.
   */
  listResources(group: string, timeoutMs: number): Promise<ReadonlyMap<string, ServedResource> | null>;
}

/** A resource, in the version that the API server prefers. */
export interface ServedResource {
  readonly version: string;
  readonly kind: string;
  readonly clusterScoped?: true;
}

const version = z.object({ version: z.string() });
const groupSchema = z.object({ versions: z.array(version), preferredVersion: version.optional() });
const resourcesSchema = z.object({
  resources: z.array(z.object({ name: z.string(), kind: z.string(), namespaced: z.boolean() })),
});

/** Implements `listResources`. `fetchJson` returns the unchecked JSON at a path, or rejects with an ApiError. */
export async function discoverResources(
  group: string,
  fetchJson: (path: string) => Promise<unknown>,
): Promise<ReadonlyMap<string, ServedResource> | null> {
  const root = group === '' ? '/api' : `/apis/${group}`;
  const versions = group === '' ? ['v1'] : parseVersions(await fetchJson(root));
  if (versions === null) return null;
  const resources = new Map<string, ServedResource>();
  // The preferred version comes last, so that it overwrites the others.
  for (const entry of versions.toReversed()) {
    const { data } = resourcesSchema.safeParse(await fetchJson(`${root}/${entry}`));
    for (const { name, kind, namespaced } of data?.resources ?? []) {
      // Skip subresources, such as `pods/status`.
      if (name.includes('/')) continue;
      resources.set(name, { version: entry, kind, ...(!namespaced && { clusterScoped: true }) });
    }
  }
  return resources;
}

/** Returns the versions of an APIGroup, the preferred one first, or null if the content is not an APIGroup. */
function parseVersions(content: unknown): readonly string[] | null {
  const group = groupSchema.safeParse(content).data;
  if (group === undefined) return null;
  const preferred = group.preferredVersion?.version;
  const versions = group.versions.map((entry) => entry.version);
  return preferred === undefined ? versions : [preferred, ...versions.filter((entry) => entry !== preferred)];
}
