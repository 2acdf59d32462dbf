// A user who pastes the commands that a run prints. test/integration/replace-move-aside.test.ts and the scenarios in
// test/cluster/nodes run them for real.
import { z } from 'zod';
import type { SimulatedCluster, Volume } from './simulated-cluster.ts';

const patchSchema = z.array(z.object({ op: z.string(), path: z.string(), value: z.string().optional() }));

/** Returns the commands in a text, which are on indented lines of their own. */
export function listCommands(text: string): readonly string[] {
  return text.match(/(?<=^ {2})(sh -c|kubectl .*patch) .*/gm) ?? [];
}

/** Follows what a run says while it waits, and leaves the cleanup for later. */
export function followSteps(cluster: SimulatedCluster): (text: string) => void {
  return (text) => {
    if (text.startsWith('The new ')) for (const command of listCommands(text)) paste(command, cluster);
  };
}

/** Returns false if the command fails. */
export function paste(command: string, cluster: SimulatedCluster): boolean {
  if (command.startsWith('sh -c')) return moveAside(cluster);
  const [, claim] = /get pvc (\S+) .* grep -q Pending &&/.exec(command) ?? [];
  if (cluster.claims.some((other) => other.name === claim && other.volume !== null)) return false;
  const [, name, patch = ''] = /patch pv (\S+) .*-p '([^']*)'/.exec(command) ?? [];
  const volume = cluster.volumes.find((other) => other.name === name);
  if (volume === undefined || !applyPatch(patch, volume)) return false;
  if (command.includes(' delete pv ')) cluster.volumes = cluster.volumes.filter((other) => other !== volume);
  return true;
}

export function moveAside(cluster: SimulatedCluster): boolean {
  const disk = cluster.getDisk(cluster.getPod());
  if (cluster.members.some(({ id }) => id === disk.member)) return false;
  disk.member = null;
  return true;
}

function applyPatch(patch: string, volume: Volume): boolean {
  for (const { op, path, value = '' } of patchSchema.parse(JSON.parse(patch))) {
    if (op === 'test' && value !== (path === '/spec/claimRef/uid' ? volume.claimUid : volume.reclaimPolicy))
      return false;
    if (op === 'replace') volume.reclaimPolicy = value;
    if (op === 'remove') volume.claimUid = null;
  }
  return true;
}
