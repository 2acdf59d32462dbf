import { UNKNOWN_VALUE } from '../environment.ts';
import type { Command } from './commands.ts';
import { listChanges, mayChangeAnyVariable, sourcesFile } from './effects.ts';
import type { ReadVariable } from './expansion.ts';
import type { Variables } from './trace.ts';

/** What a sourced file is taken to do to a variable that the pod sets and the script never assigns. */
export type SourcedFiles = 'keep-pod-variables' | 'may-change-anything';

/** Gives a variable a value only if it has that value however the script runs. Otherwise it is UNKNOWN_VALUE. */
export class KnownVariables implements Variables {
  readonly initial: ReadVariable;
  readonly #trustsPod: boolean;
  /** By name, the last assignment so far, and the index of the first command that can't rely on it. */
  readonly #values = new Map<string, { readonly value: string; readonly end: number }>();
  /** By name, the index of the last command that changes the variable. */
  readonly #lastChanges = new Map<string, number>();
  /** The variables that a loop or a function changes. */
  readonly #volatile = new Set<string>();
  /** The index of the first command that runs code which the script does not show. */
  readonly #hiddenCodeFrom: number;
  /** The same without sourced files. */
  readonly #computedCodeFrom: number;

  constructor(commands: readonly Command[], initial: ReadVariable, sourcedFiles: SourcedFiles) {
    this.initial = initial;
    this.#trustsPod = sourcedFiles === 'keep-pod-variables';
    for (const [index, command] of commands.entries()) {
      for (const name of listChanges(command)) {
        this.#lastChanges.set(name, index);
        if (command.mayRepeat) this.#volatile.add(name);
      }
    }
    const hidden = [...commands.entries()].filter(([, command]) => mayChangeAnyVariable(command));
    this.#hiddenCodeFrom = hidden[0]?.[0] ?? Infinity;
    this.#computedCodeFrom = hidden.find(([, command]) => !sourcesFile(command))?.[0] ?? Infinity;
  }

  read(name: string, command: Command, index: number): string | undefined {
    const hiddenFrom = this.#findHiddenChange(name);
    const mayChangeLater = (this.#lastChanges.get(name) ?? -1) > index || hiddenFrom !== Infinity;
    if (this.#volatile.has(name) || (command.mayRepeat && mayChangeLater)) return UNKNOWN_VALUE;
    // The sourced file itself may start etcd.
    if (!this.#trustsPod && sourcesFile(command)) return UNKNOWN_VALUE;
    return this.#readLast(name, index, hiddenFrom);
  }

  assign(name: string, value: string, { scope }: Command): void {
    this.#values.set(name, { value, end: scope.end });
  }

  /** Any program may be a function that the hidden code has defined. */
  afterProgram(index: number): void {
    if (index >= this.#hiddenCodeFrom) this.#values.clear();
  }

  isPassedOn(name: string): boolean {
    return this.#trustsPod && !this.#lastChanges.has(name);
  }

  /** Returns the index of the first command whose hidden code may change the variable. */
  #findHiddenChange(name: string): number {
    return this.isPassedOn(name) && this.initial(name) ? this.#computedCodeFrom : this.#hiddenCodeFrom;
  }

  #readLast(name: string, index: number, hiddenFrom: number): string | undefined {
    const last = this.#values.get(name);
    if (last !== undefined) return index < last.end ? last.value : UNKNOWN_VALUE;
    return index > hiddenFrom ? UNKNOWN_VALUE : this.initial(name);
  }
}
