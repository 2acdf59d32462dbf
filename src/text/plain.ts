/**
 * Characters that move a terminal's cursor, break a line or change the writing direction.
 * Zero-width joiners are excluded, because some scripts and emoji need them.
 */
const CONTROL = String.raw`[[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]--[\u200C\u200D]]`;
const CONTROLS = new RegExp(`${CONTROL}+`, 'gv');
const CONTROLS_WITHIN_LINES = new RegExp(String.raw`[${CONTROL}--[\t\n]]+`, 'gv');
const A_CONTROL_WITHIN_LINES = new RegExp(CONTROLS_WITHIN_LINES.source, 'v');
/** A cheap test for whether a text needs cleaning. Most texts don't. */
const UNTIDY = new RegExp(`${CONTROL}| {2}`, 'v');

/** Makes untrusted text safe to print: returns a single line without control characters. */
export function oneLine(text: string): string {
  const whole = text.toWellFormed();
  if (!UNTIDY.test(whole)) return whole.trim();
  return whole.replaceAll(CONTROLS, ' ').replaceAll(/ {2,}/g, ' ').trim();
}

/** Replaces control characters with a space, but keeps tabs, newlines and existing spaces. */
export function onlyLines(text: string): string {
  return text.toWellFormed().replaceAll(CONTROLS_WITHIN_LINES, ' ');
}

/**
 * Returns a single line of at most `most` UTF-16 units. Truncated text ends in an ellipsis, and no
 * surrogate pair is split.
 */
export function shortLine(text: string, most: number): string {
  // The input can be megabytes long, so only its beginning is cleaned.
  const looked = text.slice(0, 4 * most);
  const line = oneLine(looked);
  if (line.length <= most && looked.length === text.length) return line;
  const cut = line.slice(0, most - 1);
  return `${cut.isWellFormed() ? cut : cut.slice(0, -1)}…`;
}

/** Escapes text for use in HTML content or a quoted attribute, and replaces control characters. */
export function htmlText(text: string): string {
  return onlyLines(text).replaceAll(/[&<>"'`]/g, (character) => `&#${character.charCodeAt(0)};`);
}

/** True if `onlyLines` would return the text unchanged. */
export function isOnlyLines(text: string): boolean {
  return text.isWellFormed() && !A_CONTROL_WITHIN_LINES.test(text);
}

/**
 * Escapes the control characters that `JSON.stringify` leaves unescaped. The parsed value stays the
 * same.
 */
export function printableJson(json: string): string {
  return json.replaceAll(CONTROLS_WITHIN_LINES, (controls) =>
    Array.from({ length: controls.length }, (_, at) =>
      hexadecimal('u', controls.charCodeAt(at), 4),
    ).join(''),
  );
}

/** Escapes control characters in a YAML text. They must occur only inside double-quoted strings. */
export function printableYaml(yaml: string): string {
  return yaml.replaceAll(CONTROLS_WITHIN_LINES, (controls) =>
    // YAML escapes are code points, not surrogate pairs.
    Array.from(controls, (one) => hexadecimal('U', one.codePointAt(0) ?? 0, 8)).join(''),
  );
}

function hexadecimal(letter: string, code: number, digits: number): string {
  return `\\${letter}${code.toString(16).padStart(digits, '0')}`;
}
