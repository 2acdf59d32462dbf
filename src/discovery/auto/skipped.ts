import { z } from 'zod';
import type { SkippedCluster } from '../../cli/status/report.ts';
import type { ApiReader } from '../../kubernetes/api/api.ts';
import { eventsIn } from '../../kubernetes/api/resources.ts';
import { compareNames } from '../../text/compare-names.ts';
import { truncateLine } from '../../text/sanitize.ts';
import type { ObjectReference } from '../../webhook/admission/guard-source.ts';
import { findExclusion } from './exclusions.ts';
import { isUnprotected, UNPROTECTED_MESSAGES } from './findings.ts';
import { getPodsOrTemplate, type FoundEtcd } from './found-etcd.ts';
import {
  isSelected,
  listLiveEtcds,
  readNamespaceState,
  REQUEST_TIMEOUT_MS,
  type NamespaceState,
} from './namespace-state.ts';
import { findStrayPods } from './stray-pods.ts';

// Anybody who can write Events in a namespace can imitate those of auto-protect, and an Event outlives its cause. An
// Event therefore only supplies the reason. The live objects decide whether an etcd is listed.

const eventSchema = z.object({
  metadata: z.object({ namespace: z.string() }),
  involvedObject: z.object({ uid: z.string() }),
  reason: z.string(),
  message: z.string().default(''),
  lastTimestamp: z.string(),
});

type SkipEvent = z.output<typeof eventSchema>;

/**
 * For these reasons, the report quotes the Event's message, because the details are stored nowhere else. For all other
 * reasons, the report builds its own message.
 */
const REASONS_WITH_DETAILS: ReadonlySet<string> = new Set([
  'UnknownConnection',
  'SharedLabels',
  'LabelRemoved',
  'NamespaceTooLarge',
  'GuardRefused',
]);

const MAX_MESSAGE_LENGTH = 1_024;

/** Lists the etcds that auto-protect has skipped, and that still have no EtcdGuard. Rejects with an ApiError. */
export async function listSkippedClusters(
  api: ApiReader,
  namespace: string | null,
): Promise<readonly SkippedCluster[]> {
  const byNamespace = Map.groupBy(await readSkipEvents(api, namespace), ({ metadata }) => metadata.namespace);
  const clusters: SkippedCluster[] = [];
  for (const [name, events] of [...byNamespace].toSorted(([a], [b]) => compareNames(a, b))) {
    const state = await readNamespaceState(api, name);
    const etcds = state === null ? [] : listEtcdsWithoutGuard(state);
    for (const etcd of etcds.toSorted((a, b) => compareNames(a.name, b.name))) {
      const event = events.findLast(({ involvedObject }) => involvedObject.uid === etcd.uid);
      if (event === undefined) continue;
      const { reason } = event;
      clusters.push({ namespace: name, name: etcd.name, kind: etcd.kind, reason, message: describeSkip(etcd, event) });
    }
  }
  return clusters;
}

/** Reads the Events that say why an etcd is not protected, oldest first. */
async function readSkipEvents(api: ApiReader, namespace: string | null): Promise<readonly SkipEvent[]> {
  const options = { fieldSelector: 'source=etcd-guard,type=Warning' };
  const objects = await api.list(eventsIn(namespace), options, REQUEST_TIMEOUT_MS);
  return objects
    .flatMap((object) => eventSchema.safeParse(object).data ?? [])
    .filter(({ reason }) => findMessageBuilder(reason) !== null)
    .toSorted((a, b) => Date.parse(a.lastTimestamp) - Date.parse(b.lastTimestamp));
}

function findMessageBuilder(reason: string): ((etcd: ObjectReference, why: string) => string) | null {
  return isUnprotected(reason) ? UNPROTECTED_MESSAGES[reason] : null;
}

function describeSkip(etcd: ObjectReference, { reason, message }: SkipEvent): string {
  const builder = REASONS_WITH_DETAILS.has(reason) ? null : findMessageBuilder(reason);
  if (builder === null) return `Its Event says: ${truncateLine(message, MAX_MESSAGE_LENGTH)}`;
  return `This etcd is not protected: ${builder(etcd, '')}`;
}

/** Returns the etcds that should run, have not opted out, and have no EtcdGuard. */
function listEtcdsWithoutGuard(state: NamespaceState): readonly ObjectReference[] {
  const etcds = listLiveEtcds(state).filter((etcd) => etcd.replicas > 0 && !hasGuardOrOptedOut(etcd, state));
  const strayPods = findStrayPods(state).filter(({ reason }) => reason !== 'OptedOut');
  return [
    ...etcds.map(({ kind, object: { metadata } }) => ({
      kind,
      namespace: state.name,
      name: metadata.name,
      uid: metadata.uid,
    })),
    ...strayPods.map(({ involvedObject }) => involvedObject),
  ];
}

function hasGuardOrOptedOut(etcd: FoundEtcd, state: NamespaceState): boolean {
  const { object, template, pods } = etcd;
  return (
    state.autoGuards.some((guard) => guard.object.metadata.name === object.metadata.name) ||
    getPodsOrTemplate(etcd).every((pod) => isSelected(pod, state.userGuards)) ||
    findExclusion(state, template === null ? pods : [template], object) === 'OptedOut'
  );
}
