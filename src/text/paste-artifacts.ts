import { YAMLParseError } from 'yaml';

/**
 * Characters that end up in text copied from a web page or document, or saved in another encoding, with the advice to fix each.
 */
const PASTE_ARTIFACTS: readonly {
  readonly pattern: RegExp;
  readonly name: string;
  readonly advice: string;
}[] = [
  // UTF-16 without a byte-order mark.
  { pattern: /\0/g, name: 'a zero byte', advice: 'save the file as UTF-8' },
  { pattern: /[\u00A0\u202F]/g, name: 'a no-break space', advice: 'type a plain one' },
  {
    pattern: /[\u1680\u2000-\u200A\u205F\u3000]/g,
    name: 'a space of another width',
    advice: 'type a plain one',
  },
  {
    pattern: /[\u00AD\u200B-\u200F\u2028-\u202E\u2060-\u206F\uFEFF]/g,
    name: 'an invisible character',
    advice: 'delete it',
  },
  { pattern: /[\u201C-\u201F\u00AB\u00BB\u2033]/g, name: 'a typographic quote', advice: 'type "' },
  { pattern: /[\u2018-\u201B\u00B4\u2032]/g, name: 'a typographic quote', advice: "type '" },
  { pattern: /[\u2010-\u2015\u2212]/g, name: 'a typographic dash', advice: 'type -' },
  { pattern: /\uFF1A/g, name: 'a full-width colon', advice: 'type : and a space' },
  { pattern: /^[ \t]*`{3}/gm, name: 'the fence of a code block', advice: 'delete this line' },
];

/** Matches comments and quoted strings, where any character is allowed. */
const COMMENTS_AND_STRINGS = /"(?:[^"\\\n]|\\.)*"|'[^'\n]*'|(?<!\S)#.*/g;

/** A problem in a text, and its offset. */
export interface TextProblem {
  readonly offset: number;
  /** The problem and its fix, for example `a typographic quote (“, U+201C): type "`. */
  readonly description: string;
}

/**
 * Returns the first occurrence of each kind of paste artifact outside comments and quoted strings.
 */
export function findPasteArtifacts(text: string): readonly TextProblem[] {
  if (PASTE_ARTIFACTS.every(({ pattern }) => text.search(pattern) === -1)) return [];
  const maskedText = text.replaceAll(COMMENTS_AND_STRINGS, (match) => ' '.repeat(match.length));
  return PASTE_ARTIFACTS.flatMap(({ pattern, name, advice }) => {
    const [first, ...others] = maskedText.matchAll(pattern);
    if (first === undefined) return [];
    const countSuffix = others.length === 0 ? '' : ` (the first of ${others.length + 1})`;
    return [
      {
        offset: first.index,
        description: `${name}${formatCharacter(first[0])}: ${advice}${countSuffix}`,
      },
    ];
  });
}

/** The error codes that the YAML parser reports for a line indented with a tab. */
const TAB_ERROR_CODES: ReadonlySet<string> = new Set(['TAB_AS_INDENT', 'BAD_INDENT']);

/** Returns the tab that caused a YAML syntax error, or null if the error has another cause. */
export function findIndentationTab(
  text: string,
  { code, pos: [offset] }: Pick<YAMLParseError, 'code' | 'pos'>,
): TextProblem | null {
  const start = text.lastIndexOf('\n', offset - 1) + 1;
  const [indentation] = /^ *\t?/.exec(text.slice(start)) ?? [''];
  if (!TAB_ERROR_CODES.has(code) || !indentation.endsWith('\t')) return null;
  return {
    offset: start + indentation.length - 1,
    description: 'a tab as indentation: type spaces',
  };
}

/**
 * Appends the likely cause (a tab or a paste artifact) and its position to a message about a YAML
 * text. `error` is the parser's error, if any.
 */
export function appendLikelyCause(message: string, text: string, error?: unknown): string {
  const tab = error instanceof YAMLParseError ? findIndentationTab(text, error) : null;
  const [cause] = tab === null ? findPasteArtifacts(text) : [tab];
  if (cause === undefined) return message;
  const lines = text.slice(0, cause.offset).split('\n');
  const column = (lines.at(-1) ?? '').length + 1;
  return `${message}; line ${lines.length}, column ${column}: ${cause.description}`;
}

/** Formats a character for a message. An invisible character is shown by its code point only. */
function formatCharacter(character: string): string {
  if (character.endsWith('`')) return '';
  const code = `U+${character.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0')}`;
  return /[\p{Z}\p{C}]/u.test(character) ? ` (${code})` : ` (${character}, ${code})`;
}
