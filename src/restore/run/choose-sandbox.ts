/*
 * Chooses the pod for a sandbox. It is never the pod of a running member, because a second etcd could use up that
 * member's memory.
 */
import { getErrorMessage } from '../../text/error.ts';
import { canHostSandbox, isReady, type Member } from '../plan/members.ts';
import { failedWith, type Sandbox, type Volume } from './ports.ts';
import { readReach } from './reach.ts';
import type { Session } from './session.ts';

/** Opens a sandbox on demand. Returns null if that sandbox is not available. */
type SandboxOpener = () => Promise<Sandbox | null>;

/**
 * Predicates for the preferred volumes, best first. A sandbox on a volume that already has the data, or needs it
 * anyway, saves a transfer.
 */
type Preferences = readonly ((volume: Volume) => boolean)[];

/**
 * Runs the action in the first sandbox in which etcd starts and has enough disk space and memory. Returns null if no
 * sandbox is available.
 */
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
  // While etcd is serving, prefer the temporary pod: transfers cause no downtime then, and a member that is down may be
  // about to start.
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

/** For --save, which has opened only the source's volume so far. */
async function openAnotherVolume({ ports, etcd }: Session, hosts: readonly Member[]): Promise<Sandbox | null> {
  if (hosts.length === 0) return null;
  const names = hosts.map(({ name }) => name);
  const [member] = (await readReach(ports.kubernetes, etcd, names)).members;
  return member === undefined ? null : (await ports.openVolume(etcd, member)).sandbox;
}
