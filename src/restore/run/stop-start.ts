/* Stops and starts the members, without changing the pod template, the PVCs or any protection. */
import { ExpectedError, getErrorMessage } from '../../text/error.ts';
import {
  comesBackTheSame,
  getState,
  getStatus,
  getStopImages,
  isInLongBackOff,
  isReady,
  isRunning,
  type Member,
} from '../plan/members.ts';
import { refuse } from '../plan/refusals.ts';
import { checkRestart } from '../plan/settings.ts';
import { askMember, NO_REPLY } from './ask.ts';
import { StepError, type Volume } from './ports.ts';
import type { Session } from './session.ts';

/** Refuses if a preStop hook or a start script would do harm. */
export async function checkScripts(session: Session): Promise<void> {
  const { volumes } = session;
  const hasHook = volumes.some(({ settings }) => settings.removesMemberOnStop);
  const leaders = hasHook ? await Promise.all(volumes.map((volume) => mayHaveLeader(session, volume))) : [];
  checkRestart(volumes, leaders.includes(true));
}

/** Like `checkScripts`, and also finds out with dry runs which image change the API server would admit. */
export async function checkStop(session: Session): Promise<void> {
  const { ports } = session;
  await checkScripts(session);
  const rejection = await dryRunStop(session, 'invalid');
  if (rejection === undefined) return;
  if ((await dryRunStop(session, 'missing')) !== undefined) refuse({ kind: 'stop-rejected', ...rejection });
  session.stopImage = 'missing';
  ports.say(`The image name ${rejection.image} was not accepted: ${rejection.detail}`);
  ports.say(
    'The stop uses a name that the kubelet tries to pull instead. A slow registry then keeps etcd down longer.',
  );
}

/** Returns the first failure. Any error counts, because an admission webhook chooses its own status code. */
async function dryRunStop({ ports, volumes }: Session, kind: Session['stopImage']) {
  const failures = volumes.map(({ pod, member }) => {
    const image = getStopImages(member.image)[kind];
    return ports.kubernetes.setImage(member, image, 'dry-run').then(
      () => undefined,
      (error: unknown) => ({ pod, image, detail: getErrorMessage(error) }),
    );
  });
  return (await Promise.all(failures)).find((failure) => failure !== undefined);
}

/** A member that we can't reach may still have a leader. Assume that it has one if it passes a readiness probe. */
async function mayHaveLeader(session: Session, volume: Volume): Promise<boolean> {
  const { member } = volume;
  const { answer, hasLeader } = await askMember(session, volume);
  return hasLeader || (answer === null && member.container.readinessProbe !== undefined && isReady(member));
}

export async function stopMembers(session: Session): Promise<void> {
  const { ports, lock, volumes } = session;
  session.lastReplay = null;
  ports.say('Stopping all members');
  await lock.check();
  await Promise.all(
    volumes.map(async (volume) => {
      await ports.kubernetes.setImage(volume.member, getStopImages(volume.member.image)[session.stopImage]);
      await volume.awaitStop();
    }),
  );
}

/** Throws if a member may have run since the stop. The next run then stops that member and reads it again. */
export async function checkStillStopped(session: Session): Promise<void> {
  const members = await session.readMembers();
  for (const { pod, member } of session.volumes) {
    const now = members.find(({ uid }) => uid === member.uid);
    if (now === undefined || getState(now) === 'Terminating') throw new StepError('gone', `${pod} was deleted`);
    if (now.container.image !== getStopImages(member.image)[session.stopImage])
      throw new ExpectedError(`somebody has changed the image of ${pod}`);
  }
  await session.lock.check();
}

/** Restores the members' real image, and waits until the kubelet has started each one or its pod is being replaced. */
export async function startMembers(session: Session): Promise<void> {
  const { ports, lock, request } = session;
  ports.say('Starting all members');
  const all = await session.readMembers();
  for (const member of all) session.restartsAtStart.set(member.uid, getStatus(member)?.restartCount ?? 0);
  const stopped = all.filter(({ image, container }) => image !== container.image);
  await lock.check();
  const starts = stopped.map((member) => ports.kubernetes.setImage(member, member.image));
  // Let all patches finish before throwing, so that one failure doesn't keep the other members from forming a quorum.
  await Promise.allSettled(starts);
  await Promise.all(starts);
  const waiting = new Map(session.restartsAtStart);
  const endMs = ports.now() + Math.min(request.timeoutMs, KUBELET_SYNC_MS);
  while (waiting.size > 0 && ports.now() < endMs) {
    await ports.sleep(1_500);
    const members = (await session.readMembers()).filter(
      (member) =>
        waiting.has(member.uid) && !isRunning(member) && getStatus(member)?.restartCount === waiting.get(member.uid),
    );
    if (members.length === 0) return;
    for (const member of members.filter(isInLongBackOff)) {
      await skipBackOff(session, member);
      waiting.delete(member.uid);
    }
  }
}

/** Enough time for the kubelet to report the container's state after the image change. */
const KUBELET_SYNC_MS = 30_000;

/**
 * Deletes the pod, because a new pod has no back-off. If the deletion is unsafe or is denied, the member only starts
 * later.
 */
async function skipBackOff(session: Session, member: Member): Promise<void> {
  const { ports, volumes } = session;
  const { kubernetes } = ports;
  const { spec, status } = member.pod;
  const waits = `${member.name} has been crashing, so the kubelet may keep it waiting for five minutes`;
  try {
    const [set, claims, node] = await Promise.all([
      kubernetes.readStatefulSet(),
      kubernetes.listClaims(),
      kubernetes.readNode(spec?.nodeName ?? ''),
    ]);
    // The pod's status may be stale. If the member has started meanwhile, the deletion would run its preStop hook.
    const staysMember = volumes.some(
      ({ pod, settings }) =>
        pod === member.name && !settings.removesMemberOnStop && !settings.peerUrls.includes(String(status?.podIP)),
    );
    const isSchedulable = node !== null && node.spec?.unschedulable !== true;
    if (!isSchedulable || !staysMember || !comesBackTheSame(member, set, claims)) return ports.say(waits);
    if (await hasStarted(session, member)) return;
    await kubernetes.deletePod(member);
    ports.say(`Deleted the pod ${member.name}, to end the kubelet's back-off. Its PVC stays.`);
  } catch (error) {
    ports.say(`${waits}. Its pod was not deleted: ${getErrorMessage(error)}`);
  }
}

/** The kubelet reports a start a few seconds late, so the member itself is queried too. */
async function hasStarted(session: Session, { name, uid }: Member): Promise<boolean> {
  const volume = session.getVolume(name);
  const { answer, loginProblem } = volume.member.uid === uid ? await volume.ask(1) : NO_REPLY;
  return answer !== null || loginProblem !== null || (await session.listRunning()).includes(name);
}
