/* Starts the containers in which the steps run, keeps them alive, and ends them. */
import { setTimeout as delay } from 'node:timers/promises';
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
import { isRunning, type Container, type Etcd, type Member, type Pod } from '../plan/members.ts';
import type { Task } from '../plan/next-step.ts';
import { refuse } from '../plan/refusals.ts';
import { readSettings } from '../plan/settings.ts';
import { StepError, type Trials, type Volume } from '../run/ports.ts';
import { findField } from './fields.ts';
import { hasStatusReason, type Kubectl } from './kubectl.ts';
import { Shell, type ShellOptions } from './shell.ts';
import { createTrials } from './trials.ts';
import { createVolume } from './volume.ts';

const POLL_MS = 1_000;
/** After a failed pull the kubelet waits before it asks again, also for a new container. */
const PULL_BACK_OFF_MS = 90_000;
const HEARTBEAT_MS = 60_000;
/** A short --timeout is for pods that don't start, not for a large database. */
const MIN_STEP_TIMEOUT_MS = 420_000;

export interface PodsOptions extends Pick<ShellOptions, 'login' | 'temporaryFolder' | 'timeoutMs' | 'say'> {
  readonly run: string;
  readonly task: Task;
  readonly images: Images;
  readonly etcdFlags: readonly string[];
}

type PodId = Pick<Member, 'name' | 'uid'>;

export class Pods {
  readonly #kubectl: Kubectl;
  readonly #options: PodsOptions;
  readonly #shells: Shell[] = [];
  readonly #heartbeat = setInterval(
    () => void Promise.allSettled(this.#shells.map((shell) => shell.run('true'))),
    HEARTBEAT_MS,
  );
  #scratchPod: string | null = null;
  #names = 0;

  constructor(kubectl: Kubectl, options: PodsOptions) {
    this.#kubectl = kubectl;
    this.#options = options;
  }

  async openVolume(etcd: Etcd, member: Member): Promise<Volume> {
    const { run, task, images, etcdFlags: flags } = this.#options;
    const name = `${run}-${++this.#names}`;
    const restarts = task.kind === 'restore' || task.kind === 'undo';
    const work = getWorkFolder(etcd.volumes[0], name, restarts);
    await this.#addContainer(member, buildCopier(member, `busybox-${name}`, work, images.busybox), 'terminated');
    // The member's own pull policy shows whether it could start again.
    const { imagePullPolicy = 'IfNotPresent' } = member.container;
    await this.#addContainer(
      member,
      { ...buildWorker(member, `restore-${name}`, work), ...(restarts && { imagePullPolicy }) },
      'running',
    );
    const shell = await this.#openShell(member, `restore-${name}`, work);
    const assignments = (await shell.run('variables')).matchAll(/([^=\0]+)=([^\0]*)/g);
    const variables = new Map([...assignments].map(([, variable = '', value = '']) => [variable, value]));
    const settings = await readSettings({ member, variables, flags, readFile: (path) => shell.run('show', path) });
    const tools = task.kind === 'undo' ? shell : await this.#findPrograms(member, shell, `tools-${name}`, work);
    return createVolume(tools, member, settings, async () => {
      // A member that is down may be about to restart. Once the kubelet has run a later container, it knows the new image.
      await this.#addContainer(
        member,
        buildContainer(member, `stopped-${name}`, [`${work}.bin`, 'true']),
        'terminated',
        'etcd to stop',
      );
      await this.#poll(member, 'etcd to stop', (pod) => !isRunning({ ...member, pod }));
    });
  }

  /** Returns a shell that has etcd's programs. */
  async #findPrograms(member: Member, shell: Shell, name: string, work: string): Promise<Shell> {
    const { tools: image } = this.#options.images;
    const own = await readPrograms(shell, member.image);
    if (image === null) {
      checkPrograms(own, own);
      return shell;
    }
    // The files that it unpacks have to belong to the member's user, whatever the user of this image is.
    const worker = withImage(buildWorker(member, name, work), image);
    const securityContext = { ...worker.securityContext, runAsUser: Number(await shell.run('id', '-u')) };
    await this.#addContainer(member, { ...worker, securityContext }, 'running');
    const tools = await this.#openShell(member, name, work);
    checkPrograms(await readPrograms(tools, image), own);
    return tools;
  }

  async openScratchPod(member: Member, bytes: number): Promise<Trials> {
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
          if (problem !== undefined) throw new Error(problem);
          return getState(pod, 'trial').running !== undefined;
        });
        return createTrials(await this.#openShell(id, 'trial', SCRATCH_WORK));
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

  /** A scratch pod that can't be deleted ends by itself. */
  async #deleteScratchPods(...selection: readonly string[]): Promise<void> {
    await this.#kubectl.run(['delete', 'pod', ...selection, '--wait=false']).catch(() => undefined);
  }

  async #openShell(id: PodId, container: string, work: string): Promise<Shell> {
    const shell = new Shell({
      ...this.#options,
      pod: id.name,
      work,
      timeoutMs: Math.max(this.#options.timeoutMs, MIN_STEP_TIMEOUT_MS),
      exec: (command, options) =>
        this.#kubectl.stream(['exec', '-i', id.name, '-c', container, '--', ...command], options),
      checkAlive: async () => {
        const { terminated } = getState(await this.#readPod(id), container);
        const fate = terminated?.reason === 'OOMKilled' ? 'was killed for memory' : 'has ended';
        if (terminated !== undefined) throw new StepError('gone', `${id.name}: the container ${container} ${fate}`);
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
        await this.#kubectl.sendToPod('replace', `${member.name}/ephemeralcontainers`, { ...pod, spec });
        return true;
      } catch (error) {
        if (hasStatusReason(error, 'Conflict')) return false;
        throw error;
      }
    });
    await delay(POLL_MS, undefined, { signal: this.#kubectl.signal });
    await this.#poll(member, `${what}. If the node is lost, shut it down and delete the Node`, async (pod) => {
      const [state, detail] = [getState(pod, name), findFailure(pod, name)];
      const reason = state.waiting?.reason ?? '';
      const isEarlierFailure = reason === 'ImagePullBackOff' && performance.now() < patienceEndMs;
      if (detail === undefined || isEarlierFailure) return state[goal] !== undefined;
      if (image === member.image && reason.includes('Image'))
        refuse({ kind: 'no-image', pod: member.name, image, detail });
      const log = await this.#kubectl.run(['logs', member.name, '-c', name]).catch(() => '');
      const advice =
        'busybox (--busybox-image) has to be statically linked, and the volume must have room and not be noexec';
      throw new Error(`${member.name}: a container of ${image} has failed: ${detail} ${log.trim()}\n${advice}`);
    });
  }

  async #poll(id: PodId, what: string, isDone: (pod: Pod) => boolean | Promise<boolean>): Promise<void> {
    const { timeoutMs, say } = this.#options;
    const endMs = performance.now() + timeoutMs;
    for (let polls = 1; !(await isDone(await this.#readPod(id))); polls++) {
      if (performance.now() > endMs) throw new Error(`${id.name}: timed out waiting for ${what}`);
      if (polls % 20 === 0) say(`  ${id.name}: waiting for ${what}`);
      // On the same beat for all members, so that they share a call.
      await delay(POLL_MS - (performance.now() % POLL_MS), undefined, { signal: this.#kubectl.signal });
    }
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
