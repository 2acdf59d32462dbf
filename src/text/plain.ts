/**
 * What moves a terminal's cursor, breaks a line or turns the direction of writing around. Joiners are
 * invisible too, but parts of words in some scripts, and of emoji.
 */
const CONTROL = String.raw`[[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]--[\u200C\u200D]]`;
const CONTROLS = new RegExp(`${CONTROL}+`, 'gv');
const CONTROLS_WITHIN_LINES = new RegExp(String.raw`[${CONTROL}--[\t\n]]+`, 'gv');
const A_CONTROL_WITHIN_LINES = new RegExp(CONTROLS_WITHIN_LINES.source, 'v');
/** Matches a text that has to be changed: most don't, and that check is cheap. */
const UNTIDY = new RegExp(`${CONTROL}| {2}`, 'v');

/** A text from outside as it may stand in a message, wherever that is printed: one line, and nothing but text. */
export function oneLine(text: string): string {
  const whole = text.toWellFormed();
  if (!UNTIDY.test(whole)) return whole.trim();
  return whole.replaceAll(CONTROLS, ' ').replaceAll(/ {2,}/g, ' ').trim();
}

/** Cleans a text of our own lines, in which texts from outside may stand; blanks stay as they are. */
export function onlyLines(text: string): string {
  return text.toWellFormed().replaceAll(CONTROLS_WITHIN_LINES, ' ');
}

/** One line of at most so many UTF-16 units; what is cut ends in an ellipsis, never inside a character. */
export function shortLine(text: string, most: number): string {
  // A text can have megabytes, of which only the beginning is put in order.
  const looked = text.slice(0, 4 * most);
  const line = oneLine(looked);
  if (line.length <= most && looked.length === text.length) return line;
  const cut = line.slice(0, most - 1);
  return `${cut.isWellFormed() ? cut : cut.slice(0, -1)}…`;
}

/** Escapes a text for HTML: it is no tag, no end of an attribute in quotes, and nothing that no document may hold. */
export function htmlText(text: string): string {
  return onlyLines(text).replaceAll(/[&<>"'`]/g, (character) => `&#${character.charCodeAt(0)};`);
}

/** Whether `onlyLines` would leave it as it is. */
export function isOnlyLines(text: string): boolean {
  return text.isWellFormed() && !A_CONTROL_WITHIN_LINES.test(text);
}

/** JSON with the same content that can be printed: what JSON itself leaves as it is gets escaped. */
export function printableJson(json: string): string {
  return json.replaceAll(CONTROLS_WITHIN_LINES, (controls) =>
    Array.from({ length: controls.length }, (_, at) =>
      hexadecimal('u', controls.charCodeAt(at), 4),
    ).join(''),
  );
}

/** Escapes the control characters of YAML in which they stand only between double quotes. */
export function printableYaml(yaml: string): string {
  return yaml.replaceAll(CONTROLS_WITHIN_LINES, (controls) =>
    // YAML knows no surrogates.
    Array.from(controls, (one) => hexadecimal('U', one.codePointAt(0) ?? 0, 8)).join(''),
  );
}

function hexadecimal(letter: string, code: number, digits: number): string {
  return `\\${letter}${code.toString(16).padStart(digits, '0')}`;
}
