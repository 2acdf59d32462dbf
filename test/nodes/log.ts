import { appendFileSync, mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** Holds the log of this run, and the files that scenarios make. */
export const FOLDER = mkdtempSync(join(tmpdir(), 'etcd-guard-nodes-'));
export const LOG_FILE = join(FOLDER, 'log');

/** Appends a line to the log. Its time is in UTC, like that of Kubernetes' own logs. */
export function log(line: string): void {
  appendFileSync(LOG_FILE, `${new Date().toISOString().slice(11, 23)} ${line}\n`);
}
