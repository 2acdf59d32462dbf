import { lastingContainers } from '../../pods/containers.ts';
import { sourceOfFile, type KeySource } from '../../pods/mounted-file.ts';
import { mountsIn } from '../../pods/volumes.ts';
import { nonEmpty } from '../../text/json.ts';
import type { Material } from './material.ts';
import type { Member } from '../../cluster/members/member.ts';
import { keyOf, missing, told, type Part } from './part.ts';
import type { Container, Pod } from '../../objects/pod.ts';

/** etcd's superuser, and the guard's default user. */
const ROOT = 'root';

const PASSWORD = /^(ETCD(?:CTL)?_(?:ROOT_)?)PASSWORD(_FILE)?$/;
const USER = /^(ETCD(?:CTL)?_(?:ROOT_)?)USER(NAME)?(_FILE)?$/;

/**
 * Derives `spec.members.auth` from a password that the pod itself uses, such as for probes or
 * backups.
 */
export function authenticationOf({ object }: Member, material: Material): Part {
  const variables = lastingContainers(object.spec ?? {}).flatMap((container) =>
    variablesOf(container, object, material),
  );
  const password = variables.find(({ name }) => PASSWORD.test(name));
  if (password === undefined) return told();
  if (password.secret === null) {
    return missing(
      `it asks for a password, which stands in the pods themselves (${password.name}): put it into a Secret, and write the EtcdGuard by hand (docs/etcdguard.md)`,
    );
  }
  const { called, ...user } = userIn(variables.find((one) => namesUserOf(password, one)));
  const note = `user ${called}, password from Secret ${password.secret.name}`;
  return told({ auth: { password: keyOf(password.secret), ...user } }, note);
}

/**
 * True if the variable holds the user name for this password. A Secret-backed variable with another
 * prefix is excluded: it may hold `root:PASSWORD`, and messages quote user names.
 */
function namesUserOf(password: Variable, { name, secret }: Variable): boolean {
  const [own, other] = [PASSWORD.exec(password.name)?.[1], USER.exec(name)?.[1]];
  if (other === undefined) return false;
  return own === other || (secret === null && !password.name.includes('_ROOT_'));
}

function userIn({ secret = null, value = '' }: Partial<Variable> = {}) {
  if (secret !== null) return { called: `from Secret ${secret.name}`, username: keyOf(secret) };
  // etcdctl also accepts `root:PASSWORD`.
  const called = nonEmpty(value.split(':')[0]) ?? ROOT;
  return { called, ...(called !== ROOT && { user: called }) };
}

interface Variable {
  readonly name: string;
  readonly value: string;
  /** The Secret key that the value comes from, or null if it is a literal or has another source. */
  readonly secret: KeySource | null;
}

function variablesOf(container: Container, pod: Pod, { secrets }: Material): readonly Variable[] {
  const single = (container.env ?? []).map(({ name, value = '', valueFrom }): Variable => {
    const reference = valueFrom?.secretKeyRef;
    const source = name.endsWith('_FILE')
      ? sourceOfFile(value, mountsIn(container, pod))
      : secretKey(reference?.name ?? '', reference?.key ?? '');
    return { name, value, secret: source?.kind === 'Secret' ? source : null };
  });
  const whole = (container.envFrom ?? []).flatMap(({ secretRef, prefix = '' }) => {
    const secret = secretRef?.name ?? '';
    return Object.keys(secrets?.get(secret) ?? {}).map((key): Variable => ({
      name: `${prefix}${key}`,
      value: '',
      secret: secretKey(secret, key),
    }));
  });
  return [...single, ...whole];
}

function secretKey(name: string, key: string): KeySource | null {
  return name === '' ? null : { kind: 'Secret', name, key };
}
