import { readFile } from 'node:fs/promises';
import { findCredentialProblem, findTlsProblem, decodeCredential } from '../../kubernetes/connections/credentials.ts';
import type { ConnectionSettings } from '../../etcd/types.ts';
import { toUtf8 } from '../../text/decode.ts';
import { getErrorCode } from '../../text/error.ts';
import type { GuardDocument, Problem } from './document.ts';

type FileMembers = GuardDocument['spec']['members'];

/**
 * Reads and validates the certificate and credential files that a guard refers to. `location` says where the guard is
 * defined, and is copied into each problem.
 */
export async function readConnection(
  { tls, auth }: FileMembers,
  location: { readonly file: string; readonly document: number },
): Promise<{ settings: ConnectionSettings } | { problems: readonly Problem[] }> {
  const problems: Problem[] = [];
  const addProblem = (field: string, message: string): void =>
    void problems.push({ ...location, path: `spec.members.${field}`, message });
  // Returns null if the field is not set, or if the file can't be read. The latter is recorded as a problem.
  const read = async (field: string, path = ''): Promise<Buffer | null> => {
    try {
      return path === '' ? null : toUtf8(await readFile(path));
    } catch (error) {
      addProblem(field, `can't read ${path} (${getErrorCode(error)})`);
      return null;
    }
  };
  const readLine = async (field: string, path?: string): Promise<string> => {
    const content = await read(field, path);
    const problem = content && findCredentialProblem(content);
    if (problem) addProblem(field, `the file ${problem}`);
    return content === null ? '' : decodeCredential(content);
  };
  const files = { ...tls, ...auth };
  const [ca, cert, key, username, password] = await Promise.all([
    read('tls.caFile', files.caFile),
    read('tls.certFile', files.certFile),
    read('tls.keyFile', files.keyFile),
    readLine('auth.usernameFile', files.usernameFile),
    readLine('auth.passwordFile', files.passwordFile),
  ]);
  const tlsProblem = problems.length > 0 ? null : findTlsProblem({ ca, cert, key });
  if (tlsProblem !== null) addProblem('tls', `unusable certificate or key: ${tlsProblem.message}`);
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
