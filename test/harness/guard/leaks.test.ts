import { generateKeyPairSync } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { findLeaks, plantedKey } from './leaks.ts';

const PASSWORD = { name: 'password', value: 'CANARY-p@ss/w+rd=<1>"&' };

describe('a leaked secret', () => {
  test.each<[string, string, readonly string[]]>([
    ['in plain text', `user root:${PASSWORD.value}@host`, ['password (plain)']],
    ['in JSON', JSON.stringify({ a: `x${PASSWORD.value}` }), ['password (json)']],
    ['in a URL', `https://root:${encodeURIComponent(PASSWORD.value)}@host`, ['password (url)']],
    ['in a form', new URLSearchParams({ p: PASSWORD.value }).toString(), ['password (url)']],
    ['in a page', '<b>CANARY-p@ss/w+rd=&lt;1&gt;&quot;&amp;</b>', ['password (html)']],
    ['in hex', Buffer.from(`a${PASSWORD.value}`).toString('hex'), ['password (hex)']],
    ...['', 'r', 'ro', 'root:'].map((before): [string, string, readonly string[]] => [
      `in base64 behind '${before}'`,
      Buffer.from(`${before}${PASSWORD.value} and more`).toString('base64'),
      ['password (base64)'],
    ]),
    ['only if it is complete', 'CANARY-p@ss', []],
  ])('is found %s', (_where, text, found) => {
    expect(findLeaks(text, [PASSWORD])).toEqual(found);
  });

  test('is found in a private key, as plain text or as base64 of the whole file', () => {
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const pem = String(privateKey.export({ type: 'pkcs8', format: 'pem' }));
    const planted = plantedKey('key', pem);
    expect(planted.length).toBeGreaterThan(1);
    expect(findLeaks(pem, planted)).toHaveLength(planted.length);
    const data = Buffer.from(pem).toString('base64');
    expect(findLeaks(data, planted)).toEqual(planted.map(({ name }) => `${name} (base64)`));
    expect(findLeaks(pem.replaceAll(/[A-Za-z0-9+/]{24,}/g, ''), planted)).toEqual([]);
  });

  test('is not reported for lines that a private key shares with its public key', () => {
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const lines = String(privateKey.export({ type: 'pkcs8', format: 'pem' })).split('\n');
    const [, ...secret] = plantedKey('key', lines.join('\n'));
    expect(secret.map(({ value }) => value)).toEqual(lines.slice(2, 3));
  });
});
