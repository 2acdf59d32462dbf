import { describe, expect, test } from 'vitest';
import { diffFields } from './changes.ts';

describe('the changes of an apply', () => {
  test('are empty if the live object has all applied fields, whatever the server added', () => {
    const live = {
      metadata: { name: 'a', uid: 'u' },
      spec: { containers: [{ name: 'etcd', pull: 'Always' }], handOff: [] },
    };
    const said = { metadata: { name: 'a' }, spec: { containers: [{ name: 'etcd' }], handOff: [] } };
    expect(diffFields(live, said, said)).toBeUndefined();
  });

  test('contain only the fields that are new or different', () => {
    const live = { metadata: { name: 'a', labels: { app: 'x' } }, spec: { replicas: 1, at: 2 } };
    const said = {
      metadata: { name: 'a', labels: { app: 'y' } },
      spec: { replicas: 1, policy: {} },
    };
    expect(diffFields(live, said)).toEqual({
      metadata: { labels: { app: 'y' } },
      spec: { policy: {} },
    });
  });

  test('remove previously applied fields that are still there', () => {
    const live = { spec: { policy: { leader: 'Deny', drain: 'Slowly' }, set: 'by others' } };
    const before = { spec: { policy: { drain: 'Slowly' }, gone: 1 } };
    expect(diffFields(live, { spec: { policy: {} } }, before)).toEqual({
      spec: { policy: { drain: null } },
    });
    expect(diffFields(live, { spec: {} }, before)).toEqual({ spec: { policy: null } });
  });

  test('replace a list whole, whether the new one is shorter, longer or empty', () => {
    const live = { handOff: ['Evictions', 'Controllers'] };
    for (const handOff of [[], ['Evictions'], ['Controllers', 'Evictions'], [...live.handOff, 'x']]) {
      expect(diffFields(live, { handOff })).toEqual({ handOff });
    }
  });

  test('replace a value of a different type', () => {
    expect(diffFields({ a: [1], b: 1, c: {} }, { a: {}, b: null, c: 'text' })).toEqual({
      a: {},
      b: null,
      c: 'text',
    });
  });
});
