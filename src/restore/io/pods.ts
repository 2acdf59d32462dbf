/* Starts the containers in which the steps run, keeps them alive, and ends them. */
import { setTimeout as delay } from 'node:timers/promises';
import { hasStatusReason } from '../../repair/io/kubectl.ts';
import { type Container, type Pod, isLost } from '../../repair/objects.ts';
import { ExpectedError } from '../../text/error.ts';
import { truncateLine } from '../../text/sanitize.ts';
import {
  buildContainer,
  buildCopier,
  buildScratchPod,
  buildWorker,
  checkPrograms,
  getWorkFolder,
  listScratchResources,
  SCRATCH_LABEL,
  SCRATCH_WORK,
  withImage,
  type Images,
  type Programs,
} from '../plan/containers.ts';
import { isRunning, listClaimMounts, type Etcd, type Member } from '../plan/members.ts';
import type { Task } from '../plan/next-step.ts';
import { refuse } from '../plan/refusals.ts';
import { readSettings, VOLUMES } from '../plan/settings.ts';
import { StepError, type Mount, type Sandbox } from '../run/ports.ts';
import { findField } from './fields.ts';
import type { RestoreKubectl } from './kubectl.ts';
import { createSandbox } from './sandbox.ts';
import { Shell, type ShellOptions } from './shell.ts';
import { createVolume, searchVolumes } from './volume.ts';

const POLL_MS = 1_000;
/** After a failed image pull, the kubelet backs off before it pulls that image again, even for a new container. */
const PULL_BACK_OFF_MS = 90_000;
/** A node that has just been lost is still reported as Ready, so the node is checked again while we wait for a pod. */
const POLLS_PER_NODE_CHECK = 10;
const STATUS_LAG_MS = 3_000;
const HEARTBEAT_MS = 60_000;
/** A short --timeout is meant for pods that don't start. It must not abort a step on a large database. */
const MIN_STEP_TIMEOUT_MS = 420_000;

export interface PodsOptions extends Pick<ShellOptions, 'login' | 'temporaryFolder' | 'timeoutMs' | 'say'> {
  readonly run: string;
  readonly task: Task;
  readonly images: Images;
  readonly etcdFlags: readonly string[];
}

type PodId = Pick<Member, 'name' | 'uid'>;

export class Pods {
  readonly #kubectl: RestoreKubectl;
  readonly #options: PodsOptions;
  readonly #shells: Shell[] = [];
  readonly #heartbeat = setInterval(
    () => void Promise.allSettled(this.#shells.map((shell) => shell.run('true'))),
    HEARTBEAT_MS,
  );
  #scratchPod: string | null = null;
  #names = 0;

  constructor(kubectl: RestoreKubectl, options: PodsOptions) {
    this.#kubectl = kubectl;
    this.#options = options;
  }

  async openVolume(etcd: Etcd, member: Member): Promise<Mount> {
    const { run, task, images, etcdFlags: flags } = this.#options;
    const name = `${run}-${++this.#names}`;
    const restarts = task.kind === 'restore' || task.kind === 'undo';
    const work = getWorkFolder(etcd.volumes[0], name, restarts);
    await this.#addContainer(member, buildCopier(member, `busybox-${name}`, work, images.busybox), 'terminated');
    // Use the member's own pull policy, to find out before the stop whether its image is available for the restart.
    const { imagePullPolicy = 'IfNotPresent' } = member.container;
    const worker = { ...buildWorker(member, `restore-${name}`, work), ...(restarts && { imagePullPolicy }) };
    const shell = await this.#startWorker(member, worker, work);
    const assignments = (await shell.run('variables')).matchAll(/([^=\0]+)=([^\0]*)/g);
    const variables = new Map([...assignments].map(([, variable = '', value = '']) => [variable, value]));
    const { location, ...settings } = await readSettings({
      member,
      variables,
      flags,
      isOnlyMember: etcd.pods.length === 1,
      readFile: (path) => shell.run('show', path),
    });
    const { tools, version } =
      task.kind === 'undo'
        ? { tools: shell, version: undefined }
        : await this.#findPrograms(member, shell, `tools-${name}`, work);
    const awaitStop = async (): Promise<void> => {
      // A member that is down may be about to restart. So first run one more container: once that has run, the kubelet
      // has also seen the earlier image change, and won't start etcd again.
      await this.#addContainer(
        member,
        buildContainer(member, `stopped-${name}`, [`${work}.bin`, 'true']),
        'terminated',
        'etcd to stop',
      );
      await this.#poll(member, 'etcd to stop', (pod) => !isRunning({ ...member, pod }));
    };
    return {
      member,
      location,
      sandbox: createSandbox(tools),
      search: () =>
        searchVolumes(
          tools,
          etcd.volumes.map((volume) => `${VOLUMES}/${volume}`),
        ),
      withLayout: (layout) => createVolume(tools, { member, settings: { ...settings, layout }, version, awaitStop }),
    };
  }

  /** Returns a shell in a container that has etcd's programs, and the version of those programs. */
  async #findPrograms(member: Member, shell: Shell, name: string, work: string) {
    const { tools: image } = this.#options.images;
    const own = await readPrograms(shell, member.image);
    if (image === null) {
      checkPrograms(own, own);
      return { tools: shell, version: own.version };
    }
    // The unpacked files must belong to the member's user, not to the default user of the tools image.
    const worker = withImage(buildWorker(member, name, work), image);
    const securityContext = { ...worker.securityContext, runAsUser: Number(await shell.run('id', '-u')) };
    const tools = await this.#startWorker(member, { ...worker, securityContext }, work);
    const programs = await readPrograms(tools, image);
    checkPrograms(programs, own);
    return { tools, version: programs.version };
  }

  async openScratchPod(member: Member, bytes: number): Promise<Sandbox> {
    const { run, images } = this.#options;
    let failure: unknown;
    for (const resources of listScratchResources(member, bytes)) {
      const name = (this.#scratchPod = `restore-trial-${run}-${++this.#names}`);
      try {
        const create = ['create', '--validate=false', '-o', 'jsonpath={.metadata.uid}', '-f', '-'];
        const id = { name, uid: await this.#kubectl.run(create, buildScratchPod(member, name, images, resources)) };
        await this.#poll(id, 'the pod to start', (pod) => {
          const scheduling = pod.status?.conditions?.find(({ reason }) => reason === 'Unschedulable');
          const problem = scheduling?.message ?? findFailure(pod, 'busybox') ?? findFailure(pod, 'trial');
          if (problem !== undefined) throw new ExpectedError(problem);
          return getState(pod, 'trial').running !== undefined;
        });
        return createSandbox(await this.#openShell(id, 'trial', SCRATCH_WORK));
      } catch (error) {
        this.#kubectl.signal.throwIfAborted();
        failure ??= error;
        await this.#deleteScratchPods(name);
      }
    }
    throw failure;
  }

  async close(): Promise<void> {
    clearInterval(this.#heartbeat);
    const ofKilledRuns = ['-l', SCRATCH_LABEL, '--field-selector=status.phase=Succeeded'];
    const selections = this.#scratchPod === null ? [] : [[this.#scratchPod], ofKilledRuns];
    const deletions = selections.map((selection) => this.#deleteScratchPods(...selection));
    await Promise.allSettled([...this.#shells.map((shell) => shell.close()), ...deletions]);
  }

  /** Errors are ignored, because a temporary pod exits by itself once it is no longer used. */
  async #deleteScratchPods(...selection: readonly string[]): Promise<void> {
    await this.#kubectl.delete(['pod', ...selection, '--wait=false']).catch(() => undefined);
  }

  async #startWorker(member: Member, worker: Container, work: string): Promise<Shell> {
    await this.#addContainer(member, worker, 'running');
    return this.#openShell(member, worker.name, work, async () => {
      const name = `${worker.name}-${++this.#names}`;
      await this.#addContainer(member, { ...worker, name }, 'running');
      return name;
    });
  }

  /**
   * With cgroup v2, a test restore that runs out of memory gets its whole container killed, but the work directory
   * remains. `replace` then starts another container, and returns its name.
   */
  async #openShell(id: PodId, firstContainer: string, work: string, replace?: () => Promise<string>): Promise<Shell> {
    let container = firstContainer;
    const shell = new Shell({
      ...this.#options,
      pod: id.name,
      work,
      timeoutMs: Math.max(this.#options.timeoutMs, MIN_STEP_TIMEOUT_MS),
      exec: (command, options) =>
        this.#kubectl.stream(['exec', '-i', id.name, '-c', container, '--', ...command], options),
      checkAlive: async (wasKilled) => {
        const name = container;
        // The kubelet needs a moment to report that a container has ended.
        if (wasKilled) await delay(STATUS_LAG_MS, undefined, { signal: this.#kubectl.signal });
        const { terminated } = getState(await this.#readPod(id), name);
        if (terminated === undefined) return;
        if (terminated.reason !== 'OOMKilled')
          throw new StepError('gone', `${id.name}: the container ${name} has ended`);
        container = (await replace?.()) ?? name;
        throw new StepError('no-memory', `${id.name}: the container ${name} was killed for memory`);
      },
    });
    this.#shells.push(shell);
    await shell.install();
    return shell;
  }

  async #addContainer(
    member: Member,
    container: Container,
    goal: 'running' | 'terminated',
    what = 'an ephemeral container',
  ): Promise<void> {
    const { name, image = '' } = container;
    const patienceEndMs = performance.now() + PULL_BACK_OFF_MS;
    await this.#poll(member, 'the API server to take an ephemeral container', async (pod) => {
      const spec = { ...pod.spec, ephemeralContainers: [...(pod.spec?.ephemeralContainers ?? []), container] };
      try {
        await this.#kubectl.sendRaw('replace', `pods/${member.name}/ephemeralcontainers`, { ...pod, spec });
        return true;
      } catch (error) {
        if (hasStatusReason(error, 'Conflict')) return false;
        throw error;
      }
    });
    await delay(POLL_MS, undefined, { signal: this.#kubectl.signal });
    await this.#poll(member, what, async (pod) => {
      const [state, detail] = [getState(pod, name), findFailure(pod, name)];
      const reason = state.waiting?.reason ?? '';
      const isEarlierFailure = reason === 'ImagePullBackOff' && performance.now() < patienceEndMs;
      if (detail === undefined || isEarlierFailure) return state[goal] !== undefined;
      if (image === member.image && reason.includes('Image'))
        refuse({ kind: 'no-image', pod: member.name, image, detail });
      return this.#explainFailure(member, container, detail);
    });
  }

  async #explainFailure(member: Member, { name, image }: Container, detail: string): Promise<never> {
    const log = await this.#kubectl.run(['logs', member.name, '-c', name]).catch(() => '');
    // glibc says "Disk quota exceeded", and musl "Quota exceeded".
    if (/no space left|quota exceeded/i.test(log)) {
      const busyboxImage = this.#options.images.busybox;
      const mountPaths = listClaimMounts(member);
      const { name: pod, container } = member;
      const isNonRoot = Boolean({ ...member.pod.spec?.securityContext, ...container.securityContext }.runAsUser);
      refuse({ kind: 'volume-full', pod, container: container.name, mountPaths, busyboxImage, isNonRoot });
    }
    throw new ExpectedError(
      `${member.name}: a container of ${image} has failed: ${truncateLine(`${detail} ${log}`, 600)}
The nodes need an image with a statically linked busybox (--busybox-image), and the volume must not be mounted noexec`,
    );
  }

  async #poll(id: PodId, what: string, isDone: (pod: Pod) => boolean | Promise<boolean>): Promise<void> {
    const { timeoutMs, say } = this.#options;
    const endMs = performance.now() + timeoutMs;
    for (let polls = 1; ; polls++) {
      const pod = await this.#readPod(id);
      if (await isDone(pod)) return;
      if (performance.now() > endMs) {
        throw new ExpectedError(
          `${id.name}: timed out waiting for ${what}. Check the pod's Events and its node, or raise --timeout`,
        );
      }
      if (polls % POLLS_PER_NODE_CHECK === 0) await this.#checkNode(id, pod.spec?.nodeName);
      if (polls % 20 === 0) say(`  ${id.name}: waiting for ${what}`);
      // Poll at the same moments for all members, so that they share one kubectl call.
      await delay(POLL_MS - (performance.now() % POLL_MS), undefined, { signal: this.#kubectl.signal });
    }
  }

  async #checkNode({ name: pod }: PodId, name: string | undefined): Promise<void> {
    // The permission to read Nodes is optional.
    const node = name === undefined ? undefined : await this.#kubectl.readNode(name).catch(() => undefined);
    if (node !== undefined && isLost(node)) throw new StepError('node-lost', `${pod}: its node ${name} is lost`);
  }

  async #readPod({ name, uid }: PodId): Promise<Pod> {
    const pod = (await this.#kubectl.readPod(name)) ?? {};
    const { metadata = {}, status = {} } = pod;
    if (metadata.uid !== uid || metadata.deletionTimestamp !== undefined)
      throw new StepError('gone', `${name} was deleted`);
    if (status.phase === 'Failed' && status.message !== undefined)
      throw new StepError('gone', `${name} has failed: ${status.message}`);
    return pod;
  }
}

function getState({ status = {} }: Pod, container: string) {
  const { initContainerStatuses = [], containerStatuses = [], ephemeralContainerStatuses = [] } = status;
  return (
    [...initContainerStatuses, ...containerStatuses, ...ephemeralContainerStatuses].find(
      ({ name }) => name === container,
    )?.state ?? {}
  );
}

function findFailure(pod: Pod, container: string): string | undefined {
  const { waiting = {}, terminated = { exitCode: 0 } } = getState(pod, container);
  if (/Err|Image/.test(waiting.reason ?? '')) return waiting.message ?? waiting.reason;
  return terminated.exitCode === 0 ? undefined : (terminated.message ?? terminated.reason);
}

async function readPrograms(shell: Shell, image: string): Promise<Programs> {
  const output = await shell.run('programs');
  const names = ['etcd', 'etcdctl', 'etcdutl'].filter((name) => findField(output, name) !== undefined);
  return { image, names, version: /^etcdctl version: (\d+\.\d+)/m.exec(output)?.[1] };
}
