import { escapeHtml } from '../../text/sanitize.ts';

/** Markup that is already escaped. Create it only with `html` or `trustMarkup`. */
export class Html {
  readonly #markup: string;

  constructor(markup: string) {
    this.#markup = markup;
  }

  toString(): string {
    return this.#markup;
  }
}

/** A value allowed in a template. Null, undefined and false render as nothing. */
type Interpolated = Html | string | number | bigint | null | undefined | false | readonly Interpolated[];

/** A template tag that escapes every value except Html. Attribute values must be quoted. */
export function html(strings: TemplateStringsArray, ...parts: readonly Interpolated[]): Html {
  // Strip indentation, which makes up half of a template's size.
  const pieces = strings.map((text, index) => text.replaceAll(/\n\s*/g, '\n') + toMarkup(parts[index]));
  return new Html(pieces.join(''));
}

/** Wraps markup without escaping it. Never pass external input. */
export function trustMarkup(markup: string): Html {
  return new Html(markup);
}

function toMarkup(part: Interpolated): string {
  if (part === null || part === undefined || part === false) return '';
  if (part instanceof Html) return part.toString();
  if (typeof part === 'object') return part.map(toMarkup).join('');
  return escapeHtml(String(part));
}

/**
 * Renders a table. Explicit ARIA roles keep its semantics when narrow screens display it as blocks.
 */
export function renderTable(
  kind: 'pods' | 'decisions',
  columns: readonly string[],
  { caption, rows }: { readonly caption?: string; readonly rows: readonly Html[] },
): Html {
  return html`<table class="${kind}" role="table">
    ${
      caption !== undefined &&
      html`<caption class="hidden">
        ${caption}
      </caption>`
    }
    <thead role="rowgroup">
      <tr role="row">
        ${columns.map((title) => html`<th scope="col" role="columnheader">${title}</th>`)}
      </tr>
    </thead>
    <tbody role="rowgroup">
      ${rows}
    </tbody>
  </table>`;
}
