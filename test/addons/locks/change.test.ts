import { describe, expect, test } from 'vitest';
import { parseChange, formatResourceName, type Change } from '../../../src/addons/locks/change.ts';
import { request } from './world.ts';

function decode(changes: Readonly<Record<string, unknown>>): Change {
  const change = parseChange('u-1', request(changes));
  if (change === null) throw new Error('a change expected');
  return change;
}

describe('parsing a change', () => {
  test('returns the labels before and after, and the caller', () => {
    const made = decode({
      userInfo: { username: 'alice', groups: ['ops', 7] },
      oldObject: { metadata: { name: 'my-pod', labels: { aura: 'red', count: 7 } } },
      object: { metadata: { name: 'my-pod', labels: { aura: 'blue' } } },
    });
    expect(made).toEqual({
      requestId: 'u-1',
      object: null,
      operation: 'UPDATE',
      subresource: '',
      location: {
        group: '',
        version: 'v1',
        resource: 'pods',
        namespace: 'default',
        name: 'my-pod',
      },
      before: { labels: { aura: 'red' }, terminating: false, hasOwner: false },
      after: { labels: { aura: 'blue' }, terminating: false, hasOwner: false },
      user: { name: 'alice', groups: ['ops'] },
      dryRun: false,
    });
  });

  test('takes the name from the object in a delete-collection', () => {
    const gone = decode({ operation: 'DELETE', name: '', object: null });
    expect(gone).toMatchObject({ operation: 'DELETE', after: null, location: { name: 'my-pod' } });
  });

  test('recognises an object that is terminating and has an owner', () => {
    const metadata = {
      name: 'my-pod',
      deletionTimestamp: '2026-05-01T12:00:00Z',
      ownerReferences: [{ kind: 'StatefulSet' }],
    };
    expect(decode({ oldObject: { metadata } }).before).toEqual({
      labels: {},
      terminating: true,
      hasOwner: true,
    });
  });

  test('includes the API group in the resource name', () => {
    const { location } = decode({
      resource: { group: 'apps', version: 'v1', resource: 'statefulsets' },
    });
    expect(formatResourceName(location)).toBe('statefulsets.apps');
  });

  test.each([
    ['scale', 'UPDATE', 'UPDATE'],
    ['eviction', 'CREATE', 'DELETE'],
  ])('counts the subresource %s with %s as %s of an object that is yet to be read', (...of) => {
    const [subResource, operation, counted] = of;
    expect(decode({ subResource, operation })).toMatchObject({
      operation: counted,
      before: 'unread',
      after: null,
    });
  });

  test.each(['status', 'ephemeralcontainers', 'resize'])(
    'takes the object from the request for the subresource %s',
    (subResource) => {
      expect(decode({ subResource })).toMatchObject({
        operation: 'UPDATE',
        before: { labels: { aura: 'red' } },
      });
    },
  );

  test('recognises a dry run, even when only the eviction’s options say so', () => {
    expect(decode({ dryRun: true }).dryRun).toBe(true);
    const eviction = { metadata: { name: 'my-pod' }, deleteOptions: { dryRun: ['All'] } };
    expect(decode({ operation: 'CREATE', subResource: 'eviction', object: eviction }).dryRun).toBe(true);
  });
});

describe('telling changes from other requests', () => {
  test.each([
    ['CONNECT', 'exec'],
    ['CREATE', 'binding'],
    ['CREATE', 'token'],
    ['GET', ''],
    ['', ''],
    ['DELETE', 'eviction'],
  ])('ignores %s of %s', (operation, subResource) => {
    expect(parseChange('u-1', request({ operation, subResource }))).toBeNull();
  });

  test.each([{}, { resource: null }, { oldObject: [], object: 'x', userInfo: 7, name: {} }])(
    'still parses a request with malformed parts: %j',
    (changes) => {
      expect(parseChange('u-1', request(changes))).not.toBeNull();
    },
  );
});
