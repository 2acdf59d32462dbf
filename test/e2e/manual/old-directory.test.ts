// "Give a pod an empty volume", on storage that names a volume's directory after its PVC.
import type { V1PersistentVolume, V1PersistentVolumeClaim } from '@kubernetes/client-node';
import { globSync } from 'node:fs';
import { chmod, mkdir, readdir, readFile, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { readBlock, type BlockId } from '../../harness/docs/blocks.ts';
import { runInShell } from '../../harness/docs/shell.ts';
import { startKubeApiserver, type KubeApiserver } from '../../harness/kubernetes/kube-apiserver.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../../harness/processes/reaper.ts';

const CLAIMS = '/api/v1/namespaces/default/persistentvolumeclaims';
const STORAGE = { accessModes: ['ReadWriteOnce'], storageClassName: 'standard' };
/** Runs its argument in a shell as ssh does, but on this machine and without privileges. */
const SSH = `sh -c 'sudo() { "$@"; }; eval "$1"' ssh`;

let api: KubeApiserver;
let home: TemporaryDirectory;

beforeAll(async () => {
  api = await startKubeApiserver();
  home = await createTemporaryDirectory('old-directory');
});

afterAll(async () => {
  await api?.stop();
  await home?.remove();
});

function follow(block: BlockId, values: Readonly<Record<string, string>> = {}) {
  const env = { PATH: `${api.binaries}:${process.env['PATH']}`, HOME: home.path, KUBECONFIG: api.kubeconfig };
  return runInShell(readBlock(block, { NS: 'default', SSH, ...values }), { extendEnv: false, env });
}

/** Binds a new PVC as minikube's provisioner does, and writes a member's data. Returns the words for the blocks. */
async function provision(claim: string, volume: string) {
  const path = join(home.path, 'default', claim);
  await mkdir(join(path, 'member'), { recursive: true });
  await writeFile(join(path, 'member/db'), volume);
  await writeFile(join(path, '.hidden'), volume);
  await api.admin.create('/api/v1/persistentvolumes', {
    metadata: { name: volume },
    spec: {
      ...STORAGE,
      capacity: { storage: '1Gi' },
      hostPath: { path },
      claimRef: { namespace: 'default', name: claim },
      persistentVolumeReclaimPolicy: 'Delete',
    },
  });
  const spec = { ...STORAGE, resources: { requests: { storage: '1Gi' } }, volumeName: volume };
  await api.admin.create(CLAIMS, { metadata: { name: claim }, spec });
  // No controller runs that would remove the finalizer.
  await api.admin.patch(`${CLAIMS}/${claim}`, { metadata: { finalizers: null } });
  return { PVC: claim, VOLUME: volume, DIRECTORY: path };
}

test('the list shows that the path ends in the name of the PVC', async () => {
  const { DIRECTORY } = await provision('data-etcd-0', 'pv-0');
  const { stdout } = await follow('docs/repair/lost-quorum.md:paths');
  expect(stdout).toMatch(new RegExp(`^pv-0 +default +data-etcd-0 +${DIRECTORY}$`, 'm'));
});

test('the old data is moved aside, also if the block is pasted twice, and the directory stays', async () => {
  const words = await provision('data-etcd-1', 'pv-1');
  await chmod(words.DIRECTORY, 0o2770);
  const { ino, mode, uid, gid } = await stat(words.DIRECTORY);

  await follow('docs/repair/lost-quorum.md:aside', words);
  const volume: V1PersistentVolume = JSON.parse(await api.admin.requestText('GET', '/api/v1/persistentvolumes/pv-1'));
  expect(volume.spec?.persistentVolumeReclaimPolicy).toBe('Retain');
  await follow('docs/repair/lost-quorum.md:empty-directory', words);
  await follow('docs/repair/lost-quorum.md:empty-directory', words);

  expect(await readdir(words.DIRECTORY)).toEqual([]);
  expect(await stat(words.DIRECTORY)).toMatchObject({ ino, mode, uid, gid });
  const saved = globSync(`${words.DIRECTORY}.old-*/member/db`);
  expect(await Promise.all(saved.map((file) => readFile(file, 'utf8')))).toEqual(['pv-1']);
});

test("pasted late, the blocks leave the new member's PVC and data alone", async () => {
  const words = await provision('data-etcd-2', 'pv-2');
  await follow('docs/repair/lost-quorum.md:aside', words);
  await provision('data-etcd-2', 'pv-2-new');

  await expect(follow('docs/repair/lost-quorum.md:aside', words)).rejects.toThrow('timed out waiting');
  await expect(follow('docs/repair/lost-quorum.md:empty-directory', words)).rejects.toThrow('timed out waiting');

  const claim: V1PersistentVolumeClaim = JSON.parse(await api.admin.requestText('GET', `${CLAIMS}/data-etcd-2`));
  expect(claim.metadata?.annotations).toBeUndefined();
  expect(await readFile(join(words.DIRECTORY, 'member/db'), 'utf8')).toBe('pv-2-new');
});
