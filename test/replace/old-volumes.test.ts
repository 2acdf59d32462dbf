// Storage on which the retained volume is in the new member's way, and the commands that a run prints for it.
import { describe, expect, test } from 'vitest';
import type { PersistentVolume } from '../../src/repair/objects.ts';
import { toVolume } from './api-objects.ts';
import { DenialError, runCommand, type RunOptions } from './fake-ports.ts';
import { setVariable, type Shape } from './objects.ts';
import { findFaults, snapshot } from './outcome.ts';
import { SimulatedCluster } from './simulated-cluster.ts';
import { followSteps, listCommands, moveAside, paste } from './user.ts';

const FORCE = { request: { force: true } };
const DELETES_ONLY_OBJECT = /^kubectl -n shop patch pv pv-4 .*"test".*"Retain"}]' && kubectl -n shop delete pv pv-4$/;

/** Expects that the member is replaced if the user follows the printed steps. */
async function replace(cluster: SimulatedCluster, options: RunOptions = {}) {
  const before = snapshot(cluster);
  const { exitCode, output } = await runCommand(cluster, { read: followSteps(cluster), ...options });
  expect({ exitCode, faults: findFaults(cluster, before), output }).toMatchObject({ exitCode: 0, faults: [] });
  return { output, commands: listCommands(output) };
}

/** Gives each volume this source in place of its own. */
function useSource(cluster: SimulatedCluster, getSource: (name: string) => PersistentVolume['spec']): RunOptions {
  const readPersistentVolume = async (name: string) => {
    const volume = cluster.volumes.find((other) => other.name === name);
    if (volume === undefined) return null;
    const { spec: { hostPath: _, ...spec } = {}, ...rest } = toVolume(volume, cluster.provisioner);
    return { ...rest, spec: { ...spec, ...getSource(name) } };
  };
  return { kubernetes: { readPersistentVolume } };
}

const useSubPath: Shape['change'] = (_spec, { volumeMounts = [] }) =>
  volumeMounts.forEach((one) => (one.subPath = 'a b'));

const onCsi = (volumeHandle: string, attribute: string) => ({
  csi: { driver: 'share', volumeHandle, volumeAttributes: { [attribute]: 'data-kv-1' } },
});

const onNode = (name: string) => ({
  required: {
    nodeSelectorTerms: [{ matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'In', values: [name] }] }],
  },
});

describe('if the new PVC gets the old directory', () => {
  const shape: Shape = { provisioner: 'directories by name' };

  test('--force says where to move the old data aside, and offers to delete only the object', async () => {
    const { output, commands } = await replace(new SimulatedCluster(shape), FORCE);
    expect(output).toMatch(/Warning: the new PVC data-kv-1 gets the old directory[^]*as root on the node node\./);
    expect(commands).toEqual([
      expect.stringMatching(
        /^sh -c .* cd \/storage\/shop\/data-kv-1\/etcd; aside=\/storage\/shop\/data-kv-1\/replaced-/,
      ),
      expect.stringMatching(DELETES_ONLY_OBJECT),
    ]);
  });

  test('a run that times out repeats that step, and a run without --force finishes', async () => {
    const cluster = new SimulatedCluster(shape);
    const before = snapshot(cluster);
    const { exitCode, output } = await runCommand(cluster, FORCE);
    expect([exitCode, output]).toEqual([3, expect.stringMatching(/timed out .*\nThe new kv-1 has .*\n {2}sh -c /)]);
    await runCommand(cluster, { read: followSteps(cluster) });
    expect(findFaults(cluster, before)).toEqual([]);
  });

  test('a run that is resumed right after the removal needs no --force', async () => {
    const cluster = new SimulatedCluster(shape);
    const before = snapshot(cluster);
    await runCommand(cluster, { ...FORCE, after: (call) => call.name === 'removeMember' && call.interrupt() });
    await runCommand(cluster, { read: followSteps(cluster) });
    expect(findFaults(cluster, before)).toEqual([]);
  });

  test("the step is also printed while Bitnami's script waits on the old data", async () => {
    const cluster = new SimulatedCluster({ ...shape, start: 'old Bitnami' });
    cluster.scriptErasesData = false;
    expect((await replace(cluster, FORCE)).commands[0]).toMatch(/^sh -c /);
  });

  test("the step includes a WAL directory on the same volume, as in etcd's documentation", async () => {
    const cluster = new SimulatedCluster({
      ...shape,
      change: (_spec, container) => void (container.args = ['--data-dir=/data', '--wal-dir=/data/wal']),
    });
    const { commands } = await replace(cluster, FORCE);
    expect(commands[0]).toMatch(/cd \/storage\/shop\/data-kv-1; .* wal\/\*\.wal.* mv member wal /);
  });

  test('the step includes the subPath of the mount', async () => {
    const { commands } = await replace(new SimulatedCluster({ ...shape, change: useSubPath }), FORCE);
    expect(commands[0]).toContain(String.raw`cd '\''/storage/shop/data-kv-1/a b/etcd'\'';`);
  });

  test.each<PersistentVolume['spec']>([
    { nfs: { server: 'filer', path: '/exports/shop-data-kv-1/' } },
    {
      csi: {
        driver: 'nfs',
        volumeHandle: 'a',
        volumeAttributes: { server: 'filer', share: '/exports', subdir: 'shop-data-kv-1' },
      },
    },
  ])('on %j, the step names the NFS server', async (source) => {
    const cluster = new SimulatedCluster(shape);
    const options = useSource(cluster, () => source);
    expect((await runCommand(cluster, options)).exitCode).toBe(1);
    const { output } = await replace(cluster, { ...options, ...FORCE });
    expect(output).toMatch(/on the NFS server filer\..*\n.* cd \/exports\/shop-data-kv-1\/etcd;/);
  });

  test('under a name that did not show that, the run still prints the step, and deletes no storage', async () => {
    const cluster = new SimulatedCluster(shape);
    const options = useSource(cluster, () => ({ hostPath: { path: '/storage/data-kv-1/volume' } }));
    const { commands } = await replace(cluster, options);
    expect(commands).toEqual([expect.stringMatching(/^sh -c /), expect.stringMatching(DELETES_ONLY_OBJECT)]);
  });
});

const listAdvice = (output: string) => output.match(/^The new kv-1 .*/gm) ?? [];

/** Has a script that adds no member while there is data, and has lost its member before the run. */
function createClusterWithoutMember(shape: Shape = {}): SimulatedCluster {
  const cluster = new SimulatedCluster({ provisioner: 'directories by name', start: 'old Bitnami', ...shape });
  cluster.scriptErasesData = false;
  cluster.removeMember();
  return cluster;
}

const useOwnWalDirectory: Shape['change'] = (_spec, container) => setVariable(container, 'ETCD_WAL_DIR', '/data/wal');

describe('if no command can check whose data is in the way', () => {
  test('the run says in words what to move, while it waits and at its exit', async () => {
    const { exitCode, output } = await runCommand(createClusterWithoutMember(), FORCE);
    const advice = expect.stringMatching(
      /Do nothing if kv-1 has joined.* on the node node, move the contents of \/storage\/shop\/data-kv-1\/etcd .*`member` last.*owner and mode/,
    );
    expect([exitCode, listAdvice(output), listCommands(output)]).toEqual([3, [advice, advice], []]);
    expect(output).toMatch(/timed out .*\nThe new kv-1 /);
  });

  test('the replacement ends once the user has moved the data', async () => {
    const cluster = createClusterWithoutMember();
    const read = (text: string) => void (text.startsWith('The new kv-1') && moveAside(cluster));
    const { exitCode, output } = await runCommand(cluster, { ...FORCE, read });
    expect([exitCode, listAdvice(output).length]).toEqual([0, 1]);
  });

  test('the words name the NFS server', async () => {
    const cluster = createClusterWithoutMember();
    const options = useSource(cluster, () => ({ nfs: { server: 'filer', path: '/exports/shop-data-kv-1' } }));
    const { output } = await runCommand(cluster, { ...options, ...FORCE });
    expect(output).toContain('on the NFS server filer, move the contents of /exports/shop-data-kv-1/etcd ');
  });

  test('the words name a WAL directory outside `member`', async () => {
    const { output } = await runCommand(createClusterWithoutMember({ change: useOwnWalDirectory }), FORCE);
    expect(output).toContain('the WAL directory /storage/shop/data-kv-1/wal');
  });

  test('the words name the directory of each volume if the WAL has its own', async () => {
    const cluster = new SimulatedCluster({ provisioner: 'directories by name', storage: 'separate WAL' });
    const getPath = (name: string) => `/storage/${cluster.volumes.find((one) => one.name === name)?.claimName}/volume`;
    const { exitCode, output } = await runCommand(
      cluster,
      useSource(cluster, (name) => ({ hostPath: { path: getPath(name) } })),
    );
    const places = listAdvice(output).map((text) => /on the node node, look under (\S+)/.exec(text)?.[1]);
    const expected = ['/storage/data-kv-1/volume', '/storage/wal-kv-1/volume'];
    expect([exitCode, places, listCommands(output)]).toEqual([3, [...expected, ...expected], []]);
  });

  test('the words name the PersistentVolume if it shows no directory', async () => {
    const cluster = new SimulatedCluster({ provisioner: 'directories by name' });
    const { output } = await runCommand(
      cluster,
      useSource(cluster, (name) => onCsi(name, 'subDir')),
    );
    expect(output).toMatch(/on the node node, look on the PersistentVolume pv-\d+ /);
  });

  test('the run says nothing of old data on a new, empty volume', async () => {
    const cluster = createClusterWithoutMember({ provisioner: 'directories by UID' });
    const { exitCode, output } = await runCommand(cluster);
    expect([exitCode, listAdvice(output)]).toEqual([0, []]);
  });
});

describe('the cleanup', () => {
  test.each<readonly [string, boolean, (name: string) => PersistentVolume['spec']]>([
    ['another CSI volume', true, (name) => ({ csi: { driver: 'disk', volumeHandle: name } })],
    ['the same path on another node', true, (name) => ({ hostPath: { path: '/data' }, nodeAffinity: onNode(name) })],
    ['a CSI volume that only notes the name of its PVC', true, (name) => onCsi(name, 'csi.storage.k8s.io/pvc/name')],
    ['the same subdirectory of a CSI share', false, (name) => onCsi(name, 'subDir')],
    ['the same CSI volume', false, () => ({ csi: { driver: 'disk', volumeHandle: 'a' } })],
    ['the same path on the same node', false, () => ({ hostPath: { path: '/data' }, nodeAffinity: onNode('a') })],
    ['a subdirectory', false, (name) => ({ hostPath: { path: name === 'pv-4' ? '/data' : `/data/${name}` } })],
  ])('with the new PVC on %s, deletes the old storage: %s', async (_name, deletes, getSource) => {
    const cluster = new SimulatedCluster();
    const { commands } = await replace(cluster, useSource(cluster, getSource));
    expect(commands.at(-1)).toMatch(deletes ? /"Delete"}]'$/ : DELETES_ONLY_OBJECT);
  });

  test("deletes no storage if the new volume can't be read", async () => {
    const cluster = new SimulatedCluster();
    const known = new Set(cluster.volumes.map(({ name }) => name));
    const getSource = (name: string) => {
      if (known.has(name)) return {};
      throw new DenialError('forbidden');
    };
    expect((await replace(cluster, useSource(cluster, getSource))).commands).toEqual([
      expect.stringMatching(DELETES_ONLY_OBJECT),
    ]);
  });

  test('reads no volume whose name in the record is an option of kubectl', async () => {
    const cluster = new SimulatedCluster();
    await runCommand(cluster, { after: (call) => call.name === 'addMember' && call.interrupt() });
    for (const [key, text] of Object.entries(cluster.annotations))
      cluster.annotations[key] = text.replace('"pv-4"', '"--server=x"');
    const names: string[] = [];
    const readPersistentVolume = async (name: string) => {
      names.push(name);
      return null;
    };
    const { exitCode } = await runCommand(cluster, { kubernetes: { readPersistentVolume } });
    expect([exitCode, names.includes('--server=x')]).toEqual([0, false]);
  });
});

describe.each([
  { provisioner: 'local disks', says: /DELETES THE OLD MEMBER'S DATA/, steps: ['kubectl'] },
  { provisioner: 'volumes by hand', says: /offer it to the new PVC/, steps: ['kubectl', 'sh'] },
] as const)('with $provisioner and none to spare', ({ provisioner, says, steps }) => {
  test('the run warns, frees nothing, and names the retained volume while it waits and at its exit', async () => {
    const cluster = new SimulatedCluster({ provisioner });
    const { exitCode, output } = await runCommand(cluster);
    expect(output).toMatch(/^Warning: .* pv-4 .* may need a free volume/m);
    expect(output.match(/^The new PVC may lack a free volume.* pv-4\..*/gm)).toEqual([
      expect.stringMatching(says),
      expect.stringMatching(says),
    ]);
    const old = cluster.volumes.find(({ name }) => name === 'pv-4');
    expect([exitCode, old]).toMatchObject([3, { reclaimPolicy: 'Retain', claimUid: 'claim-4' }]);
  });

  test('the printed steps finish the replacement, and do nothing if they are pasted again', async () => {
    const cluster = new SimulatedCluster({ provisioner });
    const { commands } = await replace(cluster);
    expect(commands.map((command) => command.split(' ')[0])).toEqual(steps);
    expect(commands.filter((command) => paste(command, cluster))).toEqual([]);
  });

  test('the run does not offer to free the disk while another member is down', async () => {
    const cluster = new SimulatedCluster({ provisioner });
    const read = (text: string) => void (text.startsWith('The new PVC') && cluster.fail('kv-2'));
    const { exitCode, output } = await runCommand(cluster, { read });
    expect([exitCode, listCommands(output).length]).toEqual([3, 1]);
  });
});

test('a volume that was made by hand is not freed once the new PVC has another one', async () => {
  const cluster = new SimulatedCluster({ provisioner: 'volumes by hand' });
  const [command = ''] = listCommands((await runCommand(cluster)).output);
  cluster.volumes.push({
    name: 'spare',
    claimName: 'data-kv-1',
    claimUid: null,
    reclaimPolicy: 'Retain',
    member: null,
  });
  cluster.settle();
  expect([command, paste(command, cluster)]).toEqual([expect.stringContaining('pv-4'), false]);
});

test('a device that was made by hand has to be emptied before it is freed', async () => {
  const cluster = new SimulatedCluster({ provisioner: 'volumes by hand' });
  const { output } = await runCommand(
    cluster,
    useSource(cluster, () => ({ local: { path: '/dev/sdb' } })),
  );
  expect(output).toContain("FIRST MOVE ETCD'S DATA AND WAL OFF THAT DISK");
});

test('a provisioned volume is not offered to a pod that waits for a node', async () => {
  const cluster = new SimulatedCluster();
  cluster.hasSpareNode = false;
  const { exitCode, output } = await runCommand(cluster);
  expect([exitCode, listCommands(output)]).toEqual([3, []]);
});
