/* Reads the lines `"Name" : value` that etcdctl prints with `-w fields`. */

export function findField(output: string, name: string): string | undefined {
  return new RegExp(`^"${name}" : (.+)$`, 'm').exec(output)?.[1];
}

export function getText(output: string, name: string): string {
  const value = findField(output, name);
  if (value === undefined) throw new Error(`etcd's programs have printed no ${name}`);
  return value;
}

export function getNumber(output: string, name: string): number {
  return Number(BigInt(getText(output, name)));
}

export function getId(output: string, name: string): string {
  return BigInt(getText(output, name)).toString(16);
}

/** The keys can't be counted without a login, or during a CORRUPT alarm. */
export function parseContents(output: string) {
  const alarms = [...output.matchAll(/(?:memberID:\s*(\d+)\s+)?alarm:\s*CORRUPT/g)];
  return {
    revision: getNumber(output, 'Revision'),
    corruptIds: alarms.map(([, id = '0']) => BigInt(id).toString(16)),
    ...(findField(output, 'Count') !== undefined && { keys: getNumber(output, 'Count') }),
  };
}

export function parseFingerprint(output: string) {
  return { keys: getNumber(output, 'Count'), hash: getText(output, 'Hash') };
}
