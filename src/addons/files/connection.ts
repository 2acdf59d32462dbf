import { readFile } from 'node:fs/promises';
import { faultOfLine, faultOfTls, lineIn } from '../../cluster/connections/credentials.ts';
import type { ConnectionSettings } from '../../etcd/port.ts';
import { utf8 } from '../../text/decode.ts';
import { errorCode } from '../../text/error.ts';
import type { GuardDocument, Problem } from './document.ts';

type FileMembers = GuardDocument['spec']['members'];

/**
 * Reads and validates the certificates and credentials that a guard references. Returns the
 * settings or the problems.
 */
export async function readConnection(
  { tls, auth }: FileMembers,
  at: { readonly file: string; readonly document: number },
): Promise<{ settings: ConnectionSettings } | { problems: readonly Problem[] }> {
  const problems: Problem[] = [];
  const complain = (field: string, message: string): void =>
    void problems.push({ ...at, path: `spec.members.${field}`, message });
  const read = async (field: string, path = ''): Promise<Buffer | null> => {
    try {
      return path === '' ? null : utf8(await readFile(path));
    } catch (error) {
      complain(field, `can't read ${path} (${errorCode(error)})`);
      return null;
    }
  };
  const readLine = async (field: string, path?: string): Promise<string> => {
    const content = await read(field, path);
    const fault = content && faultOfLine(content);
    if (fault) complain(field, `the file ${fault}`);
    return content === null ? '' : lineIn(content);
  };
  const files = { ...tls, ...auth };
  const [ca, cert, key, username, password] = await Promise.all([
    read('tls.caFile', files.caFile),
    read('tls.certFile', files.certFile),
    read('tls.keyFile', files.keyFile),
    readLine('auth.usernameFile', files.usernameFile),
    readLine('auth.passwordFile', files.passwordFile),
  ]);
  const broken = problems.length > 0 ? null : faultOfTls({ ca, cert, key });
  if (broken !== null) complain('tls', `unusable certificate or key: ${broken.message}`);
  if (problems.length > 0) {
    return { problems: problems.sort((a, b) => (a.path < b.path ? -1 : 1)) };
  }
  return {
    settings: {
      tls: tls === undefined ? null : { ca, cert, key, serverName: tls.serverName ?? null },
      auth: auth === undefined ? null : { username, password },
    },
  };
}
