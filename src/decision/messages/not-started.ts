import type { Advice } from '../../text/denial.ts';
import { NO_ANSWER } from '../cause.ts';
import type { MessageContext } from '../rule-context.ts';

/** Matches the kubelet's reasons for an image that it can't get, such as `ImagePullBackOff`. */
const IMAGE_PROBLEM = /Image|RegistryUnavailable|SignatureValidationFailed/;

/** Advises on a target whose container waits to start, which no connection setting fixes. Null for any other target. */
export function findNotStartedAdvice(context: MessageContext): readonly Advice[] | null {
  const { name, namespace, downCause } = context.situation.target;
  const cause = context.answer?.kind === 'silent' ? context.answer.cause : NO_ANSWER;
  if (downCause !== 'ContainersEnded' || !['ContainerWaiting', 'Starting'].includes(cause.kind)) return null;
  const lacksImage = cause.kind === 'ContainerWaiting' && IMAGE_PROBLEM.test(cause.reason ?? '');
  return [
    [`see why ${name} has not started`, `kubectl describe pod ${name} -n ${namespace}`],
    ...(lacksImage ? listImageAdvice(context) : []),
  ];
}

/** Offers nothing if the pod may have an outdated template: once it runs, its rollout would delete it with its data. */
function listImageAdvice({ guard, situation: { target, pods } }: MessageContext): readonly Advice[] {
  const setup = pods.find(({ name }) => name === target.name)?.setup;
  if (setup === undefined) return [];
  const outdatedPods = guard?.statefulSets?.find(({ name }) => name === setup.statefulSet)?.outdatedPods;
  if (setup.statefulSet !== null && outdatedPods?.includes(target.name) !== false) return [];
  return [
    [
      'to keep its volumes, correct the image in the pod itself. Save a snapshot before you change its template',
      `kubectl set image pod/${target.name} -n ${target.namespace} ${setup.container}=IMAGE`,
    ],
  ];
}
