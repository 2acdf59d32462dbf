// Faults in a restore's calls of kubectl. They are shell, since a restore makes hundreds of calls.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';

export interface Fault {
  /** A pattern of the shell's `case`, for kubectl's arguments. Dry runs never match. */
  readonly pattern: string;
  /** What runs instead of such a call. "$@" are its arguments. */
  readonly commands: string;
}

/** A fault removes this file to strike only once, even if several calls run at the same time. */
const ARMED = 'armed';

/** Returns the value of KUBECTL for a restore that runs in this directory. */
export function writeFaultyKubectl(directory: string, { pattern, commands }: Fault): string {
  const script = `case "$*" in
  *--dry-run*) exec kubectl "$@" ;;
  ${pattern}) ${commands} ;;
  *) exec kubectl "$@" ;;
esac
`;
  writeFileSync(join(directory, 'faulty-kubectl'), script);
  writeFileSync(join(directory, ARMED), '');
  return 'bash faulty-kubectl';
}

export function failAt(pattern: string): Fault {
  return { pattern, commands: 'exit 1' };
}

/** Sends SIGTERM to the restore after the first such call that succeeds. */
export function interruptAfter(pattern: string): Fault {
  return { pattern, commands: `kubectl "$@" || exit; if rm ${ARMED} 2>/dev/null; then kill "$RESTORE_PID"; fi` };
}

export function deletePodBefore(pattern: string, namespace: string, pod: string): Fault {
  return { pattern, commands: `kubectl -n ${namespace} delete pod ${pod} >&2; kubectl "$@"` };
}

export function deletePodAfter(pattern: string, namespace: string, pod: string): Fault {
  return { pattern, commands: `kubectl "$@" && kubectl -n ${namespace} delete pod ${pod} >&2` };
}

/** Where a transfer is cut short. */
export const CUT_BYTES = 262_144;

/** Cuts the first download of a snapshot short, and leaves the directory `cut-down` as evidence. */
export const CUT_DOWNLOAD: Fault = {
  pattern: '*" snapshot"',
  commands: `mkdir cut-down 2>/dev/null || exec kubectl "$@"; head -n 2 | kubectl "$@" >whole; head -c ${CUT_BYTES} whole`,
};

/** Cuts the first upload to each pod of this StatefulSet short, and leaves the directory `cut-POD` as evidence. */
export function cutUploads(statefulSet: string): Fault {
  const findPod = `echo "$*" | grep -ow '${statefulSet}-[0-9]'`;
  return {
    pattern: '*" receive /"*',
    commands: `mkdir "cut-$(${findPod})" 2>/dev/null || exec kubectl "$@"; head -c ${CUT_BYTES} | kubectl "$@"`,
  };
}
