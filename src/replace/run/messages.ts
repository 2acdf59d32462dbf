/* The plan, the reasons for waiting, and the result, in words. */
import { formatTable } from '../../cli/table.ts';
import { getMemberName, isLeader, type MemberView } from '../../decision/cluster-view.ts';
import { formatRepairLink, formatReplacementLink } from '../../decision/messages/repair-page.ts';
import type { KeyCount } from '../../etcd/types.ts';
import { findManagingTool } from '../../objects/managing-tool.ts';
import { toSingleLine } from '../../text/sanitize.ts';
import { findProblem, hasDoomedClaim, listOthers, listPodsThatRolloutWipes, listPodsToRoll } from '../plan/checks.ts';
import { areRollingUpdatesOff, recordEdits } from '../plan/edits.ts';
import type { Wait } from '../plan/next-step.ts';
import { findPod, isVolumeTerminating, type Observation } from '../plan/observation.ts';
import { findMember, getProgress, listOldClaims } from '../plan/progress.ts';
import type { ReplaceRecord } from '../plan/record.ts';
import { readTemplate, type MemberTemplate } from '../plan/template.ts';
import type { Request } from './request.ts';
import { describeRetainedVolumes } from './volume-messages.ts';

const COLUMNS = ['POD', 'MEMBER', 'REVISION', 'KEYS', 'STATE'].map((title) => ({ title }));

const NO_SPARE_MEMBER = "Until then, etcd can't spare another member, so don't drain its nodes.";

/** `counts` is by pod name. */
export function formatMembers(observation: Observation, counts: ReadonlyMap<string, KeyCount | null>): string {
  const rows = observation.view.members.map((member) => {
    const { revision = '-', keys = '-' } = counts.get(member.pods[0] ?? '') ?? {};
    const state = findProblem(member, observation) ?? (isLeader(observation.view, member.id) ? 'leader' : 'follower');
    return [getMemberName(member), member.id, String(revision), String(keys), state].map(toSingleLine);
  });
  return formatTable(
    COLUMNS,
    rows.toSorted(([a = ''], [b = '']) => a.localeCompare(b, 'en', { numeric: true })),
  );
}

export function formatPlan(record: ReplaceRecord, observation: Observation, request: Request): string {
  const template = readTemplate(observation);
  const member = findMember(record, observation);
  const edits = describeEdits(recordEdits(record, observation, template), observation, template);
  const steps = [
    ...edits,
    member && isLeader(observation.view, member.id) && 'transfer the leadership',
    member && `remove the member ${member.id} from etcd`,
    ...describeDeletions(record, observation, template),
    template.scriptAddsMember ? "let the new pod's start script add a new member" : 'add a new member',
    'wait until that member has copied the data from the others',
  ].filter((step) => typeof step === 'string');
  const notes = [
    ...(listOthers(record, observation).length === 2 ? [NO_SPARE_MEMBER] : []),
    ...describeLostNode(observation),
    ...describeDoomedClaims(record, observation, request),
    ...describeRollout(record, observation),
    ...(edits.length > 0 ? describeGitOps(observation) : []),
  ];
  return [`To replace ${record.pod}, this command will:`, ...steps.map((step) => `  - ${step}`), ...notes].join('\n');
}

function describeEdits({ strategy, state }: ReplaceRecord, { statefulSet }: Observation, { joins }: MemberTemplate) {
  const due = [
    ...(strategy && !areRollingUpdatesOff(statefulSet) ? ['turn rolling updates off'] : []),
    ...(joins ? [] : ['set initial-cluster-state to existing']),
  ];
  if (due.length > 0) return [`${due.join(' and ')} in the StatefulSet, and revert that at the end`];
  return (strategy ?? state) ? ['keep its edits of the StatefulSet until the end, and then revert them'] : [];
}

function describeDeletions(record: ReplaceRecord, observation: Observation, template: MemberTemplate): string[] {
  const claims = listOldClaims(record, observation).map(({ metadata, spec: { volumeName = '' } = {} }) => {
    const fate = describeVolume(volumeName, observation, template);
    return `delete the PVC ${metadata?.name}, ${fate}`;
  });
  const pod = findPod(observation);
  const isOld = pod !== undefined && (pod.metadata?.uid === record.podUid || claims.length > 0);
  const force = observation.lostNode === null ? '' : ' by force';
  const data = template.usesEmptyDir ? ', which DELETES THE DATA on its emptyDir' : '';
  return [...claims, ...(isOld ? [`delete the pod ${record.pod}${force}${data}`] : [])];
}

function describeVolume(name: string, observation: Observation, { scriptAddsMember }: MemberTemplate): string {
  const state = observation.volumes.get(name);
  if (state === undefined || state.kind === 'gone') return 'which has no volume';
  if (state.kind === 'not-retainable')
    return `which MAY DELETE THE DATA: its PersistentVolume ${name} can't be retained`;
  if (isVolumeTerminating(observation, name)) return `and with it the PersistentVolume ${name}, which is Terminating`;
  const script = scriptAddsMember ? " (Bitnami's script may erase its data once the member is removed)" : '';
  return `but retain its PersistentVolume ${name}${script}`;
}

function describeLostNode({ lostNode, podName }: Observation): string[] {
  if (lostNode === null) return [];
  return [
    `The node ${lostNode} is lost, but waiting may be enough: the member rejoins with its data if the node returns, or if its volume can move to another node. The new ${podName} needs a node to run on.`,
  ];
}

function describeDoomedClaims(record: ReplaceRecord, observation: Observation, request: Request): string[] {
  const others = listOthers(record, observation).flatMap(({ pods }) => pods.slice(0, 1));
  const doomed = others.filter((name) => hasDoomedClaim(findPod(observation, name) ?? {}, observation)).toSorted();
  const [source] = doomed;
  if (source === undefined) return [];
  const save = ['--from', source, '--save', `${source}-${request.run}.db`, ...request.loginFlags];
  const login = observation.guard.spec.members.auth && request.loginFlags.length === 0 ? ', with --password-file' : '';
  return [
    `Warning: the PVCs of ${doomed.join(', ')} are Terminating or Lost, so each of these members loses its data when its pod ends. Replace them next, and save a snapshot first${login}:\n  ${request.formatCommand('restore', request.statefulSet, ...save)}`,
  ];
}

function describeRollout(record: ReplaceRecord, observation: Observation): string[] {
  const names = listPodsToRoll(record, observation).map(({ metadata }) => metadata?.name);
  return names.length === 0
    ? []
    : [`Afterwards, the unfinished rollout will continue, and restart ${names.join(', ')}.`];
}

function describeGitOps({ statefulSet }: Observation): string[] {
  const tool = findManagingTool(statefulSet.metadata);
  if (tool !== 'Argo CD' && tool !== 'Flux') return [];
  return [
    `${tool} manages the StatefulSet, and may revert the edits. Pause it first: docs/install/gitops.md#pause-for-a-repair`,
  ];
}

export function describeWait(wait: Wait, { pod, statefulSet, kubectl }: Request): string {
  const logs = `(its log: ${kubectl} logs ${pod} --all-containers)`;
  switch (wait.kind) {
    case 'controller':
      return 'for the StatefulSet controller to see the edit';
    case 'old-pod':
      return `for the old pod ${pod} to end`;
    case 'old-claim':
      return `for the PVC ${wait.claim} to go, which another pod that mounts it would prevent`;
    case 'new-pod':
      return `for StatefulSet ${statefulSet} to create the pod ${pod}`;
    case 'node':
      return `for a node, because ${pod} is Pending${wait.detail === undefined ? '' : `: ${wait.detail}`}`;
    case 'script':
      return `for the start script of ${pod} to add its member ${logs}`;
    case 'member':
      return `for the new member: ${wait.problem} ${logs}`;
  }
}

export function formatResult(record: ReplaceRecord, observation: Observation, request: Request): string {
  const progress = getProgress(record, observation);
  const outcome = progress.kind === 'joined' ? formatSuccess(record, progress.member) : 'The replacement has ended.';
  return [outcome, ...describeRetainedVolumes(record, observation, request)].join('\n');
}

function formatSuccess({ pod, clusterId }: ReplaceRecord, { id }: MemberView): string {
  return `Replaced ${pod}: its new member ${id} is a healthy voter of the cluster ${clusterId}, and has caught up.`;
}

export function formatOnDeleteWarning(record: ReplaceRecord, observation: Observation): string {
  const pods = listPodsThatRolloutWipes(record, observation).join(', ');
  return `Warning: the update strategy stays OnDelete, because a rollout would delete the data of ${pods}. It was ${formatStrategy(record)}. To set it back, see ${formatRepairLink('resume-rolling-updates')}`;
}

export function formatUnfinished(record: ReplaceRecord, { pod, resumeCommand }: Request): string {
  const edits = [
    ...(record.strategy ? [`the update strategy OnDelete instead of ${formatStrategy(record)}`] : []),
    ...(record.state ? ['initial-cluster-state=existing, with which no new cluster can bootstrap'] : []),
  ];
  return [
    `UNFINISHED: the replacement of ${pod} has begun. To finish it, run:\n  ${resumeCommand}`,
    "Until then, don't deploy etcd's chart or manifests, and don't roll them back: that can restart a member that the quorum needs. The only exception is a change of the pod template that makes the new pod crash, and that no other member runs yet: see the link below.",
    ...(edits.length > 0 ? [`The StatefulSet may have ${edits.join(', and ')}.`] : []),
    `If the new member can't start, see ${formatReplacementLink('finish-an-interrupted-replacement')}`,
  ].join('\n');
}

function formatStrategy({ strategy }: ReplaceRecord): string {
  return toSingleLine(JSON.stringify(strategy?.original ?? {}));
}
