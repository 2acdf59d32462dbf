import { UNKNOWN_VALUE } from '../environment.ts';
import { findEnd } from './tokens.ts';

/** Returns the value of a shell variable, in which unknown parts are UNKNOWN_VALUE, or undefined if it is not set. */
export type ReadVariable = (name: string) => string | undefined;

/** Marks where the shell splits the result of an unquoted expansion. */
const FIELD_BREAK = '\u0001';

/** Returns the arguments that a word becomes. */
export function expandToFields(word: string, read: ReadVariable): readonly string[] {
  const fields = expand(word, read, 'split').split(FIELD_BREAK);
  return fields.filter((field) => field !== '' || (fields.length === 1 && /["']/.test(word)));
}

/** Returns the text that a word becomes on the right side of an assignment. */
export function expandToText(word: string, read: ReadVariable): string {
  return expand(word, read, 'whole');
}

type Context = 'split' | 'whole' | 'quoted';

function expand(text: string, read: ReadVariable, context: Context): string {
  let result = '';
  for (let at = 0; at < text.length;) {
    const part = readPart(text, at, context);
    result += expandPart(part, read, context);
    at += part.length;
  }
  return result;
}

/** Matches `$NAME`, a special parameter, or text without special meaning. */
const SIMPLE_PART = /\$(?:[A-Za-z_]\w*|[\d@*#?$!-])|[^$`"'\\]+/y;

function readPart(text: string, at: number, context: Context): string {
  if (context === 'quoted' && text[at] === "'") return "'";
  SIMPLE_PART.lastIndex = at;
  return SIMPLE_PART.exec(text)?.[0] ?? text.slice(at, findEnd(text, at));
}

function expandPart(part: string, read: ReadVariable, context: Context): string {
  if (/^[$`]/.test(part)) {
    const value = expandParameter(part, read, context);
    return context === 'split' ? value.replaceAll(/[ \t\n]+/g, FIELD_BREAK) : value;
  }
  if (part.startsWith('\\')) return unescape(part, context);
  if (part.startsWith('"')) return expand(part.slice(1, -1), read, 'quoted');
  return part.startsWith("'") && context !== 'quoted' ? part.slice(1, -1) : part;
}

function unescape(escape: string, context: Context): string {
  if (escape === '\\\n') return '';
  return context === 'quoted' && !/^\\[$`"\\]/.test(escape) ? escape : escape.slice(1);
}

/** Matches `$NAME`, `${NAME}`, and `${NAME:-word}` with the operators `-`, `=` and `?`, with or without the colon. */
const PARAMETER = /^\$\{?([A-Za-z_]\w*)(?:(:?[-=?])(.*)\}|\})?$/s;

/** The result of a command substitution, and of any other operator, is unknown. */
function expandParameter(part: string, read: ReadVariable, context: Context): string {
  const [, name, operator = '', word = ''] = PARAMETER.exec(part) ?? [];
  if (name === undefined) return UNKNOWN_VALUE;
  const value = read(name);
  const isMissing = value === undefined || (value === '' && operator.startsWith(':'));
  return isMissing ? expandDefault(operator, word, read, context) : value;
}

function expandDefault(operator: string, word: string, read: ReadVariable, context: Context): string {
  // A script that uses an unset variable without a default expects the image to set it.
  return /[-=]/.test(operator) ? expand(word, read, context === 'quoted' ? 'quoted' : 'whole') : UNKNOWN_VALUE;
}
