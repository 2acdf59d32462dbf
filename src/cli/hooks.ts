import { CommandError } from './command.ts';
import type { LazyHooks } from './surroundings.ts';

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
