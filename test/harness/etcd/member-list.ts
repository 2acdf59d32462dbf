/** Runs etcdctl against running members. Throws with its output if it fails. */
export type Etcdctl = (...args: readonly string[]) => Promise<string>;

/** A line of `etcdctl member list`. */
export interface ListedMember {
  readonly id: string;
  /** Empty until it has started. */
  readonly name: string;
  readonly peerUrl: string;
}

export async function readMemberList(etcdctl: Etcdctl): Promise<readonly ListedMember[]> {
  const rows = (await etcdctl('member', 'list')).split('\n').map((row) => row.split(', '));
  return rows.flatMap(([id = '', , name = '', peerUrl = '']) => (id === '' ? [] : [{ id, name, peerUrl }]));
}

/** Succeeds if the member is already removed, because the response to an earlier attempt may have been lost. */
export async function removeMember(etcdctl: Etcdctl, id: string): Promise<void> {
  try {
    await etcdctl('member', 'remove', id);
  } catch (error) {
    if (!/member not found/i.test(String(error))) throw error;
  }
}

/** Succeeds if the member is already a voter, because the response to an earlier attempt may have been lost. */
export async function promoteMember(etcdctl: Etcdctl, id: string): Promise<void> {
  try {
    await etcdctl('member', 'promote', id);
  } catch (error) {
    // The error for a lagging learner starts with the same words, so match the end of the line.
    if (!/can only promote a learner member$/im.test(String(error))) throw error;
  }
}

/** Returns the member's id. An earlier try may have succeeded without an answer. */
export async function addMember(
  etcdctl: Etcdctl,
  { name, peerUrl }: Omit<ListedMember, 'id'>,
  ...flags: readonly string[]
): Promise<string | undefined> {
  try {
    const added = await etcdctl('member', 'add', name, ...flags, `--peer-urls=${peerUrl}`);
    return /Member\s+([0-9a-f]+) added/.exec(added)?.[1];
  } catch (error) {
    if (!/peer URLs already exists/i.test(String(error))) throw error;
    return (await readMemberList(etcdctl)).find((one) => one.peerUrl === peerUrl)?.id;
  }
}
