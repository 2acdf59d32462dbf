import { getOwn } from '../../../text/json.ts';
import { tokenize } from './tokens.ts';

/** A simple command of a script. */
export interface Command {
  /** The words as they are written, without keywords such as `then`. */
  readonly words: readonly string[];
  /** Whenever a later command with an index below `scope.end` runs, this command has run in the same shell. */
  readonly scope: Readonly<Scope>;
  /** True in a loop or a function, where the command may also run after commands that are written below it. */
  readonly mayRepeat: boolean;
}

interface Scope {
  end: number;
}

/** The script itself, or a compound command such as `if … fi`. */
interface Block {
  readonly closer: string;
  readonly mayRepeat: boolean;
  /** The scope of the current branch. */
  branch: Scope;
  /** The scope of the commands after `&&` in the current list, or null before the first `&&`. */
  chain: Scope | null;
  /** The first command of the current list, which `&` would send to the background. */
  first: { scope: Scope } | null;
}

/** The scope of a command that no other command can rely on. */
export const ISOLATED: Scope = { end: 0 };

const CLOSERS = { if: 'fi', case: 'esac', for: 'done', while: 'done', until: 'done', '{': '}', '(': ')' };

/** Bounds the time for which one script blocks the event loop. Ten thousand tokens are well over a thousand lines. */
const MAX_TOKENS = 10_000;

/** Returns the simple commands of a script in written order, or null if the script can't be parsed. */
export function parseCommands(script: string): readonly Command[] | null {
  const tokens = tokenize(script);
  if (tokens === null || tokens.length > MAX_TOKENS) return null;
  const parser = new Parser();
  for (const { kind, text } of tokens) {
    if (kind === 'word') parser.addWord(text);
    else parser.addOperator(text);
  }
  return parser.finish();
}

function createBlock(closer: string, mayRepeat: boolean): Block {
  return { closer, mayRepeat, branch: { end: Infinity }, chain: null, first: null };
}

class Parser {
  readonly #commands: Command[] = [];
  readonly #outerBlocks: Block[] = [];
  #block = createBlock('', false);
  #words: string[] = [];
  /** The operator before the current command. */
  #operator = ';';
  #isFunctionNext = false;
  #isMalformed = false;

  addWord(word: string): void {
    if (this.#words.length === 2 && this.#words[0] === 'function') this.#defineFunction();
    if (this.#words.length > 0 || !this.#addKeyword(word)) this.#words.push(word);
  }

  addOperator(operator: string): void {
    if (/^\(.*\)$/.test(operator)) return this.#defineFunction();
    // A list may go on in the next line.
    if (operator === '\n' && this.#words.length === 0 && /^(&&|\|)/.test(this.#operator)) return;
    this.#endCommand(operator);
    if (operator === '&&') this.#block.chain ??= { end: Infinity };
    else if (operator === '||') this.#endChain();
    else if (!operator.startsWith('|')) this.#endListWith(operator);
  }

  finish(): readonly Command[] | null {
    this.#endCommand(';');
    return this.#isMalformed || this.#outerBlocks.length > 0 ? null : this.#commands;
  }

  /** Returns false if the word is no keyword. */
  #addKeyword(word: string): boolean {
    const closer = getOwn(CLOSERS, word);
    if (closer !== undefined) this.#open(closer);
    else if (['fi', 'esac', 'done', '}'].includes(word)) this.#close(word);
    else if (['else', 'elif'].includes(word)) this.#endBranch();
    else return ['then', 'do', '!'].includes(word);
    // `for` stays, because it assigns a variable, and `case`, because no program follows it.
    return word !== 'for' && word !== 'case';
  }

  #defineFunction(): void {
    this.#words = [];
    this.#isFunctionNext = true;
  }

  #endCommand(next: string): void {
    const block = this.#block;
    const isIsolated = this.#operator.startsWith('|') || next === '|' || next === '|&';
    const scope = isIsolated ? ISOLATED : (block.chain ?? block.branch);
    if (this.#words.length > 0) {
      // In dash and BusyBox, the body of a function may be a simple command.
      const placement = this.#isFunctionNext
        ? { scope: ISOLATED, mayRepeat: true }
        : { scope, mayRepeat: block.mayRepeat };
      const command = { words: this.#words, ...placement };
      this.#isFunctionNext = false;
      this.#commands.push(command);
      block.first ??= command;
    }
    this.#words = [];
    this.#operator = next;
  }

  #endListWith(operator: string): void {
    const block = this.#block;
    if (operator === '(') return this.#open(')');
    if (operator === '&' && block.first !== null) block.first.scope = ISOLATED;
    this.#endChain();
    block.first = null;
    // In a `case`, `)` ends a pattern.
    if (operator === ';;' || (operator === ')' && block.closer === 'esac')) this.#endBranch();
    else if (operator === ')') this.#close(')');
  }

  #endChain(): void {
    if (this.#block.chain !== null) this.#block.chain.end = this.#commands.length;
    this.#block.chain = null;
  }

  #endBranch(): void {
    this.#endChain();
    this.#block.branch.end = this.#commands.length;
    this.#block.branch = { end: Infinity };
  }

  #open(closer: string): void {
    this.#outerBlocks.push(this.#block);
    this.#block = createBlock(closer, this.#block.mayRepeat || closer === 'done' || this.#isFunctionNext);
    this.#isFunctionNext = false;
    this.#operator = ';';
  }

  #close(closer: string): void {
    this.#isMalformed ||= closer !== this.#block.closer;
    this.#endBranch();
    this.#block = this.#outerBlocks.pop() ?? this.#block;
  }
}
