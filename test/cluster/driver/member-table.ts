import assert from 'node:assert/strict';

interface MemberRow {
  readonly id: string;
  readonly status: string;
  readonly peerUrl: string;
}

/** Finds a pod's row in `etcdctl member list -w table` by its peer URL, since an unstarted member has no name. */
export function findMemberRow(table: string, pod: string): MemberRow {
  for (const line of table.split('\n')) {
    // Some builds of etcdctl draw the table with box-drawing characters.
    const [, id = '', status = '', , peerUrl = ''] = line.split(/ *[|│] */);
    if (peerUrl.includes(`//${pod}.`)) return { id, status, peerUrl };
  }
  return assert.fail(`the member list lacks ${pod}:\n${table}`);
}
