import { join, sep } from 'node:path';
import type { Plugin } from 'rolldown';

const SOURCES = join(import.meta.dirname, '../src') + sep;

/** The start of a path to a page or a component. `deploy/etcd-guard` is kubectl's name for the Deployment. */
const REPOSITORY_PATH = /(?<![\w./-])(?=docs\/|deploy\/webhook\/)/g;

/**
 * Turns the paths that messages name into links below `sourceUrl`, since users of a release have no checkout.
 * It changes our source and not the printed text, so it misses no message and leaves users' text alone.
 * scripts/lib/release.sh does the same for the other files of a release.
 */
export function linkToSource(sourceUrl = ''): Plugin | null {
  if (sourceUrl === '') return null;
  // It becomes part of string literals.
  if (!/^https?:\/\/[\w.:/@%+~-]+$/.test(sourceUrl)) {
    throw new Error(`ETCD_GUARD_SOURCE_URL must look like https://github.com/OWNER/REPOSITORY/blob/TAG: ${sourceUrl}`);
  }
  const prefix = sourceUrl.replace(/\/?$/, '/');
  return {
    name: 'link-to-source',
    transform: (code, id) => (id.startsWith(SOURCES) ? code.replaceAll(REPOSITORY_PATH, prefix) : null),
  };
}
