import { getMemberName } from '../decision/cluster-view.ts';
import { buildReplaceAdvice, type ReplaceContext } from '../decision/messages/replace-command.ts';
import { buildEndedLogAdvice } from '../decision/messages/unhealthy-member.ts';
import { formatNextSteps } from '../text/denial.ts';

/**
 * Returns the next steps for the first voter whose container has exited. Returns null if there is no such voter,
 * or no leader from which a new member could get its data.
 */
export function adviseOnCrashedVoter(context: ReplaceContext): string | null {
  const { situation, view } = context;
  const [guard] = situation.guards;
  if (guard === undefined || view?.leader.kind !== 'confirmed') return null;
  const voter = view.members.find(({ learner, problem }) => !learner && problem?.kind === 'ContainerEnded');
  if (voter?.problem?.kind !== 'ContainerEnded') return null;
  const pod = getMemberName(voter);
  const replace = `only if the log says that its data is damaged or lost, replace ${pod}, which deletes its data`;
  return formatNextSteps([
    buildEndedLogAdvice(pod, voter.problem.container, guard.namespace),
    // The kubelet restarts the container, which usually suffices.
    ...(voter.problem.isStuck ? [buildReplaceAdvice(replace, pod, context)] : []),
  ]);
}
