/** Runs etcdctl at members that answer; throws with what it said. */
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

/** An earlier try may have been carried out without an answer. */
export async function removeMember(etcdctl: Etcdctl, id: string): Promise<void> {
  try {
    await etcdctl('member', 'remove', id);
  } catch (error) {
    if (!/member not found/i.test(String(error))) throw error;
  }
}

/** An earlier try may have been carried out without an answer. */
export async function promoteMember(etcdctl: Etcdctl, id: string): Promise<void> {
  try {
    await etcdctl('member', 'promote', id);
  } catch (error) {
    // For a learner that lags, the sentence goes on.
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
