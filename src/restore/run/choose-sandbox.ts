/* Chooses where etcd runs on a copy. That is never beside a running member, whose memory it could take. */
import { getErrorMessage } from '../../text/error.ts';
import { canHostSandbox, isReady, type Member } from '../plan/members.ts';
import { failedWith, type Sandbox, type Volume } from './ports.ts';
import { readReach } from './reach.ts';
import type { Session } from './session.ts';

/** Opens a place when it is needed. Returns null if it can't be had. */
type SandboxOpener = () => Promise<Sandbox | null>;

/** Tests for the volumes that have the data already, or need it anyway, the best first. Using one saves a transfer. */
type Preferences = readonly ((volume: Volume) => boolean)[];

/** Runs the action in the first place in which etcd starts, and has room and memory. Returns null if there is no place. */
export async function withSandbox<T>(
  session: Session,
  preferences: Preferences,
  action: (sandbox: Sandbox) => Promise<T>,
): Promise<T | null> {
  let shortage: Error | null = null;
  for (const open of await listSandboxOpeners(session, preferences)) {
    const sandbox = await open();
    if (sandbox === null) continue;
    if (shortage !== null) session.ports.say(`${shortage.message}. Trying in another pod.`);
    try {
      return await action(sandbox);
    } catch (error) {
      if (!failedWith(error, 'no-room', 'no-memory', 'no-trial')) throw error;
      shortage = error;
    }
  }
  if (shortage !== null) throw shortage;
  return null;
}

async function listSandboxOpeners(session: Session, preferences: Preferences): Promise<readonly SandboxOpener[]> {
  const members = await session.readMembers();
  const hosts = members.filter(canHostSandbox);
  const opened = session.volumes.filter(({ member }) => hosts.some(({ uid }) => uid === member.uid));
  const preferred = new Set(preferences.flatMap((isPreferred) => opened.filter(isPreferred)));
  // While etcd serves, transfers cost it nothing, and a member that is down may be about to start.
  const isServing = members.filter(isReady).length > session.etcd.pods.length / 2;
  const first = isServing ? [] : [...preferred];
  const rest = [...new Set([...preferred, ...opened])].filter((volume) => !first.includes(volume));
  const unopened = hosts.filter(({ uid }) => !opened.some(({ member }) => member.uid === uid));
  return [
    ...first.map(toSandboxOpener),
    () => getScratchPod(session),
    ...rest.map(toSandboxOpener),
    () => openAnotherVolume(session, unopened),
  ];
}

function toSandboxOpener({ sandbox }: Volume): SandboxOpener {
  return () => Promise.resolve(sandbox);
}

export function getScratchPod(session: Session): Promise<Sandbox | null> {
  return (session.scratchPod ??= openScratchPod(session));
}

async function openScratchPod({ ports, volumes, request }: Session): Promise<Sandbox | null> {
  const sizes = await Promise.all(volumes.map((volume) => volume.measure(volume.settings.layout).catch(() => 0)));
  const [first] = volumes;
  if (first === undefined) return null;
  ports.say('Starting a temporary pod for test restores');
  try {
    return await ports.openScratchPod(first.member, Math.max(request.snapshot?.bytes ?? 0, ...sizes));
  } catch (error) {
    ports.throwIfInterrupted();
    ports.say(`The temporary pod did not start: ${getErrorMessage(error)}`);
    return null;
  }
}

/** --save has opened only the volume of its source. */
async function openAnotherVolume({ ports, etcd }: Session, hosts: readonly Member[]): Promise<Sandbox | null> {
  if (hosts.length === 0) return null;
  const names = hosts.map(({ name }) => name);
  const [member] = (await readReach(ports.kubernetes, etcd, names)).members;
  return member === undefined ? null : (await ports.openVolume(etcd, member)).sandbox;
}
