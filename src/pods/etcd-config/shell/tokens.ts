/** A word as it is written, with its quotes, or a control operator such as `&&` or a line break. */
export interface Token {
  readonly kind: 'word' | 'operator';
  readonly text: string;
}

/** Bounds the work for quotes and substitutions inside each other. */
const MAX_NESTING = 16;

const CLOSERS: Readonly<Record<string, string>> = { '$(': ')', '${': '}', '(': ')', '"': '"', "'": "'", '`': '`' };

/** What opens a nested construct, by the closer of the construct around it. */
const OPENERS: Readonly<Record<string, RegExp>> = {
  '': /^(\$[({]|["'`(])/,
  ')': /^(\$[({]|["'`(])/,
  '}': /^(\$[({]|["'`])/,
  '"': /^(\$[({]|`)/,
};

/**
 * Returns the index after the quoted text, substitution, escape or single character at `start`. Returns Infinity if
 * the construct is never closed.
 */
export function findEnd(text: string, start: number): number {
  const closers: string[] = [];
  let at = start;
  do {
    if (at >= text.length || closers.length > MAX_NESTING) return Infinity;
    at += step(text.slice(at, at + 2), closers);
  } while (closers.length > 0);
  return at;
}

/** Opens or closes a construct if the next two characters do so. Returns how many characters that consumed. */
function step(next: string, closers: string[]): number {
  const closer = closers.at(-1) ?? '';
  if (next[0] === closer) {
    closers.pop();
    return 1;
  }
  if (next[0] === '\\' && closer !== "'") return next.length;
  const opener = OPENERS[closer]?.exec(next)?.[0];
  if (opener === undefined) return 1;
  closers.push(CLOSERS[opener] ?? '');
  return opener.length;
}

// `\s` would also match a carriage return and a byte order mark, which a shell takes as part of a word.
const BLANK = /[ \t]+|\\\n|#[^\n]*/y;
const REDIRECTION = /\d*(?:<<<|<<-?|>>|[<>]&|<>|>\||[<>](?!\())[ \t]*|&>>?[ \t]*/y;
const OPERATOR = /&&|\|[|&]?|;;|\([ \t]*\)|[;&()\n]/y;

function matchAt(pattern: RegExp, text: string, at: number): string {
  pattern.lastIndex = at;
  return pattern.exec(text)?.[0] ?? '';
}

function findWordEnd(text: string, start: number): number {
  // A process substitution is a word, and so is the assignment of an array.
  let at = /^[<>]\(/.test(text.slice(start, start + 2)) ? findEnd(text, start + 1) : start;
  while (at < text.length && (!/[ \t\n;&|()<>]/.test(text.charAt(at)) || text.startsWith('=(', at - 1))) {
    at = findEnd(text, at);
  }
  return at;
}

/**
 * Splits a script into tokens, without comments and redirections. The text of a here-document becomes a quoted word at
 * the end of its line. Returns null if a quote or a substitution is never closed.
 */
export function tokenize(script: string): readonly Token[] | null {
  const tokens: Token[] = [];
  const delimiters: Delimiter[] = [];
  let at = 0;
  while (at < script.length) {
    const blank = matchAt(BLANK, script, at);
    const redirection = matchAt(REDIRECTION, script, at);
    const operator = redirection === '' ? matchAt(OPERATOR, script, at) : '';
    at += blank.length + operator.length;
    if (operator === '\n') at = readHereDocuments(script, at, delimiters.splice(0), tokens);
    if (operator !== '') tokens.push({ kind: 'operator', text: operator });
    if (blank !== '' || operator !== '') continue;
    const start = at + redirection.length;
    at = findWordEnd(script, start);
    const text = script.slice(start, at);
    if (redirection === '') tokens.push({ kind: 'word', text });
    else if (/^\d*<<(?!<)/.test(redirection)) {
      delimiters.push({ text: text.replaceAll(/["'\\]/g, ''), mayBeIndented: redirection.includes('-') });
    }
  }
  return at === Infinity ? null : tokens;
}

/** The line that ends a here-document. Only after `<<-` may it begin with tabs. */
interface Delimiter {
  readonly text: string;
  readonly mayBeIndented: boolean;
}

/** Adds a word for each here-document that begins at `start`, and returns the index after the last one. */
function readHereDocuments(script: string, start: number, delimiters: readonly Delimiter[], tokens: Token[]): number {
  let at = start;
  for (const { text, mayBeIndented } of delimiters) {
    const lines = [];
    while (at < script.length) {
      const line = matchAt(/[^\n]*/y, script, at);
      at += line.length + 1;
      if ((mayBeIndented ? line.replace(/^\t+/, '') : line) === text) break;
      lines.push(line);
    }
    tokens.push({ kind: 'word', text: `'${lines.join('\n').replaceAll("'", '"')}\n'` });
  }
  return at;
}
