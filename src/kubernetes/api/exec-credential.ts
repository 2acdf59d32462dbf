/* The messages of client-go's protocol for credential plugins (client.authentication.k8s.io). */
import { z } from 'zod';
import { getField, parseJson, toList } from '../../text/json.ts';
import type { PluginConfig } from './kube-config.ts';

const DEFAULT_API_VERSION = 'client.authentication.k8s.io/v1';
const CLUSTER_EXTENSION = 'client.authentication.k8s.io/exec';

const text = z.string().nullish();
const statusSchema = z
  .object({ token: text, clientCertificateData: text, clientKeyData: text, expirationTimestamp: text })
  .refine(({ token, clientCertificateData, clientKeyData }) => token || (clientCertificateData && clientKeyData))
  // An HTTP header can't hold a line break.
  .refine(({ token }) => !/[\r\n]/.test(token ?? ''));

export type ExecCredential = z.infer<typeof statusSchema>;

/** Returns the value of KUBERNETES_EXEC_INFO. `ca` is the content of the cluster's CA bundle. */
export function formatExecInfo({ exec, cluster }: PluginConfig, interactive: boolean, ca: Buffer | undefined): string {
  return JSON.stringify({
    kind: 'ExecCredential',
    apiVersion: exec.apiVersion ?? DEFAULT_API_VERSION,
    spec: { ...(exec.provideClusterInfo && { cluster: buildClusterInfo(cluster, ca) }), interactive },
  });
}

function buildClusterInfo(cluster: PluginConfig['cluster'], ca: Buffer | undefined) {
  const fields = ['server', 'tls-server-name', 'insecure-skip-tls-verify', 'proxy-url', 'disable-compression'];
  const extension = toList(cluster['extensions']).find((entry) => getField(entry, 'name') === CLUSTER_EXTENSION);
  return {
    ...Object.fromEntries(fields.filter((field) => cluster[field]).map((field) => [field, cluster[field]])),
    'certificate-authority-data': ca?.toString('base64'),
    config: getField(extension, 'extension') ?? null,
  };
}

/** Parses a plugin's stdout. Returns null if it holds no credentials. Unlike client-go, accepts any apiVersion. */
export function parseExecCredential(stdout: string): ExecCredential | null {
  return statusSchema.safeParse(getField(parseJson(stdout), 'status')).data ?? null;
}

/** True if a plugin's stdout is empty so far, or begins a JSON object without completing it. */
export function mayBeUnfinished(stdout: string): boolean {
  return /^\s*(\{|$)/.test(stdout) && !parseJson(stdout);
}

export function isUnexpired({ expirationTimestamp }: ExecCredential): boolean {
  return !expirationTimestamp || Date.parse(expirationTimestamp) > Date.now();
}
