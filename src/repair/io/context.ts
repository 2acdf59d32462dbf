/* Finds out which cluster kubectl will use. Without one, kubectl would send its requests to localhost:8080. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import {
  describeNoCurrentContext,
  KUBECONFIG_HINT,
  SERVICE_ACCOUNT_DIRECTORY,
} from '../../kubernetes/api/kube-config.ts';
import { ExpectedError } from '../../text/error.ts';
import { ProcessError, runProcess } from './process.ts';

type Environment = Readonly<Record<string, string | undefined>>;

/** A field is empty if the kubeconfig does not set it, as in a pod. */
export interface KubectlContext {
  readonly name: string;
  readonly server: string;
  readonly namespace: string;
  /** Set if kubectl may run a credential plugin. */
  readonly mayRunPlugin?: true;
}

const SERVER_FLAG = /^(?:-s|--server|--cluster)(?:=|$)/;
/** With one of these flags, kubectl ignores the pod's service account. A timeout of 0 is the default. */
const IGNORES_SERVICE_ACCOUNT = /^--(?:as|as-group|as-uid|disable-compression|request-timeout(?!=0s?$))(?==|$)/;

/** Throws an ExpectedError if kubectl has no cluster. Sends no request. */
export async function readContext(
  command: readonly string[],
  environment: Environment,
  signal: AbortSignal,
  serviceAccountDirectory = SERVICE_ACCOUNT_DIRECTORY,
): Promise<KubectlContext> {
  const readConfig = (...args: readonly string[]): Promise<string> =>
    runProcess([...command, 'config', ...args], { input: '', read: text, signal });
  const query = String.raw`jsonpath={.current-context}{"\n"}{.clusters[0].cluster.server}{"\n"}{.contexts[0].context.namespace}{"\n"}{.users[0].user.exec.command}`;
  const output = await readConfig('view', '--minify', '-o', query).catch((error: unknown) => {
    if (!(error instanceof ProcessError)) throw error;
    if (error.message.includes('current-context must exist')) return '';
    throw buildKubeconfigError(error.message.replace(/^error: /, ''));
  });
  const context = parseContext(output, command);
  const { name, server } = context;
  if (server !== '' || namesServer(command, environment)) return context;
  if (isInPod(environment, serviceAccountDirectory)) {
    const [flag] = command.flatMap((word) => IGNORES_SERVICE_ACCOUNT.exec(word) ?? []);
    if (flag === undefined) return context;
    throw new ExpectedError(
      `with ${flag}, kubectl ignores this pod's service account: leave that option out, or ${KUBECONFIG_HINT}`,
    );
  }
  if (name !== '') throw buildKubeconfigError(`its context '${name}' has no server; ${KUBECONFIG_HINT}`);
  const names = (await readConfig('get-contexts', '-o', 'name')).split('\n').filter((line) => line !== '');
  throw buildKubeconfigError(describeNoCurrentContext(names, { hasContextOption: true }));
}

function parseContext(output: string, command: readonly string[]): KubectlContext {
  const [name = '', server = '', namespace = '', plugin = ''] = output.split('\n');
  // `config view` shows the context's user, even if --user selects another.
  const mayRunPlugin = plugin !== '' || command.some((word) => /^--user(?:=|$)/.test(word));
  return { name, server, namespace, ...(mayRunPlugin && { mayRunPlugin }) };
}

/** True if kubectl gets its server from somewhere other than the current context. */
function namesServer(command: readonly string[], environment: Environment): boolean {
  return Boolean(environment['KUBERNETES_MASTER']) || command.some((word) => SERVER_FLAG.test(word));
}

/** The condition under which client-go uses the pod's service account. */
function isInPod(environment: Environment, serviceAccountDirectory: string): boolean {
  const hasAddress = Boolean(environment['KUBERNETES_SERVICE_HOST'] && environment['KUBERNETES_SERVICE_PORT']);
  return hasAddress && existsSync(join(serviceAccountDirectory, 'token'));
}

function buildKubeconfigError(why: string): ExpectedError {
  return new ExpectedError(`can't use kubectl's kubeconfig: ${why}`);
}

/** Adds --context to the command, because the kubeconfig's current context may be switched during a run. */
export function pinContext(command: readonly string[], { name }: KubectlContext): readonly string[] {
  return name === '' || command.some((word) => /^--context(=|$)/.test(word))
    ? command
    : [...command, `--context=${name}`];
}

export function describeContext({ name, server }: KubectlContext): string {
  const context = name === '' ? 'no context' : `context ${name}`;
  return `${context} (${server || "the server from kubectl's flags or environment"})`;
}
