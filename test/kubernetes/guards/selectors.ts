import * as fc from 'fast-check';

const key = fc.constantFrom('app', 'tier', 'a.io/app', 'constructor');
const value = fc.constantFrom('etcd', 'web', '');

export const anyLabels = fc.dictionary(key, value);

/** Selectors over so few keys and values that they often match `anyLabels`. */
export const validSelectors = fc.record({
  matchLabels: fc.dictionary(key, value, { maxKeys: 2 }),
  matchExpressions: fc.array(
    fc.oneof(
      fc.record({
        key,
        operator: fc.constantFrom('In' as const, 'NotIn' as const),
        values: fc.array(value, { minLength: 1, maxLength: 2 }),
      }),
      fc.record({ key, operator: fc.constantFrom('Exists' as const, 'DoesNotExist' as const) }),
    ),
    { maxLength: 2 },
  ),
});
