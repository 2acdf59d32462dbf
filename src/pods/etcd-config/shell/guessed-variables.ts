import type { Command } from './commands.ts';
import type { ReadVariable } from './expansion.ts';
import { trace, type TracedCommand, type Variables } from './trace.ts';

/** How many values of a variable are tried. */
const PASSES = 8;

/**
 * Traces a script several times, each time with another of the values that the script shows for each variable. Code
 * that the script does not show is taken to change nothing, so the results are guesses.
 */
export function traceGuesses(
  commands: readonly Command[],
  initial: ReadVariable,
  watched: readonly string[],
): readonly (readonly TracedCommand[])[] {
  const assignments = new Map<string, readonly Assignment[]>();
  return Array.from({ length: PASSES }, (_, pass) => {
    const variables: Variables = {
      initial,
      read(name, command, index) {
        const values = listValues(assignments.get(name) ?? [], initial(name), command, index);
        return values[Math.min(pass, values.length - 1)];
      },
      assign(name, value, command, index) {
        assignments.set(name, [...(assignments.get(name) ?? []), { value, command, index }]);
      },
      isPassedOn: () => false,
    };
    return trace(commands, variables, watched);
  });
}

/** Assignments are kept from pass to pass, because a loop or a function may see one that is written below it. */
interface Assignment {
  readonly value: string;
  readonly command: Command;
  readonly index: number;
}

/** Returns the value of the last assignment that has certainly run, and those of all that may have run after it. */
function listValues(assignments: readonly Assignment[], initial: string | undefined, reader: Command, at: number) {
  const last = assignments.findLast(({ index, command }) => index < at && at < command.scope.end)?.index ?? -1;
  const values = assignments
    .filter(({ index, command }) => {
      if (index < last) return command.mayRepeat;
      return index < at || reader.mayRepeat;
    })
    .map(({ value }) => value);
  return [...new Set(last === -1 ? [initial, ...values] : values)];
}
