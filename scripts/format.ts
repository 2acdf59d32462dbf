import { format } from 'oxfmt';
import config from '../.oxfmtrc.json' with { type: 'json' };

/** Formats a generated file as `npm run format` would. Returns its path and its content. */
export async function formatFile(path: string, text: string): Promise<readonly [string, string]> {
  const { code, errors } = await format(path, text, config);
  if (errors.length > 0) throw new Error(`can't format ${path}: ${errors.map(({ message }) => message).join('; ')}`);
  return [path, code];
}
