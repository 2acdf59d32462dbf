/* Parses etcd's config file. With such a file, etcd ignores its flags and environment variables. */
import { parseDocument } from 'yaml';
import { asRecord, nonEmpty, toList, toRecord, type Json } from '../../text/json.ts';
import { appendLikelyCause } from '../../text/paste-artifacts.ts';
import type { OptionLookup } from './options.ts';

/**
 * The largest config file that is parsed. Parsing blocks the event loop, and 1 MiB of YAML can take minutes. etcd's
 * sample config is 4 KiB, including comments.
 */
const MAX_CONFIG_FILE_LENGTH = 16_384;

/** Returns the options in a config file, or an Error that says why they are not certain. */
export function parseConfigFile(text: string): OptionLookup | Error {
  const { mapping, error } = parseMapping(text);
  return error ?? toOptions(mapping ?? {});
}

/**
 * Returns the options that can be made out despite syntax errors, which a template of a config file may have. Returns
 * null if the text is no YAML mapping.
 */
export function guessConfigFile(text: string): OptionLookup | null {
  const { mapping } = parseMapping(text);
  return mapping && toOptions(mapping);
}

/** Like `guessConfigFile`, but returns null for a file that has none of the options by which a member is known. */
export function recognizeConfigFile(text: string): OptionLookup | null {
  const { mapping } = parseMapping(text);
  return mapping && ('listen-client-urls' in mapping || 'initial-cluster' in mapping) ? toOptions(mapping) : null;
}

function parseMapping(text: string): { readonly mapping: Json | null; readonly error: Error | null } {
  if (text.length > MAX_CONFIG_FILE_LENGTH) return { mapping: null, error: new Error('it is larger than 16 KiB') };
  const explain = (cause: unknown): Error => new Error(appendLikelyCause('it is not YAML', text, cause));
  try {
    // etcd takes a lone CR for a line break, and uses the last of repeated keys. The log level hides warnings.
    const document = parseDocument(text.replaceAll(/\r\n?/g, '\n'), { logLevel: 'error', uniqueKeys: false });
    const [error] = document.errors;
    return { mapping: asRecord(document.toJS()), error: error === undefined ? null : explain(error) };
  } catch (error) {
    return { mapping: null, error: explain(error) };
  }
}

/** Gives the options in the two TLS sections the names of their flags. */
function toOptions(file: Json): OptionLookup {
  const peerTls = Object.entries(toRecord(file['peer-transport-security']));
  const peerOptions = Object.fromEntries(peerTls.map(([name, value]) => [`peer-${name}`, value]));
  const options = { ...file, ...peerOptions, ...toRecord(file['client-transport-security']) };
  return {
    getValue: (name) => nonEmpty(flattenStrings(options[name]).join(',')),
    isOn: (name) => options[name] === true,
  };
}

/** Flattens a config value, which is a string, a number, a list, or a map with an entry for each member. */
function flattenStrings(value: unknown, depth = 0): readonly string[] {
  if (typeof value === 'string' || typeof value === 'number') return [String(value)];
  // With a YAML alias, a list can contain itself.
  if (depth === 2) return [];
  return Object.values(asRecord(value) ?? toList(value)).flatMap((item) => flattenStrings(item, depth + 1));
}
