import type { AnyObject } from '../../objects/metadata.ts';
import { findFromNodeProblem } from '../connections/connections.ts';
import { parseGuard } from './guard-resource.ts';

/**
 * Returns what makes an EtcdGuard unusable and can be seen in the object alone, each as `path: message`. Returns
 * nothing for an object of another kind. Never throws.
 */
export function validateGuard({ kind, metadata = {}, spec }: AnyObject): readonly string[] {
  if (kind !== 'EtcdGuard') return [];
  const { namespace = '', name = '' } = metadata;
  // An object that is being created has no resourceVersion yet, and its status is not the writer's.
  const { guard, problems = [] } = parseGuard({
    metadata: { namespace, name, uid: '', resourceVersion: '' },
    spec,
  });
  const fromNodeProblem = guard === undefined ? null : findFromNodeProblem(guard);
  return fromNodeProblem === null
    ? problems.map(({ path, message }) => `${path}: ${message}`)
    : [fromNodeProblem];
}
