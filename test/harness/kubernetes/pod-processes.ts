import { mkdir, symlink, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { z } from 'zod';
import type { KubeApiserver } from './kube-apiserver.ts';
import { KubeError, type KubeClient, type KubeObject } from './kube-client.ts';
import type { RunningPod } from './kubelet.ts';
import { ManagedProcess } from '../processes/managed-process.ts';
import { requirePlatform } from '../programs/platform.ts';
import { createTemporaryDirectory } from '../processes/reaper.ts';
import { STEADY_VARIABLES } from '../etcd/steady-etcd.ts';
import { until } from '../processes/until.ts';

const named = z.looseObject({ name: z.string() });
const podSpec = z.looseObject({
  subdomain: z.string().optional(),
  containers: z.tuple(
    [
      z.looseObject({
        command: z.array(z.string()).default(['etcd']),
        args: z.array(z.string()).default([]),
        env: z.array(z.looseObject({ name: z.string(), value: z.string().optional() })).default([]),
        volumeMounts: z.array(z.looseObject({ name: z.string(), mountPath: z.string() })).default([]),
      }),
    ],
    z.unknown(),
  ),
  volumes: z
    .array(
      z.looseObject({
        name: z.string(),
        secret: z.looseObject({ secretName: z.string() }).optional(),
        configMap: named.optional(),
        persistentVolumeClaim: z.looseObject({ claimName: z.string() }).optional(),
      }),
    )
    .default([]),
});
type PodSpec = z.infer<typeof podSpec>;
const data = z.looseObject({ data: z.record(z.string(), z.string()).default({}) });

export interface PodProcessesOptions {
  /** From `allocateAddresses`. */
  readonly getAddress: (namespace: string, pod: string) => string;
  /** Each PVC gets a subdirectory here that outlives its pods. Without this option, PVCs behave like emptyDirs. */
  readonly claimsDirectory?: string;
  /** The contents of the image's files, by path. All are executable. */
  readonly image?: Readonly<Record<string, string>>;
}

/** Returns a function that gives each pod's name a lasting loopback address, which begins with these three bytes. */
export function allocateAddresses(network: string): PodProcessesOptions['getAddress'] {
  const addresses = new Map<string, string>();
  return (namespace, pod) => {
    const key = `${namespace}/${pod}`;
    const address = addresses.get(key) ?? `${network}.${addresses.size + 1}`;
    addresses.set(key, address);
    return address;
  };
}

/**
 * Runs the command of each pod's first container on its own loopback address, with the pod's variables, Secrets and
 * ConfigMaps. So only the Pod object configures etcd. Its files are deleted with the pod, except those on PVCs in
 * `claimsDirectory`.
 */
export function createCommandRunner(
  api: KubeApiserver,
  { getAddress, claimsDirectory, image = {} }: PodProcessesOptions,
): (pod: KubeObject) => Promise<RunningPod & { readonly process: ManagedProcess }> {
  requirePlatform('linux');
  return async (pod) => {
    const { name, namespace = '' } = pod.metadata;
    const spec = podSpec.parse(pod.spec);
    const podIP = getAddress(namespace, name);
    const directory = await createTemporaryDirectory('pod');
    const localizeHere = (text: string): string =>
      localize(text, spec, {
        root: directory.path,
        files: Object.keys(image),
        podIP,
        name,
        getAddress: (peer) => getAddress(namespace, peer),
      });
    for (const [path, text] of Object.entries(image)) await write(localizeHere(path), localizeHere(text));
    if (claimsDirectory !== undefined) {
      await linkClaims(api.admin, namespace, spec, { localizeHere, claimsDirectory });
    }
    await writeVolumes(api.admin, namespace, spec, localizeHere);
    const [{ command, args, env }] = spec.containers;
    const [program = '', ...rest] = [...command, ...args].map(localizeHere);
    const variables = env.map((one) => [one.name, localizeHere(one.value ?? '')] as const);
    const started = await ManagedProcess.start(program, rest, {
      name: `etcd of pod ${name}`,
      cwd: directory.path,
      env: { ...buildEnvironment(podIP, rest), ...Object.fromEntries(variables) },
      ready: ({ output }) => output.includes('ready to serve client requests'),
    });
    return {
      podIP,
      process: started,
      exit: started.exit,
      async stop(graceMs) {
        await started.stop(graceMs);
        await directory.remove();
      },
    };
  };
}

/** In a container, loopback and etcd's default peer port on it are private. */
function buildEnvironment(podIP: string, words: readonly string[]): NodeJS.ProcessEnv {
  const isTold = words.some((word) => /listen-peer-urls|config-file/.test(word));
  return {
    PATH: process.env['PATH'],
    ...STEADY_VARIABLES,
    ...(process.arch === 'x64' ? {} : { ETCD_UNSUPPORTED_ARCH: process.arch }),
    ...(isTold ? {} : { ETCD_LISTEN_PEER_URLS: `http://${podIP}:2380` }),
  };
}

interface Place {
  readonly root: string;
  readonly files: readonly string[];
  readonly podIP: string;
  readonly name: string;
  readonly getAddress: (pod: string) => string;
}

/** Rewrites addresses, DNS names and paths to those of this machine. */
function localize(text: string, { subdomain, containers: [{ volumeMounts }] }: PodSpec, place: Place): string {
  const own = text
    .replaceAll('$(POD_NAME)', place.name)
    .replaceAll('$(POD_IP)', place.podIP)
    .replaceAll('0.0.0.0', place.podIP);
  const reached =
    subdomain === undefined
      ? own
      : own.replaceAll(new RegExp(`([-a-z0-9]+)\\.${subdomain}\\b`, 'g'), (_, peer: string) => place.getAddress(peer));
  const paths = [...place.files, ...volumeMounts.map(({ mountPath }) => mountPath)];
  return paths.reduce((all, path) => all.replaceAll(path, join(place.root, path)), reached);
}

async function write(file: string, content: string): Promise<void> {
  await mkdir(dirname(file), { recursive: true });
  await writeFile(file, content, { mode: 0o700 });
}

async function linkClaims(
  admin: KubeClient,
  namespace: string,
  { volumes, containers: [{ volumeMounts }] }: PodSpec,
  { localizeHere, claimsDirectory }: { localizeHere: (text: string) => string; claimsDirectory: string },
): Promise<void> {
  for (const { name, mountPath } of volumeMounts) {
    const claim = volumes.find((one) => one.name === name)?.persistentVolumeClaim;
    if (claim === undefined) continue;
    const path = `/api/v1/namespaces/${namespace}/persistentvolumeclaims/${claim.claimName}`;
    // Use the uid, so that a new PVC with an old name starts empty.
    const volume = join(claimsDirectory, (await admin.get(path)).metadata.uid ?? '');
    await mkdir(volume, { recursive: true });
    await mkdir(dirname(localizeHere(mountPath)), { recursive: true });
    await symlink(volume, localizeHere(mountPath));
  }
}

async function writeVolumes(
  admin: KubeClient,
  namespace: string,
  { volumes, containers: [{ volumeMounts }] }: PodSpec,
  here: (text: string) => string,
): Promise<void> {
  for (const { name, mountPath } of volumeMounts) {
    const volume = volumes.find((one) => one.name === name);
    const [kind, object] = volume?.secret
      ? ['secrets', volume.secret.secretName]
      : ['configmaps', volume?.configMap?.name];
    await mkdir(here(mountPath), { recursive: true });
    if (object === undefined) continue;
    const path = `/api/v1/namespaces/${namespace}/${kind}/${object}`;
    for (const [key, text] of Object.entries(data.parse(await admin.get(path)).data)) {
      const content = kind === 'secrets' ? Buffer.from(text, 'base64').toString() : text;
      const isPem = content.startsWith('-----BEGIN');
      await write(join(here(mountPath), key), isPem ? content : here(content));
    }
  }
}

/** Binds pods to a node that is not cordoned, as a scheduler does, until the signal. */
export async function runScheduler(
  { admin }: KubeApiserver,
  nodes: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const bind = async ({ metadata: { name, namespace } }: KubeObject): Promise<boolean> => {
    const found = await admin.list('/api/v1/nodes');
    const open = found.find((node) => nodes.includes(node.metadata.name) && node.spec?.['unschedulable'] !== true);
    if (open === undefined) return false;
    const target = { apiVersion: 'v1', kind: 'Node', name: open.metadata.name };
    const binding = { apiVersion: 'v1', kind: 'Binding', metadata: { name, namespace }, target };
    const path = `/api/v1/namespaces/${namespace}/pods/${name}/binding`;
    return admin.requestText('POST', path, binding).then(
      () => true,
      // The pod was already bound after an earlier watch event, or has been deleted.
      (error: unknown) => error instanceof KubeError && [404, 409].includes(error.code),
    );
  };
  const tryTo = (pod: KubeObject): void => {
    if (pod.spec?.['nodeName'] !== undefined) return;
    const { name } = pod.metadata;
    void until(`${name} has a node`, () => bind(pod), { signal }).catch(() => undefined);
  };
  const handlers = {
    synced: (pods: readonly KubeObject[]) => pods.forEach(tryTo),
    changed: tryTo,
    deleted: () => undefined,
  };
  while (!signal.aborted) {
    await admin.watch('/api/v1/pods', handlers, signal).catch(() => undefined);
    // The API server was unreachable, or the scheduler was stopped.
    await delay(100, undefined, { signal }).catch(() => undefined);
  }
}
