import { describe, expect, test } from 'vitest';
import { findCondition, type Sample } from '../../scripts/chart/conditions.ts';
import { merge } from '../../scripts/chart/merge.ts';
import type { ResolvedValue } from '../../scripts/chart/places.ts';
import { TemplateWriter } from '../../scripts/chart/template.ts';

/** Ways to install, each named by the components that are on. */
function listCombinations(...names: readonly string[]): readonly Sample<null>[] {
  return names.map((name) => ({ on: new Set(name.split(' ').filter(Boolean)), value: null }));
}

describe('the condition that distinguishes installation variants', () => {
  test.each([
    ['all variants', listCombinations('', 'a', 'b'), [], null],
    [
      'variants with one component',
      listCombinations('a', 'a b'),
      listCombinations('', 'b'),
      { not: false, anyOf: ['a'] },
    ],
    [
      'variants with either of two components',
      listCombinations('a', 'b', 'a b'),
      listCombinations('', 'c'),
      { not: false, anyOf: ['a', 'b'] },
    ],
    [
      'variants without one component',
      listCombinations('', 'b'),
      listCombinations('a', 'a b'),
      { not: true, anyOf: ['a'] },
    ],
    [
      'variants with one component, while another is always on',
      listCombinations('m a'),
      listCombinations('m', 'm b'),
      { not: false, anyOf: ['a'] },
    ],
  ])('is found for %s', (_what, having, lacking, condition) => {
    expect(findCondition(having, lacking)).toEqual(condition);
  });

  test('is not found for two components that matter only together', () => {
    expect(() => findCondition(listCombinations('a b'), listCombinations('', 'a', 'b'))).toThrow(
      'no condition of the chart says: a with b',
    );
  });
});

function objects(spec: unknown) {
  return { 'Thing/one': { kind: 'Thing', metadata: { name: 'one' }, spec } };
}

/** A value that is added to the spec under its own name. */
function addedValue(name: string): ResolvedValue {
  return { name, description: '', schema: {}, into: `Thing spec.${name}`, defaultValue: [] };
}

/** The template of an object with this spec, and with another one where component `extra` is on. */
function renderTemplate(usual: unknown, extra: unknown, values: readonly ResolvedValue[] = []): string {
  const tree = merge([
    { on: new Set(), value: objects(usual) },
    { on: new Set(['extra']), value: objects(extra) },
  ]);
  const [part] = tree.kind === 'map' ? tree.parts : [];
  if (part === undefined) throw new Error('there is no object');
  const text = new TemplateWriter(values).writeObject(part);
  return text.slice(text.indexOf('spec:\n') + 'spec:\n'.length);
}

const ON = '{{- if .Values.extra.enabled }}';

describe('a template', () => {
  test("puts what a component adds or changes under the component's condition", () => {
    const usual = { args: ['a', 'b'], size: 1 };
    expect(renderTemplate(usual, { args: ['a', 'c', 'b'], size: 2, more: true })).toBe(
      [
        '  args:',
        '    - a',
        `    ${ON}`,
        '    - c',
        '    {{- end }}',
        '    - b',
        `  ${ON}`,
        '  size: 2',
        '  {{- else }}',
        '  size: 1',
        '  {{- end }}',
        `  ${ON}`,
        '  more: true',
        '  {{- end }}',
        '',
      ].join('\n'),
    );
  });

  test('escapes text that Helm would read as a template', () => {
    const text = { text: 'of {{ $labels.pod }}' };
    expect(renderTemplate(text, text)).toBe('  text: of {{ "{{" }} $labels.pod }}\n');
  });

  test('merges the entries of a component and of a value, and the value wins in a map', () => {
    const extra = { list: ['x'], map: { a: 1 } };
    expect(renderTemplate({}, extra, [addedValue('list'), addedValue('map')])).toBe(
      [
        '  {{- if or .Values.extra.enabled .Values.list }}',
        '  list:',
        `    ${ON}`,
        '    - x',
        '    {{- end }}',
        '    {{- with .Values.list }}',
        '    {{- toYaml . | nindent 4 }}',
        '    {{- end }}',
        '  {{- end }}',
        '  {{- if or .Values.extra.enabled .Values.map }}',
        '  map:',
        '    {{- if and .Values.extra.enabled (not (hasKey (.Values.map | default dict) "a")) }}',
        '    a: 1',
        '    {{- end }}',
        '    {{- with .Values.map }}',
        '    {{- toYaml . | nindent 4 }}',
        '    {{- end }}',
        '  {{- end }}',
        '',
      ].join('\n'),
    );
  });
});
