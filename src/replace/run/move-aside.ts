/* The shell command with which the user moves the old member's data out of a directory that the new member gets. */
import { toSingleLine } from '../../text/sanitize.ts';
import { quoteForShell } from '../../text/shell.ts';
import type { OldData } from '../plan/old-volumes.ts';

/** The first record of every WAL file is a checksum, and begins with these bytes. */
const WAL_START = '08 04 10';

/**
 * The command may be run late, also while the new member runs, so it checks whose data it is. It moves the contents
 * and not the directory, which thereby keeps its owner and mode. The WAL is moved last, because etcd joins as soon as
 * that is gone.
 */
export function formatMoveAside(data: OldData): string {
  const { dataDirectory, asideDirectory, walPath } = data;
  const [walEntry = ''] = walPath.split('/');
  const last = [...new Set(['member', walEntry === '..' ? walPath : walEntry])].map(quotePath);
  const skipped = [...new Set(['member', walEntry, 'lost+found'])].map((name) => `! -name ${quotePath(name)}`);
  const script = [
    'set -e',
    'refuse() { echo "Nothing was moved, because $1."; exit 1; }',
    `cd ${quotePath(dataDirectory)}`,
    `aside=${quotePath(asideDirectory)}`,
    'if [ -e "$aside/member" ]; then refuse "the old data is in $aside already"; fi',
    ...buildIdChecks(data),
    'mkdir -p "$aside"',
    String.raw`find . -mindepth 1 -maxdepth 1 ${skipped.join(' ')} ! -name "replaced-*" -exec mv {} "$aside" \;`,
    `mv ${last.join(' ')} "$aside"`,
    'echo "Moved the old data to $aside. Delete it there when you no longer need it."',
  ];
  return `sh -c ${quoteForShell(script.join('; '))}`;
}

/** Returns shell lines that refuse any data but the old member's. The second record of every WAL file has both IDs. */
function buildIdChecks({ member, clusterId, walPath }: OldData): readonly string[] {
  const readHeader = `header=$(od -An -v -tx1 -N64 ${quotePath(walPath)}/*.wal) || refuse "no WAL can be read"`;
  const [memberBytes, clusterBytes] = [`08 ${toVarint(member.id)} 10`, `10 ${toVarint(clusterId)}`];
  const refuseNew = 'refuse "this is not the data of the old member"';
  if (member.kind === 'old')
    return [readHeader, `case $(echo $header) in *"${memberBytes}"*) ;; *) ${refuseNew};; esac`];
  const refuseOther = 'refuse "this data is of another cluster ID, as after a restore"';
  return [
    // Refuse a database that mentions the new member. That of any later member lists it, at least as a removed one.
    `if grep -qs ${member.id} member/snap/db; then ${refuseNew}; fi`,
    readHeader,
    // A damaged WAL matches no pattern, and is the old member's.
    `case $(echo $header) in *"${memberBytes}"*) ${refuseNew};; *"${clusterBytes}"*) ;; *"${WAL_START}"*) ${refuseOther};; esac`,
  ];
}

function quotePath(path: string): string {
  return quoteForShell(toSingleLine(path));
}

/** Returns the bytes of a hexadecimal ID in protobuf's encoding, as `od` prints them. */
function toVarint(id: string): string {
  const bytes: bigint[] = [];
  let rest = BigInt(`0x${id}`);
  for (; rest >= 128n; rest /= 128n) bytes.push(128n + (rest % 128n));
  return [...bytes, rest].map((byte) => byte.toString(16).padStart(2, '0')).join(' ');
}
