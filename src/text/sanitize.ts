/**
 * Characters that move a terminal's cursor, break a line or change the writing direction.
 * Zero-width joiners are excluded, because some writing systems and emoji need them.
 */
const CONTROL = String.raw`[[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]--[\u200C\u200D]]`;
const CONTROLS = new RegExp(`${CONTROL}+`, 'gv');
const CONTROLS_WITHIN_LINES = new RegExp(String.raw`[${CONTROL}--[\t\n]]+`, 'gv');
const HAS_CONTROL_WITHIN_LINES = new RegExp(CONTROLS_WITHIN_LINES.source, 'v');
/** A cheap test for whether a text needs cleaning. Most texts don't. */
const NEEDS_CLEANUP = new RegExp(`${CONTROL}| {2}`, 'v');

/** Makes untrusted text safe to print: returns a single line without control characters. */
export function toSingleLine(text: string): string {
  const wellFormed = text.toWellFormed();
  if (!NEEDS_CLEANUP.test(wellFormed)) return wellFormed.trim();
  return wellFormed.replaceAll(CONTROLS, ' ').replaceAll(/ {2,}/g, ' ').trim();
}

/** Replaces control characters with a space, but keeps tabs, newlines and existing spaces. */
export function stripControlCharacters(text: string): string {
  return text.toWellFormed().replaceAll(CONTROLS_WITHIN_LINES, ' ');
}

/**
 * Returns a single line of at most `maxLength` UTF-16 units. Truncated text ends in an ellipsis, and no
 * surrogate pair is split.
 */
export function truncateLine(text: string, maxLength: number): string {
  // The input can be megabytes long, so only its beginning is cleaned.
  const prefix = text.slice(0, 4 * maxLength);
  const line = toSingleLine(prefix);
  if (line.length <= maxLength && prefix.length === text.length) return line;
  const truncated = line.slice(0, maxLength - 1);
  return `${truncated.isWellFormed() ? truncated : truncated.slice(0, -1)}…`;
}

/** Escapes text for use in HTML content or a quoted attribute, and replaces control characters. */
export function escapeHtml(text: string): string {
  return stripControlCharacters(text).replaceAll(/[&<>"'`]/g, (character) => `&#${character.charCodeAt(0)};`);
}

/** True if `stripControlCharacters` would return the text unchanged. */
export function isPrintable(text: string): boolean {
  return text.isWellFormed() && !HAS_CONTROL_WITHIN_LINES.test(text);
}

/**
 * Escapes the control characters that `JSON.stringify` leaves unescaped. The parsed value stays the
 * same.
 */
export function escapeJsonControls(json: string): string {
  // Each log line passes here. Most are printable ASCII, which is much cheaper to test than Unicode's categories.
  if (/^[ -~\n]*$/.test(json)) return json;
  return json.replaceAll(CONTROLS_WITHIN_LINES, (controls) =>
    Array.from({ length: controls.length }, (_, index) => formatHexEscape('u', controls.charCodeAt(index), 4)).join(''),
  );
}

/** Escapes control characters in a YAML text. The caller must double-quote every string that contains any. */
export function escapeYamlControls(yaml: string): string {
  return yaml.replaceAll(CONTROLS_WITHIN_LINES, (controls) =>
    // YAML escapes are code points, not surrogate pairs.
    Array.from(controls, (character) => formatHexEscape('U', character.codePointAt(0) ?? 0, 8)).join(''),
  );
}

function formatHexEscape(letter: string, code: number, digits: number): string {
  return `\\${letter}${code.toString(16).padStart(digits, '0')}`;
}
