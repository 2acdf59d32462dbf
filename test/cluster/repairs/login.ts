// The two ways in which docs/repair/README.md gives etcdctl a password.
import assert from 'node:assert/strict';
import { readBlock } from '../../harness/docs/blocks.ts';
import { waitUntil } from '../driver/wait.ts';
import type { Edit } from './page.ts';
import type { Site } from './scenario.ts';

/** Where root's password is. */
type Password = Readonly<Record<'SECRET' | 'KEY', string>>;

/** The beginning of a command that runs etcdctl in a pod, as the repairs and the runbooks write it. */
const IN_POD = /kubectl (?:-n \S+ )?exec (\S+) (?:-n \S+ )?-- etcdctl/g;

/** Follows "Log in with a password". */
export function logInByShell({ etcd }: Site, password: Password): Edit {
  const readLogin = (POD: string) => readBlock('docs/repair/README.md:login', { ...password, NS: etcd.namespace, POD });
  return (commands) => commands.replaceAll(IN_POD, (_, pod: string) => readLogin(pod).trim());
}

/** Takes step 1 of "An image without a shell", and returns the PORT. The forward ends with the scenario. */
export async function forwardPort({ etcd, terminal }: Site, POD: string): Promise<string> {
  const command = readBlock('docs/repair/README.md:forward', { NS: etcd.namespace, POD });
  const forward = terminal.start(['bash', '--norc', '-c', command]);
  const findPort = () => /^Forwarding from 127\.0\.0\.1:(\d+) /m.exec(forward.output)?.[1];
  await waitUntil(`a port is forwarded to ${POD}`, () => findPort() !== undefined || forward.hasEnded);
  return findPort() ?? assert.fail(forward.output);
}

/** Takes step 2, and returns the TLS options of step 3. */
export async function saveClientFiles({ page }: Site): Promise<string> {
  await page.follow('docs/repair/README.md:client-files', { TLS_SECRET: 'etcd-client-tls' });
  return readBlock('docs/repair/README.md:tls-forward').trim();
}

/** Returns the text of step 3, which replaces the beginning of a command. */
export function readForwardedLogin({ etcd }: Site, password: Password, PORT: string): string {
  return readBlock('docs/repair/README.md:login-forward', { ...password, NS: etcd.namespace, PORT }).trim();
}

/** Follows "An image without a shell" for an etcd cluster with TLS, and for commands that run in this pod. */
export async function logInByForward(site: Site, password: Password, pod: string): Promise<Edit> {
  const login = `${readForwardedLogin(site, password, await forwardPort(site, pod))} ${await saveClientFiles(site)}`;
  return (commands) =>
    commands.replaceAll(' --cluster', '').replaceAll(IN_POD, (_, commandPod: string) => {
      assert.equal(commandPod, pod);
      return login;
    });
}
