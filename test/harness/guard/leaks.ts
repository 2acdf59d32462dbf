import { createPublicKey } from 'node:crypto';

/** A secret that is planted in exactly one place, with the name that a failing test shows. */
export interface Planted {
  readonly name: string;
  readonly value: string;
}

/**
 * Returns the secret lines of a private key. The header and footer are left out, and so are lines that hold only the
 * public key, which certificates contain, too.
 */
export function plantedKey(name: string, pem: string): readonly Planted[] {
  const publicKey = createPublicKey(pem).export({ type: 'spki', format: 'der' });
  return pem
    .split('\n')
    .filter((line) => line.length >= 24 && !line.startsWith('-----'))
    .filter((line) => !publicKey.includes(Buffer.from(line, 'base64')))
    .map((value, nth) => ({ name: `${name}, line ${nth + 1}`, value }));
}

/** Returns the names of the secrets that occur in a text, as they are or in a common encoding. */
export function findLeaks(text: string, planted: readonly Planted[]): readonly string[] {
  return planted.flatMap(({ name, value }) => {
    const found = Object.entries(listForms(value)).find(([, written]) => written.some((one) => text.includes(one)));
    return found === undefined ? [] : [`${name} (${found[0]})`];
  });
}

const ENTITIES: Readonly<Record<string, string>> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  '"': '&quot;',
  "'": '&#39;',
};

function listForms(value: string): Readonly<Record<string, readonly string[]>> {
  const encoded = [0, 1, 2].map((before) => base64Within(value, before));
  return {
    plain: [value],
    json: [JSON.stringify(value).slice(1, -1)],
    url: [encodeURIComponent(value), encodeURI(value), new URLSearchParams({ v: value }).toString().slice(2)],
    html: [value.replaceAll(/[&<>"']/g, (one) => ENTITIES[one] ?? one)],
    base64: [...encoded, ...encoded.map((one) => one.replaceAll('+', '-').replaceAll('/', '_'))],
    hex: [Buffer.from(value).toString('hex'), Buffer.from(value).toString('hex').toUpperCase()],
  };
}

/** Returns the base64 characters that depend only on the value, when it begins at this offset (0 to 2). */
function base64Within(value: string, before: number): string {
  const bytes = Buffer.concat([Buffer.alloc(before), Buffer.from(value)]);
  const first = Math.ceil((before * 8) / 6);
  return bytes.toString('base64').slice(first, Math.floor((bytes.length * 8) / 6));
}
