import { htmlText } from '../../text/plain.ts';

/** Markup that needs no escaping any more; made by `html` and `trusted` only. */
export class Html {
  readonly #markup: string;

  constructor(markup: string) {
    this.#markup = markup;
  }

  toString(): string {
    return this.#markup;
  }
}

/** What may stand in a template; null, undefined and false stand for nothing. */
type Interpolated =
  Html | string | number | bigint | null | undefined | false | readonly Interpolated[];

/** A template in which every value is text, unless it is markup itself; attributes need their quotes. */
export function html(strings: TemplateStringsArray, ...parts: readonly Interpolated[]): Html {
  // Indentation is half of the text of a template.
  const pieces = strings.map((text, at) => text.replaceAll(/\n\s*/g, '\n') + markupOf(parts[at]));
  return new Html(pieces.join(''));
}

/** Markup that this program is made of; never anything that came from outside. */
export function trusted(markupOfOurs: string): Html {
  return new Html(markupOfOurs);
}

function markupOf(part: Interpolated): string {
  if (part === null || part === undefined || part === false) return '';
  if (part instanceof Html) return part.toString();
  if (typeof part === 'object') return part.map(markupOf).join('');
  return htmlText(String(part));
}

/** A table; its parts keep their roles where a narrow screen shows them as blocks. */
export function table(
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
