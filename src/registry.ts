import type { AddOn } from './serve/add-on.ts';

/**
 * The add-ons, one per line. Each maps the hooks that it implements to a lazy import of their module. No other file
 * imports an add-on, so an add-on can be removed by deleting its line and its folder.
 */
// oxfmt-ignore
export const ADD_ONS: readonly AddOn[] = [
  { serveKubernetes: () => import('./statefulsets/webhook.ts'), metricDescriptions: () => import('./statefulsets/metrics.ts') },
  { serveKubernetes: () => import('./claims/webhook.ts'), metricDescriptions: () => import('./claims/metrics.ts') },
  { serveKubernetes: () => import('./addons/locks/serve.ts'), metricDescriptions: () => import('./addons/locks/cluster/metrics.ts'), listObjects: () => import('./addons/locks/list-locks.ts'), crd: () => import('./addons/locks/cluster/schema.ts') },
  { serveKubernetes: () => import('./addons/injection/serve.ts'), metricDescriptions: () => import('./addons/injection/cluster/metrics.ts') },
  { serveKubernetes: () => import('./discovery/auto/serve.ts'), metricDescriptions: () => import('./discovery/auto/metrics.ts'), init: () => import('./discovery/init/init.ts'), listEtcdNames: () => import('./discovery/clusters.ts'), listSkippedClusters: () => import('./discovery/auto/skipped.ts'), searchUnguardedClusters: () => import('./discovery/search.ts') },
  { servePage: () => import('./addons/page/status-page.ts') },
  { serveFiles: () => import('./addons/files/serve.ts'), openGuardFiles: () => import('./addons/files/commands.ts') },
];
