import { metricDescriptions } from '../../src/claims/metrics.ts';
import { serveKubernetes } from '../../src/claims/webhook.ts';
import type { ClusterReader } from '../../src/kubernetes/guards/cluster-reader.ts';
import type { Json } from '../../src/text/json.ts';
import { CONTEXT, review, shareMetrics } from '../faults/guarded-stateful-set.ts';

const metrics = shareMetrics(metricDescriptions);

/** Returns the outcome of a request to delete a PVC. */
export function reviewClaim(reader: ClusterReader, request: Json, timeoutMs?: number): Promise<string> {
  return createClaimReviewer(reader)(request, timeoutMs);
}

/** Returns a function like `reviewClaim` whose requests all reach the same replica. */
export function createClaimReviewer(reader: ClusterReader) {
  const { handle } = serveKubernetes({
    ...CONTEXT,
    reader,
    metrics,
    isRecordedVolume: () => false,
    checkOperator: () => Promise.reject(new Error('no custom resource owns these claims')),
  });
  return (request: Json, timeoutMs?: number): Promise<string> =>
    review(handle, 'persistentvolumeclaims', request, timeoutMs);
}
