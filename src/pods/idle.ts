import type { Container } from '../objects/pod.ts';
import { getCommandLine } from './containers.ts';
import { parseCommands } from './etcd-config/shell/commands.ts';

const WAITS = /^(exec )?(\/[\w/]*\/)?(sleep( [\w.]+)+|tail -[fF] \/dev\/null)$/;
/** What a script may do around its wait, as in `trap : TERM; while true; do sleep 60 & wait; done`. */
const STARTS_NOTHING = /^(true|:|wait|echo .*|trap (:|["']?exit( \d+)?["']?)( \w+)+)$/;
/** Matches a shell and its options, up to the script. */
const SHELL = /^(\/[\w/]*\/)?(ba|da|a)?sh( -[eux]+)* -[eux]*c[eux]*( --)?$/;

/** A longer script does more than wait, and is not worth parsing in every review. */
const MAX_SCRIPT_LENGTH = 512;

/** True if the container's whole command only waits, as in the diagnostic mode of Bitnami's chart. */
export function onlyIdles(container: Container): boolean {
  // Without `command`, the image's entrypoint runs first, and may start etcd in the background.
  if ((container.command ?? []).length === 0) return false;
  const words = getCommandLine(container);
  return SHELL.test(words.slice(0, -1).join(' ')) ? isIdleScript(words.at(-1) ?? '') : WAITS.test(words.join(' '));
}

function isIdleScript(script: string): boolean {
  // A substitution can run any program.
  if (script.length > MAX_SCRIPT_LENGTH || /[$`]|[<>]\(/.test(script)) return false;
  const commands = (parseCommands(script) ?? []).map(({ words }) => words.join(' '));
  const others = commands.filter((command) => !WAITS.test(command));
  return others.length < commands.length && others.every((command) => STARTS_NOTHING.test(command));
}
