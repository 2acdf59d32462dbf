import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { ListSplitter } from '../../../src/kubernetes/api/list-splitter.ts';

const syntax = fc.string({ unit: fc.constantFrom('"', '\\', ',', '[', ']', '{', '}', '"items":[', '😀') });
const value = fc.oneof(fc.jsonValue(), syntax, fc.record({ items: fc.array(syntax) }));

test('the parts of a list hold its items, however the text is indented and cut into chunks', () => {
  const lists = fc.record({ before: value, items: fc.array(value), after: value }, { requiredKeys: ['items'] });
  const length = fc.integer({ min: 1, max: 100 });
  fc.assert(
    fc.property(lists, fc.nat(2), length, length, (list, indent, chunkLength, partLength) => {
      const text = JSON.stringify(list, null, indent);
      const splitter = new ListSplitter(partLength);
      const items: unknown[] = [];
      for (let start = 0; start < text.length; start += chunkLength) {
        const part = splitter.add(text.slice(start, start + chunkLength));
        if (part !== null) items.push(...JSON.parse(part).items);
      }
      const rest = JSON.parse(splitter.rest);
      expect({ ...rest, items: [...items, ...rest.items] }).toEqual(JSON.parse(text));
    }),
  );
});

test.each(['{"items":[', '{"metadata":{"items":[1,2]},"items":[', '{\n "kind": "a,\\\\",\n "items": [\n'])(
  'a list that begins with %j is split after its last complete item',
  (head) => {
    expect(new ListSplitter(1).add(`${head}{"a":1},{"b":2},{"c":3,`)).toBe(`${head}{"a":1},{"b":2}]}`);
  },
);

test.each(['<html>a, b', '{"items":null,"other":[1,2]}', '[1,2]'])('%s is not split', (text) => {
  const splitter = new ListSplitter(1);
  expect([splitter.add(text), splitter.rest]).toEqual([null, text]);
});
