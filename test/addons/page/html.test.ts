import { describe, expect, test } from 'vitest';
import { html, trustMarkup } from '../../../src/addons/page/html.ts';

describe('a template', () => {
  test('escapes every value, in content and in attributes', () => {
    const hostile = `<img src=x onerror=alert(1)> & "double" 'single' \`tick\``;
    expect(html`<p title="${hostile}">${hostile}</p>`.toString()).toBe(
      `<p title="&#60;img src=x onerror=alert(1)&#62; &#38; &#34;double&#34; &#39;single&#39; &#96;tick&#96;">` +
        '&#60;img src=x onerror=alert(1)&#62; &#38; &#34;double&#34; &#39;single&#39; &#96;tick&#96;</p>',
    );
  });

  test('keeps markup that was made by a template, alone or in lists', () => {
    const items = ['<1>', '<2>'].map((text) => html`<i>${text}</i>`);
    expect(html`<b>${items}</b>`.toString()).toBe('<b><i>&#60;1&#62;</i><i>&#60;2&#62;</i></b>');
    expect(html`${trustMarkup('<br>')}`.toString()).toBe('<br>');
  });

  test('renders null, undefined and false as nothing, and numbers as they are', () => {
    expect(html`[${null}${undefined}${false}${0}${12n}]`.toString()).toBe('[012]');
  });
});
