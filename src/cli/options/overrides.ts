import type { ConfigOverrides } from '../../kubernetes/api/config-overrides.ts';
import { defineOptions, type Arguments, type OptionDescriptions } from './arguments.ts';

/** kubectl's options that replace a part of the kubeconfig. */
export const OVERRIDE_OPTIONS = {
  '--cluster NAME': "the kubeconfig's cluster to use instead of the context's",
  '--user NAME': "the kubeconfig's user to use instead of the context's",
  '-s, --server URL': "the API server's address; needs no kubeconfig",
  '--certificate-authority FILE': "the CA of the API server's certificate",
  '--tls-server-name NAME': 'the name to expect in that certificate',
  '--insecure-skip-tls-verify': 'do not verify that certificate',
  '--token TOKEN': 'a bearer token for the API server',
  '--client-certificate FILE': 'a client certificate for the API server',
  '--client-key FILE': 'the key of that certificate',
} satisfies OptionDescriptions;

const OPTIONS = defineOptions(OVERRIDE_OPTIONS);

/** Returns the name and value of each override that was given. */
export function listOverrides(args: Arguments): readonly (readonly [string, string | true])[] {
  // `restore` takes no overrides, but has a --user of its own.
  if (args.find('--server') === undefined) return [];
  return OPTIONS.flatMap(({ name, takesValue }) => {
    const value = takesValue ? args.getValue(name) : args.has(name);
    return value ? [[name, value] as const] : [];
  });
}

/** Returns null if no override was given. */
export function parseOverrides(args: Arguments): ConfigOverrides | null {
  const server = args.getValue('server');
  if (server !== null && !(/^https?:\/\//.test(server) && URL.canParse(server))) {
    args.problems.push('--server must be a URL that begins with https:// or http://');
  }
  if (args.has('certificate-authority') && args.has('insecure-skip-tls-verify')) {
    args.problems.push("--certificate-authority and --insecure-skip-tls-verify can't be used together");
  }
  const overrides = listOverrides(args);
  return overrides.length === 0 ? null : Object.fromEntries(overrides);
}
