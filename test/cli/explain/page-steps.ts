// `etcd-guard explain` prints every step. The pages have only the steps that the program's messages lack.
// Both tables name a step by its first words.

type StepStarts = Readonly<Record<string, readonly string[]>>;

/** The steps that docs/operate/refused.md has, by the kind of denial. */
export const STEPS_BEYOND_DENIAL: StepStarts = {
  'POD has to wait': ['Retry once'],
  "… MEMBER can't be asked": ['Correct spec.members.addresses'],
  '… a cluster of … can spare none': ['Add members', 'Or accept'],
  '… which has deletion protection': ['If you deleted etcd by mistake'],
  'etcd-guard is busy': ['If drains or deletions take too long'],
  "etcd-guard can't find out …": ['Retry'],
};

const RETRY = 'Make the controller retry';
const REMOVED_MEMBER = ['If a pod that had a member', 'If that pod'];

/** The steps that docs/reference/reasons.md leaves out, because the condition's message has them where they apply. */
export const STEPS_IN_CONDITION: StepStarts = {
  ClaimOwnerDeleted: ['To keep the PVCs', 'After a scale-down'],
  RestoreUnfinished: ['If the restore is still running', 'Otherwise run the same command'],
  NeedsSecrets: ['To let ', 'If etcd-guard may read all Secrets'],
  NamespaceNotLabelled: ['Run the command', 'In the namespace etcd-guard'],
  WebhookNotRegistered: ['Restore the webhook configuration'],
  NoSignOfEtcd: ['Run the command'],
  RolloutHeldUnverifiable: [RETRY],
  RolloutHeldQuorumLost: [RETRY],
  RolloutHeldQuorumAtRisk: [RETRY],
  RolloutHeldLeaderProtected: [RETRY],
  RolloutHeldAmbiguousGuard: [RETRY],
  RolloutNotRetried: [RETRY],
  SeveralMemberLists: ['Before you replace a pod', 'If you have just added replicas', 'If they are two'],
  VolumesOfAnotherCluster: ['Before you add or replace a member'],
  ReplacementUnfinished: ['If the replacement is still running', 'Otherwise run the same command'],
  TooFewVoters: [...REMOVED_MEMBER, 'Otherwise, or if only one voter is left'],
  VotersLost: [...REMOVED_MEMBER, 'Otherwise add the missing members'],
  BreakGlassActive: ['When you no longer need the override'],
  CredentialsMissing: ["Put the password of etcd's root user"],
  PasswordRejected: ['Put the password that etcd has'],
  CredentialsFailing: ['Correct spec.members'],
};

function startsWithAny(step: string, starts: readonly string[] = []): boolean {
  return starts.some((start) => step.startsWith(start));
}

export function listStepsBeyondDenial(heading: string, steps: readonly string[]): readonly string[] {
  return steps.filter((step) => startsWithAny(step, STEPS_BEYOND_DENIAL[heading]));
}

export function listStepsBeyondCondition(reason: string, steps: readonly string[]): readonly string[] {
  return steps.filter((step) => !startsWithAny(step, STEPS_IN_CONDITION[reason]));
}
