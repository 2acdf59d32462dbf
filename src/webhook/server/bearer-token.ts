import { createHash, timingSafeEqual } from 'node:crypto';
import { ServerError } from './error.ts';
import { loadFiles, type ReloadableFiles } from './reloadable-files.ts';

/** The token syntax of RFC 6750, with optional padding at the end. */
const TOKEN = /^[A-Za-z0-9\-._~+/]{8,4096}=*$/;

/** Returns true if an Authorization header carries the token. Compares in constant time. */
export type TokenCheck = (authorization: string | undefined) => boolean;

/** Loads a bearer token from a file. Throws a ServerError that names the file, never the token. */
export function loadBearerToken(file: string): Promise<ReloadableFiles<TokenCheck>> {
  return loadFiles([file], ([content = '']) => {
    const token = content.trim();
    if (!TOKEN.test(token)) {
      throw new ServerError(
        'token-invalid',
        `${file} holds no bearer token: expected one line of at least 8 letters, digits and -._~+/`,
      );
    }
    const expectedHash = sha256(token);
    return (authorization = '') => {
      const presentedToken = /^Bearer +(?<token>\S+) *$/i.exec(authorization)?.groups?.['token'] ?? '';
      return timingSafeEqual(sha256(presentedToken), expectedHash);
    };
  });
}

function sha256(text: string): Buffer {
  return createHash('sha256').update(text).digest();
}
