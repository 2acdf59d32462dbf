import { CommandError } from './command.ts';
import type { LazyHooks } from './context.ts';

/** Imports the named hook from every add-on that has it. */
export function loadHooks<Hooks, Name extends keyof Hooks>(
  addOns: readonly LazyHooks<Hooks>[],
  name: Name,
): Promise<readonly Hooks[Name][]> {
  return Promise.all(addOns.flatMap((addOn) => addOn[name]?.().then((hooks) => hooks[name]) ?? []));
}

/**
 * Imports the named hook from the first add-on that has it. Throws a CommandError naming `feature`
 * if none does.
 */
export async function requireAddOnHook<Hooks, Name extends keyof Hooks>(
  addOns: readonly LazyHooks<Hooks>[],
  name: Name,
  feature: string,
): Promise<Hooks[Name]> {
  const [hook] = await loadHooks(addOns, name);
  if (hook === undefined) throw new CommandError([`this build has no add-on for ${feature}`]);
  return hook;
}
