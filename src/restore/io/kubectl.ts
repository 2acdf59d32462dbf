/* Sends every request through the user's kubectl, so that only kubectl selects the cluster and the credentials. */
import { text } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { ExpectedError } from '../../text/error.ts';
import { getField, toList, toRecord, toText } from '../../text/json.ts';
import type { Claim, Member, Pod, StatefulSet } from '../plan/members.ts';
import { IMAGE_ANNOTATION, type Annotations } from '../plan/record.ts';
import type { Node, PersistentVolume } from '../plan/unreachable.ts';
import type { Kubernetes } from '../run/ports.ts';
import type { KubectlContext } from './context.ts';
import { TIMEOUT_WITH_LOGIN, type KubectlLogin } from './login.ts';
import { ProcessError, runProcess, type ProcessOptions } from './process.ts';

const BATCH_MS = 100;
const REQUEST_TIMEOUT_MS = 120_000;
/** We use our own field manager, because GitOps tools remove fields that are managed by kubectl. */
const FIELD_MANAGER = '--field-manager=etcd-guard-restore';

export function hasStatusReason(error: unknown, ...reasons: readonly string[]): boolean {
  return (
    error instanceof ProcessError && reasons.some((reason) => error.message.includes(`Error from server (${reason})`))
  );
}

export class Kubectl implements Kubernetes {
  /** Aborts each call. */
  signal: AbortSignal;
  log?: (line: string) => void;
  /** Set if the user has a credential plugin. */
  login?: KubectlLogin;
  readonly #command: readonly string[];
  readonly #context: KubectlContext;
  readonly #statefulSet: string;
  #selector = '';
  #lastList: Promise<unknown> = Promise.resolve();
  #nextList: Promise<readonly Pod[]> | undefined;
  #rawPrefix: Promise<string> | undefined;

  constructor(command: readonly string[], context: KubectlContext, statefulSet: string, signal: AbortSignal) {
    this.#command = [...command, '-n', context.namespace];
    this.#context = context;
    this.#statefulSet = statefulSet;
    this.signal = signal;
  }

  stream<T>(args: readonly string[], options: ProcessOptions<T>): Promise<T> {
    // Log only the first arguments. Later ones may contain a pod's environment variables, including passwords.
    this.log?.(`kubectl ${args.slice(0, 3).join(' ')}\n`);
    const command = [...this.#command, ...args];
    const abortable = { ...options, signal: AbortSignal.any([this.signal, options.signal]) };
    return this.login?.run(command, abortable) ?? runProcess(command, abortable);
  }

  async run(args: readonly string[], body?: object): Promise<string> {
    const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS);
    try {
      return await this.stream(args, { input: JSON.stringify(body) ?? '', read: text, signal });
    } catch (error) {
      if (!signal.aborted) throw error;
      if (this.login !== undefined) throw new ExpectedError(TIMEOUT_WITH_LOGIN);
      throw new ExpectedError('the API server has not answered for two minutes. Check your connection to the cluster');
    }
  }

  /**
   * Runs `kubectl delete` without the prompt that ~/.kube/kuberc can turn on. KUBERC=off would also drop that file's
   * allowlist of credential plugins.
   */
  async delete(args: readonly string[], body?: object): Promise<void> {
    try {
      await this.run(['delete', ...args, '--interactive=false'], body);
    } catch (error) {
      if (!(error instanceof ProcessError && error.message.includes('unknown flag: --interactive'))) throw error;
      // This kubectl has sent no request, and is too old to read a kuberc.
      await this.run(['delete', ...args], body);
    }
  }

  async #get<T>(...args: readonly string[]): Promise<T> {
    // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- the API server has validated its own kinds
    return JSON.parse((await this.run(['get', ...args, '-o', 'json'])) || 'null') as T;
  }

  async readStatefulSet(): Promise<StatefulSet> {
    const set = await this.#get<StatefulSet>('statefulset', this.#statefulSet);
    this.#selector = Object.entries(set.spec?.selector.matchLabels ?? {})
      .map((label) => label.join('='))
      .join(',');
    return set;
  }

  async annotate(annotations: Annotations, resourceVersion: string): Promise<string | null> {
    try {
      const patch = { metadata: { resourceVersion, annotations } };
      return await this.#patch('statefulset', this.#statefulSet, patch, '-o', 'jsonpath={.metadata.resourceVersion}');
    } catch (error) {
      if (hasStatusReason(error, 'Conflict')) return null;
      throw error;
    }
  }

  /**
   * The steps of all members poll the pods, so concurrent callers share one request. That request starts after the last
   * of them has called, so no caller gets a list from before its call.
   */
  listPods(): Promise<readonly Pod[]> {
    return (this.#nextList ??= this.#lastList.then(async () => {
      await delay(BATCH_MS);
      this.#nextList = undefined;
      const list = this.#get<{ items: Pod[] }>('pods', '-l', this.#selector);
      this.#lastList = list.catch(() => undefined);
      return (await list).items;
    }));
  }

  async readPod(name: string): Promise<Pod | null> {
    if (name.replace(/-\d+$/, '') === this.#statefulSet)
      return (await this.listPods()).find(({ metadata }) => metadata?.name === name) ?? null;
    return this.#get('pod', name, '--ignore-not-found');
  }

  async listClaims(): Promise<readonly Claim[]> {
    return (await this.#get<{ items: Claim[] }>('pvc')).items;
  }

  async readSeenIndexes(): Promise<ReadonlyMap<string, number>> {
    const guards = toList(getField(await this.#get('etcdguards'), 'items'));
    const records = guards.flatMap((guard) => Object.entries(toRecord(getField(getField(guard, 'status'), 'volumes'))));
    const indexes = records.map(([uid, record]) => [uid, Number(toText(getField(record, 'raftIndex')))] as const);
    return new Map(indexes.filter(([, index]) => index > 0).toSorted((a, b) => a[1] - b[1]));
  }

  readNode(name: string): Promise<Node | null> {
    return this.#get('node', name, '--ignore-not-found');
  }

  async listNodes(labelSelector: string): Promise<readonly Node[]> {
    return (await this.#get<{ items: Node[] }>('nodes', '-l', labelSelector)).items;
  }

  readPersistentVolume(name: string): Promise<PersistentVolume | null> {
    return this.#get('persistentvolume', name, '--ignore-not-found');
  }

  async setImage({ name, uid, container, image: realImage }: Member, image: string, mode?: 'dry-run'): Promise<void> {
    const metadata = { uid, annotations: { [IMAGE_ANNOTATION]: image === realImage ? null : realImage } };
    const patch = { metadata, spec: { containers: [{ name: container.name, image }] } };
    await this.#patch('pod', name, patch, ...(mode === 'dry-run' ? ['--dry-run=server'] : []));
  }

  async deletePod({ name, uid }: Member): Promise<void> {
    await this.sendToPod('delete', name, { apiVersion: 'v1', kind: 'DeleteOptions', preconditions: { uid } });
  }

  /** For requests that kubectl has no command for. */
  async sendToPod(verb: 'replace' | 'delete', path: string, body: object): Promise<void> {
    const prefix = await (this.#rawPrefix ??= this.#findRawPrefix());
    const args = ['--raw', `${prefix}/api/v1/namespaces/${this.#context.namespace}/pods/${path}`, '-f', '-'];
    await (verb === 'delete' ? this.delete(args, body) : this.run([verb, ...args], body));
  }

  /**
   * In some versions of kubectl, `--raw` drops the path of the server URL. Behind a proxy such as Rancher, the request
   * then reaches another cluster. With that path as a prefix, the request stays in this cluster with every version.
   */
  async #findRawPrefix(): Promise<string> {
    const path = URL.parse(this.#context.server)?.pathname.replace(/\/+$/, '') ?? '';
    if (!path.startsWith('/')) return '';
    try {
      await this.run([
        'get',
        '--raw',
        `${path}/apis/apps/v1/namespaces/${this.#context.namespace}/statefulsets/${this.#statefulSet}`,
      ]);
      return path;
    } catch (error) {
      if (hasStatusReason(error, 'NotFound', 'Forbidden')) return '';
      throw error;
    }
  }

  #patch(kind: string, name: string, patch: object, ...flags: readonly string[]): Promise<string> {
    return this.run(['patch', kind, name, FIELD_MANAGER, '-p', JSON.stringify(patch), ...flags]);
  }
}
