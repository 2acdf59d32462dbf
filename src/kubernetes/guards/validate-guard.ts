import type { AnyObject } from '../../objects/metadata.ts';
import { findNodeCertificateProblem } from '../connections/connections.ts';
import { parseGuard } from './guard-resource.ts';

/**
 * Returns the problems of an EtcdGuard that can be found without reading other objects, each as `path: message`.
 * Returns nothing for an object of another kind. Never throws.
 */
export function validateGuard({ kind, metadata = {}, spec }: AnyObject): readonly string[] {
  if (kind !== 'EtcdGuard') return [];
  const { namespace = '', name = '' } = metadata;
  // A new object has no resourceVersion yet. The status is left out, since users don't write it.
  const { guard, problems = [] } = parseGuard({
    metadata: { namespace, name, uid: '', resourceVersion: '' },
    spec,
  });
  // The schema can't check that only EtcdGuards in the control-plane namespace set `spec.members.tls.fromNode`.
  const fromNodeProblem = guard === undefined ? null : findNodeCertificateProblem(guard);
  return fromNodeProblem === null ? problems.map(({ path, message }) => `${path}: ${message}`) : [fromNodeProblem];
}
