import { readText } from '../../text/decode.ts';
import { ExpectedError, getErrorCode } from '../../text/error.ts';

/** Reads the file of --password-file. */
export async function readPassword(path: string): Promise<string> {
  const content = await readText(path).catch((error: unknown) => {
    throw new ExpectedError(`${path} can't be read (${getErrorCode(error)})`);
  });
  // UTF-16 without a byte-order mark has zero bytes, and would be read as a wrong password.
  if (content.includes('\0')) throw new ExpectedError(`${path} is not in UTF-8: save it as UTF-8`);
  const [password = ''] = content.split(/\r?\n/);
  if (password === '') throw new ExpectedError(`the first line of ${path} has no password`);
  return password;
}
