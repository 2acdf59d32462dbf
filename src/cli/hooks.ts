import type { KubernetesObject } from '../cluster/api/api.ts';
import type { Guards, CommandApi } from './guards/guards.ts';
import type { ShownObject } from './status/shown.ts';
import { CommandError } from './command.ts';
import type { ConfigOf } from './options.ts';
import type { Surroundings } from './streams.ts';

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

/** Loads the hook of that name from every add-on that has it, and nothing else of them. */
export function loadHooks<Hooks, Name extends keyof Hooks>(
  addOns: readonly LazyHooks<Hooks>[],
  name: Name,
): Promise<readonly Hooks[Name][]> {
  return Promise.all(addOns.flatMap((addOn) => addOn[name]?.().then((all) => all[name]) ?? []));
}

/** Loads a hook without which `wanted` can't be done; throws a CommandError if no add-on has it. */
export async function requireHook<Hooks, Name extends keyof Hooks>(
  addOns: readonly LazyHooks<Hooks>[],
  name: Name,
  wanted: string,
): Promise<Hooks[Name]> {
  const [hook] = await loadHooks(addOns, name);
  if (hook === undefined) throw new CommandError([`this build has no add-on for ${wanted}`]);
  return hook;
}
