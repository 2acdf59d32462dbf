import type { KubernetesObject } from '../cluster/api/api.ts';
import type { Guards, CommandApi } from './guards/access.ts';
import type { ShownObject } from './status/shown.ts';
import type { ConfigOf } from './options.ts';
import type { Streams } from './streams.ts';

/** What a command is given besides its command line. */
export interface Surroundings {
  readonly streams: Streams;
  /** For the Kubernetes configuration: KUBECONFIG, HOME and the like. */
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly addOns: readonly LazyHooks<CommandHooks>[];
}

/** The places where commands call add-ons. */
export interface CommandHooks {
  /** Runs `etcd-guard init`; resolves with the exit code. */
  readonly init: (config: ConfigOf<'init'>, around: Surroundings) => Promise<number>;
  /** Names the etcd clusters among these pods, guarded or not, for completion. */
  readonly etcdNames: (pods: readonly KubernetesObject[]) => readonly string[];
  /** Opens guards from files; throws a CommandError that names every problem. */
  readonly openFiles: (files: readonly string[], namespace: string | null) => Promise<Guards>;
  /** Lists what `status` shows below the guards of a namespace, or of all. */
  readonly listObjects: (
    api: CommandApi,
    namespace: string | null,
    nowMs: number,
  ) => Promise<readonly ShownObject[]>;
}

/** For each hook that an add-on has, how to load the module that exports it by that name. */
export type LazyHooks<Hooks> = {
  readonly [Name in keyof Hooks]?: () => Promise<Pick<Hooks, Name>>;
};
