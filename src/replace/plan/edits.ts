/*
 * The temporary edits of the StatefulSet. The strategy becomes OnDelete, so that no pod restarts, and then the state
 * becomes `existing`. They are taken back in the opposite order.
 */
import type { Container, Pod, StatefulSet } from '../../repair/objects.ts';
import { applySetting, findStateSetting, hasExisting, setExisting } from './cluster-state.ts';
import { getStatePath, giveBack, isApplied, listManagers, STRATEGY_PATH } from './managed-fields.ts';
import { getStatefulSetName, type Objects } from './observation.ts';
import type { ReplaceRecord, StateEdit } from './record.ts';
import { findContainer, type MemberTemplate } from './template.ts';

export const REVISION_LABEL = 'controller-revision-hash';

/** An operation of a JSON patch. */
export interface PatchOperation {
  readonly op: 'test' | 'add';
  readonly path: string;
  readonly value: unknown;
}

export type EditStep =
  | {
      readonly kind: 'hold-rollouts' | 'set-state' | 'take-back-state' | 'resume-rollouts' | 'give-back-fields';
      readonly patch: readonly PatchOperation[];
    }
  | { readonly kind: 'relabel'; readonly pod: Pod; readonly revision: string };

export function isHeld({ spec }: StatefulSet): boolean {
  return spec?.updateStrategy?.type === 'OnDelete';
}

/** True if the controller has seen the latest edit, so that new pods and `updateRevision` reflect it. */
export function isObserved({ metadata, status }: StatefulSet): boolean {
  return (status?.observedGeneration ?? 0) >= (metadata?.generation ?? 0);
}

/** Returns the pods that a rollout will replace once our edit is taken back. */
export function listOutdatedPods(record: ReplaceRecord, objects: Objects): readonly Pod[] {
  const { statefulSet } = objects;
  const revisions = [statefulSet.status?.updateRevision];
  if (findEditedContainer(record, statefulSet)) revisions.push(record.state?.revision);
  return listOwnPods(objects).filter((pod) => !revisions.includes(getRevision(pod)));
}

/** Returns the record with what is needed to take back the edits that are due. */
export function noteEdits(
  record: ReplaceRecord,
  objects: Objects,
  { container, joins }: MemberTemplate,
): ReplaceRecord {
  const { statefulSet: set } = objects;
  // Outdated pods could restart meanwhile, and the new pod could be made from their template.
  const mustHold = !isHeld(set) && (!joins || listOutdatedPods(record, objects).length > 0);
  const state = joins ? noteEditedRevision(record, set) : planStateEdit(set, container);
  return { ...(mustHold ? noteStrategy(record, set) : record), ...(state && { state }) };
}

export function noteStrategy(record: ReplaceRecord, set: StatefulSet): ReplaceRecord {
  const strategy = { original: { ...set.spec?.updateStrategy }, managers: listManagers(set, STRATEGY_PATH) };
  return { ...record, strategy };
}

/** True if the strategy is OnDelete because of us, and no tool has since made that value its own. */
export function hasOwnHold({ strategy }: ReplaceRecord, set: StatefulSet): boolean {
  return strategy !== undefined && isHeld(set) && !isApplied(set, [...STRATEGY_PATH, 'f:type']);
}

function planStateEdit(set: StatefulSet, container: Container): StateEdit {
  const place = { container: container.name, setting: findStateSetting(container) };
  return { ...place, revision: set.status?.updateRevision ?? '', managers: listManagers(set, getStatePath(place)) };
}

function noteEditedRevision(record: ReplaceRecord, set: StatefulSet): StateEdit | undefined {
  const { state } = record;
  return state && findEditedContainer(record, set) ? { ...state, editedRevision: set.status?.updateRevision } : state;
}

/** Returns the next edit that a new pod needs. `noteEdits` has recorded it. */
export function findNextEdit(record: ReplaceRecord, set: StatefulSet, template: MemberTemplate): EditStep | null {
  if (record.strategy !== undefined && !isHeld(set)) return holdRollouts(set);
  if (template.joins || record.state === undefined) return null;
  const container = setExisting(template.container, record.state.setting);
  return { kind: 'set-state', patch: patchContainer(set, container, record.state) };
}

/** If somebody has turned rolling updates on while the template has our edit, all members are about to restart. */
export function findUrgentHold(record: ReplaceRecord, set: StatefulSet): EditStep | null {
  return findEditedContainer(record, set) && !isHeld(set) ? holdRollouts(set) : null;
}

/** Returns the next step that takes an edit back, or null if none is left. */
export function findNextTakeBack(
  record: ReplaceRecord,
  objects: Objects,
  { staysHeld }: { staysHeld: boolean },
): EditStep | null {
  const { statefulSet: set } = objects;
  const { state, strategy } = record;
  const step = state && takeBackState(record, state, objects);
  if (step) return step;
  if (strategy && hasOwnHold(record, set) && !staysHeld)
    return { kind: 'resume-rollouts', patch: buildPatch(set, '/spec/updateStrategy', strategy.original) };
  return giveBackFields(record, set);
}

function giveBackFields({ strategy, state }: ReplaceRecord, set: StatefulSet): EditStep | null {
  const managedFields = giveBack(set, [
    { path: STRATEGY_PATH, managers: strategy?.managers ?? [] },
    ...(state ? [{ path: getStatePath(state), managers: state.managers }] : []),
  ]);
  return (
    managedFields && { kind: 'give-back-fields', patch: buildPatch(set, '/metadata/managedFields', managedFields) }
  );
}

/**
 * A pod that was made from the edited template gets the label of the template before the edit. No rollout then
 * replaces it, which would gain nothing: etcd ignores the state once a member has data.
 */
function takeBackState(record: ReplaceRecord, state: StateEdit, objects: Objects): EditStep | null {
  const { statefulSet: set } = objects;
  const container = findEditedContainer(record, set);
  const { updateRevision } = set.status ?? {};
  const returnsToRevision = container !== undefined || updateRevision === state.revision;
  const editedRevision = container === undefined ? state.editedRevision : updateRevision;
  const pod = listOwnPods(objects).find((candidate) => getRevision(candidate) === editedRevision);
  if (pod && returnsToRevision && editedRevision !== state.revision)
    return { kind: 'relabel', pod, revision: state.revision };
  if (container === undefined) return null;
  return { kind: 'take-back-state', patch: patchContainer(set, applySetting(container, state.setting), state) };
}

/** Returns etcd's container if the template has our edit, and no tool has since made that value its own. */
function findEditedContainer({ state }: ReplaceRecord, set: StatefulSet): Container | undefined {
  const container = state && findContainer(set.spec?.template ?? {}, state.container);
  if (state === undefined || container === undefined || !hasExisting(container, state.setting)) return undefined;
  const path = [...getStatePath(state), ...(state.setting.field === 'env' ? ['f:value'] : [])];
  return isApplied(set, path) ? undefined : container;
}

function holdRollouts(set: StatefulSet): EditStep {
  return { kind: 'hold-rollouts', patch: buildPatch(set, '/spec/updateStrategy', { type: 'OnDelete' }) };
}

function patchContainer(set: StatefulSet, container: Container, { setting: { field } }: StateEdit) {
  const index = set.spec?.template.spec?.containers.findIndex(({ name }) => name === container.name);
  return buildPatch(set, `/spec/template/spec/containers/${index}/${field}`, container[field]);
}

/** The patch fails if the spec has changed. The resourceVersion can't show that, because the lock keeps changing it. */
function buildPatch({ metadata }: StatefulSet, path: string, value: unknown): readonly PatchOperation[] {
  return [
    { op: 'test', path: '/metadata/generation', value: metadata?.generation },
    { op: 'add', path, value },
  ];
}

function listOwnPods({ pods, statefulSet }: Objects): readonly Pod[] {
  return pods.filter(({ metadata }) => getStatefulSetName(metadata?.name ?? '') === statefulSet.metadata?.name);
}

function getRevision({ metadata }: Pod): string {
  return metadata?.labels?.[REVISION_LABEL] ?? '';
}
