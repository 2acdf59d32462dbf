import type { Stored } from '../kubernetes/api/api.ts';
import type { Pod } from '../objects/pod.ts';
import type { GuardAccess, CommandApi } from './guards/access.ts';
import type { ObjectReport, SkippedCluster, UnguardedCluster } from './status/report.ts';
import type { ConfigOf } from './options.ts';
import type { Streams } from './streams.ts';

/** The dependencies that a command receives in addition to its command line. */
export interface CommandContext {
  readonly streams: Streams;
  /**
   * Environment variables, used to find the Kubernetes configuration (KUBECONFIG, HOME and others).
   */
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly addOns: readonly LazyHooks<CommandHooks>[];
  /** Set in Tab completion, where a credential plugin must neither print nor prompt. */
  readonly isCompleting?: true;
}

/** The hooks through which commands call add-ons. */
export interface CommandHooks {
  /** Runs `etcd-guard init`; resolves with the exit code. */
  readonly init: (config: ConfigOf<'init'>, context: CommandContext) => Promise<number>;
  /**
   * Returns the names of the etcd clusters among the pods, guarded or not, for shell completion.
   */
  readonly listEtcdNames: (pods: readonly Stored<Pod>[]) => readonly string[];
  /** Loads EtcdGuards from files instead of Kubernetes; throws a CommandError that names every problem. */
  readonly openGuardFiles: (files: readonly string[], namespace: string | null) => Promise<GuardAccess>;
  /**
   * Lists the add-on's objects, such as ExclusiveLocks, that `etcd-guard status` shows below the guards.
   * A null namespace means all namespaces.
   */
  readonly listObjects: (api: CommandApi, namespace: string | null, nowMs: number) => Promise<readonly ObjectReport[]>;
  /** Lists the etcd clusters that were found, but got no EtcdGuard. A null namespace means all namespaces. */
  readonly listSkippedClusters: (api: CommandApi, namespace: string | null) => Promise<readonly SkippedCluster[]>;
  /** Searches the pods for etcd clusters that no EtcdGuard selects. A null namespace means all namespaces. */
  readonly searchUnguardedClusters: (api: CommandApi, namespace: string | null) => Promise<readonly UnguardedCluster[]>;
}

/** Maps each hook of an add-on to a function that imports the module exporting it. */
export type LazyHooks<Hooks> = {
  readonly [Name in keyof Hooks]?: () => Promise<Pick<Hooks, Name>>;
};
