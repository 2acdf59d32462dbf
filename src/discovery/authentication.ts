import { getLongRunningContainers } from '../pods/containers.ts';
import { findMountedKey, type KeySource } from '../pods/mounted-file.ts';
import { getMounts } from '../pods/volumes.ts';
import { nonEmpty } from '../text/json.ts';
import type { NamespaceData } from './namespace-data.ts';
import type { Member } from '../kubernetes/members/member.ts';
import { toKeyReference, buildIncompleteFragment, buildFragment, type SpecFragment } from './spec-fragment.ts';
import type { Container, Pod } from '../objects/pod.ts';

/** etcd's superuser, and the default user of an EtcdGuard. */
const ROOT = 'root';

// The first group is the variable's prefix, such as `ETCDCTL_` or `ETCD_ROOT_`.
const PASSWORD_VARIABLE = /^(ETCD(?:CTL)?_(?:ROOT_)?)PASSWORD(_FILE)?$/;
const USER_VARIABLE = /^(ETCD(?:CTL)?_(?:ROOT_)?)USER(NAME)?(_FILE)?$/;

/**
 * Derives `spec.members.auth` from a password that the pod itself uses, such as for probes or
 * backups.
 */
export function deriveAuth({ object }: Member, namespaceData: NamespaceData): SpecFragment {
  const variables = listPodVariables(object, namespaceData);
  const password = variables.find(isPassword);
  if (password === undefined) return buildFragment();
  if (password.secret === null) {
    return buildIncompleteFragment(
      `its pod sets ${password.name}, but not from a Secret, so etcd may require a password: write the EtcdGuard by hand, with the password in a Secret if authentication is enabled (docs/reference/etcdguard.md)`,
    );
  }
  const { displayName, ...user } = deriveUser(variables.find((variable) => isUserForPassword(password, variable)));
  const note = `user ${displayName}, password from Secret ${password.secret.name}`;
  return buildFragment({ auth: { password: toKeyReference(password.secret), ...user } }, note);
}

/** True if the pod has a password that an EtcdGuard can't refer to, such as a literal. */
export function hasPasswordOutsideSecrets({ object }: Member): boolean {
  return listPodVariables(object, { secrets: null, configMaps: new Map() }).find(isPassword)?.secret === null;
}

function isPassword({ name }: EnvVariable): boolean {
  return PASSWORD_VARIABLE.test(name);
}

/**
 * True if the variable holds the user name for this password. A variable with the same prefix as the password always
 * qualifies. A variable with a different prefix is ignored if the password is root's or the variable comes from a
 * Secret. Such a Secret might hold `root:PASSWORD`, which would leak into messages that quote the user name.
 */
function isUserForPassword(password: EnvVariable, { name, secret }: EnvVariable): boolean {
  const [passwordPrefix, userPrefix] = [PASSWORD_VARIABLE.exec(password.name)?.[1], USER_VARIABLE.exec(name)?.[1]];
  if (userPrefix === undefined) return false;
  return passwordPrefix === userPrefix || (secret === null && !password.name.includes('_ROOT_'));
}

function deriveUser({ secret = null, value = '' }: Partial<EnvVariable> = {}) {
  if (secret !== null) return { displayName: `from Secret ${secret.name}`, username: toKeyReference(secret) };
  // etcdctl also accepts `root:PASSWORD`.
  const displayName = nonEmpty(value.split(':')[0]) ?? ROOT;
  return { displayName, ...(displayName !== ROOT && { user: displayName }) };
}

interface EnvVariable {
  readonly name: string;
  readonly value: string;
  /** The Secret key that the value comes from, or null if it is a literal or has another source. */
  readonly secret: KeySource | null;
}

function listPodVariables(pod: Pod, namespaceData: NamespaceData): readonly EnvVariable[] {
  return getLongRunningContainers(pod.spec ?? {}).flatMap((container) => listVariables(container, pod, namespaceData));
}

function listVariables(container: Container, pod: Pod, { secrets }: NamespaceData): readonly EnvVariable[] {
  const fromEnv = (container.env ?? []).map(({ name, value = '', valueFrom }): EnvVariable => {
    const reference = valueFrom?.secretKeyRef;
    const source = name.endsWith('_FILE')
      ? findMountedKey(value, getMounts(container, pod))
      : toSecretKey(reference?.name ?? '', reference?.key ?? '');
    return { name, value, secret: source?.kind === 'Secret' ? source : null };
  });
  const fromEnvFrom = (container.envFrom ?? []).flatMap(({ secretRef, prefix = '' }) => {
    const secret = secretRef?.name ?? '';
    return Object.keys(secrets?.get(secret) ?? {}).map((key): EnvVariable => ({
      name: `${prefix}${key}`,
      value: '',
      secret: toSecretKey(secret, key),
    }));
  });
  // Charts leave the password empty when authentication is off. An empty variable also overrides `envFrom`.
  const empty = (container.env ?? []).filter(({ value, valueFrom }) => !value && valueFrom === undefined);
  return [...fromEnv, ...fromEnvFrom].filter(({ name }) => !empty.some((variable) => variable.name === name));
}

function toSecretKey(name: string, key: string): KeySource | null {
  return name === '' ? null : { kind: 'Secret', name, key };
}
