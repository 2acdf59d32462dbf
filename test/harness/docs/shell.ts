import { execa, type Options } from 'execa';

/**
 * Runs commands from the docs or from a message, and stops at the first that fails, also within a pipeline. Node's pipes
 * are sockets, on which bash would otherwise read ~/.bashrc as if sshd had started it.
 */
export function runInShell(commands: string, options: ShellOptions) {
  return execa('bash', ['--norc', '-eo', 'pipefail', '-c', commands], options);
}

type ShellOptions = Pick<Options, 'cwd' | 'env' | 'extendEnv' | 'reject' | 'timeout'> & { readonly input?: string };
