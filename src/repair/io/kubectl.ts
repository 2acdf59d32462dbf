/* Sends every request through the user's kubectl, so that only kubectl selects the cluster and the credentials. */
import { text } from 'node:stream/consumers';
import { ExpectedError } from '../../text/error.ts';
import type { Annotations, Claim, Node, PersistentVolume, StatefulSet } from '../objects.ts';
import type { RepairKubernetes } from '../ports.ts';
import type { KubectlContext } from './context.ts';
import { TIMEOUT_WITH_LOGIN, type KubectlLogin } from './login.ts';
import { ProcessError, runProcess, type ProcessOptions } from './process.ts';

const REQUEST_TIMEOUT_MS = 120_000;

export function hasStatusReason(error: unknown, ...reasons: readonly string[]): boolean {
  return (
    error instanceof ProcessError && reasons.some((reason) => error.message.includes(`Error from server (${reason})`))
  );
}

export interface KubectlOptions {
  /** The program and the flags that select the cluster. */
  readonly command: readonly string[];
  readonly context: KubectlContext;
  readonly statefulSet: string;
  /** We use our own field manager, because GitOps tools remove fields that are managed by kubectl. */
  readonly fieldManager: string;
  readonly signal: AbortSignal;
  readonly log?: (line: string) => void;
  /** Set if the user has a credential plugin. */
  readonly login?: KubectlLogin;
}

export class Kubectl implements RepairKubernetes {
  /** Aborts each call. */
  signal: AbortSignal;
  protected readonly statefulSet: string;
  readonly #options: KubectlOptions;
  #rawPrefix: Promise<string> | undefined;

  constructor(options: KubectlOptions) {
    this.#options = options;
    this.statefulSet = options.statefulSet;
    this.signal = options.signal;
  }

  stream<T>(args: readonly string[], options: ProcessOptions<T>): Promise<T> {
    const { log, login, context } = this.#options;
    // Log only the first arguments. Later ones may contain a pod's environment variables, including passwords.
    log?.(`kubectl ${args.slice(0, 3).join(' ')}\n`);
    const command = [...this.#options.command, '-n', context.namespace, ...args];
    const abortable = { ...options, signal: AbortSignal.any([this.signal, options.signal]) };
    return login?.run(command, abortable) ?? runProcess(command, abortable);
  }

  async run(args: readonly string[], body?: object, onStderr?: (chunk: string) => void): Promise<string> {
    const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS);
    try {
      return await this.stream(args, {
        input: JSON.stringify(body) ?? '',
        read: text,
        signal,
        ...(onStderr && { onStderr }),
      });
    } catch (error) {
      if (!signal.aborted) throw error;
      if (this.#options.login !== undefined) throw new ExpectedError(TIMEOUT_WITH_LOGIN);
      throw new ExpectedError('the API server has not answered for two minutes. Check your connection to the cluster');
    }
  }

  /**
   * Runs `kubectl delete` without the prompt that ~/.kube/kuberc can turn on. KUBERC=off would also drop that file's
   * allowlist of credential plugins.
   */
  async delete(args: readonly string[], body?: object, onStderr?: (chunk: string) => void): Promise<void> {
    await this.run(['delete', ...args, '--interactive=false'], body, onStderr);
  }

  protected async get<T>(...args: readonly string[]): Promise<T> {
    // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- the API server has validated its own kinds
    return JSON.parse((await this.run(['get', ...args, '-o', 'json'])) || 'null') as T;
  }

  readStatefulSet(): Promise<StatefulSet> {
    return this.get('statefulset', this.statefulSet);
  }

  async annotate(annotations: Annotations, resourceVersion: string): Promise<string | null> {
    try {
      const patch = { metadata: { resourceVersion, annotations } };
      return await this.patch('statefulset', this.statefulSet, patch, '-o', 'jsonpath={.metadata.resourceVersion}');
    } catch (error) {
      if (hasStatusReason(error, 'Conflict')) return null;
      throw error;
    }
  }

  async listClaims(): Promise<readonly Claim[]> {
    return (await this.get<{ items: Claim[] }>('pvc')).items;
  }

  readNode(name: string): Promise<Node | null> {
    return this.get('node', name, '--ignore-not-found');
  }

  readPersistentVolume(name: string): Promise<PersistentVolume | null> {
    return this.get('persistentvolume', name, '--ignore-not-found');
  }

  /** For requests that kubectl has no command for. `path` is that of a core resource in the namespace, as in `pods/a`. */
  async sendRaw(verb: 'replace' | 'delete', path: string, body: object): Promise<void> {
    const prefix = await (this.#rawPrefix ??= this.#findRawPrefix());
    const args = ['--raw', `${prefix}/api/v1/namespaces/${this.#options.context.namespace}/${path}`, '-f', '-'];
    await (verb === 'delete' ? this.delete(args, body) : this.run([verb, ...args], body));
  }

  /** Fails if the object has been replaced by another one of the same name. */
  protected deleteByUid(
    path: string,
    uid: string,
    options: { readonly gracePeriodSeconds?: number } = {},
  ): Promise<void> {
    return this.sendRaw('delete', path, {
      apiVersion: 'v1',
      kind: 'DeleteOptions',
      preconditions: { uid },
      ...options,
    });
  }

  /**
   * In some versions of kubectl, `--raw` drops the path of the server URL. Behind a proxy such as Rancher, the request
   * then reaches another cluster. With that path as a prefix, the request stays in this cluster with every version.
   */
  async #findRawPrefix(): Promise<string> {
    const path = URL.parse(this.#options.context.server)?.pathname.replace(/\/+$/, '') ?? '';
    if (!path.startsWith('/')) return '';
    try {
      await this.run([
        'get',
        '--raw',
        `${path}/apis/apps/v1/namespaces/${this.#options.context.namespace}/statefulsets/${this.statefulSet}`,
      ]);
      return path;
    } catch (error) {
      if (hasStatusReason(error, 'NotFound', 'Forbidden')) return '';
      throw error;
    }
  }

  protected patch(kind: string, name: string, patch: object, ...flags: readonly string[]): Promise<string> {
    return this.run([
      'patch',
      kind,
      name,
      `--field-manager=${this.#options.fieldManager}`,
      '-p',
      JSON.stringify(patch),
      ...flags,
    ]);
  }
}
