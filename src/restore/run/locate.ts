/* Finds the members' data on their mounted volumes. */
import { toSingleLine } from '../../text/sanitize.ts';
import { chooseLayout, findMarkedRestore } from '../plan/data-directory.ts';
import type { Task } from '../plan/next-step.ts';
import type { RestoreRecord } from '../plan/record.ts';
import type { Mount, Ports, Volume } from './ports.ts';

export async function locateData(
  ports: Ports,
  mounts: readonly Mount[],
  task: Task,
  record: RestoreRecord | null,
): Promise<Volume[]> {
  const continuesRestore = task.kind === 'undo' || (task.kind === 'restore' && record !== null);
  const needsSearch =
    continuesRestore || mounts.some(({ location }) => location.kind !== 'certain' || location.mayBeOverridden === true);
  const all = await Promise.all(
    mounts.map(async (mount) => ({ ...mount, pod: mount.member.name, paths: needsSearch ? await mount.search() : [] })),
  );
  const isStopped = mounts.some(({ member }) => member.image !== member.container.image);
  const id = record?.id ?? (task.kind === 'undo' ? findMarkedRestore(all, isStopped) : undefined);
  return all.map((mount) => {
    const { pod, location } = mount;
    const layout = chooseLayout(mount, all, id, task.kind);
    if (location.kind !== 'unknown' && layout.snap !== location.layout.snap) {
      const [marked, expected] = [layout, location.layout].map(({ parts: [data] }) => toSingleLine(data));
      const advice = task.kind === 'undo' ? '' : ' If that is the wrong directory, run --undo, and restore again.';
      ports.say(`${pod}: the restore ${id} has used ${marked} instead of ${expected}, and so does this run.${advice}`);
    }
    return mount.withLayout(layout);
  });
}
