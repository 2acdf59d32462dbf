import { formatExcerpt } from './break-glass.ts';
import { getTargetName } from '../messages/format.ts';
import { allow, type Rule, type RuleMessages } from './rule.ts';

/**
 * Allows a request whose UID precondition does not match the current pod of that name. The API server rejects such a
 * request itself, so no pod is deleted and no reservation is needed.
 */
export const rule: Rule = {
  id: 'precondition-stale',
  reason: 'PreconditionStale',
  description: 'the request asks for another pod of that name; the API server rejects it itself',
  applies: ({ situation: { request, target } }) =>
    request.preconditionUid !== null && target.uid !== null && request.preconditionUid !== target.uid,
  outcome: () => allow('PreconditionStale', { reserve: 'no' }),
};

export const messages: RuleMessages = {
  message: (context) =>
    `The request is for another pod of the name ${getTargetName(context)} (uid ${formatExcerpt(context.situation.request.preconditionUid ?? '?')}): the API server will reject it.`,
};
