import { execa } from 'execa';
import { cp, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { parse } from 'yaml';
import { z } from 'zod';
import { CHART } from '../../scripts/chart/files.ts';
import { createTemporaryDirectory } from '../harness/processes/reaper.ts';
import { findHelmBinary } from '../harness/programs/helm.ts';
import { ROOT } from './manifests.ts';

const TEMPLATE = 'templates/notes.yaml';

/**
 * Returns the notes that Helm prints after an installation with these flags. `helm template` omits the notes, and Helm 3
 * contacts a cluster even for `install --dry-run=client`. So a copy of the chart gets a template that includes them.
 */
export async function renderNotes(...flags: readonly string[]): Promise<string> {
  const chart = await createTemporaryDirectory('chart-notes');
  try {
    await cp(join(ROOT, CHART), chart.path, { recursive: true });
    const template = 'notes: {{ include (print .Template.BasePath "/NOTES.txt") . | toJson }}';
    await writeFile(join(chart.path, TEMPLATE), template);
    const args = ['template', 'etcd-guard', chart.path, '--kube-version=1.36.0', `--show-only=${TEMPLATE}`, ...flags];
    const { stdout } = await execa(await findHelmBinary(), args);
    return z.object({ notes: z.string() }).parse(parse(stdout)).notes;
  } finally {
    await chart.remove();
  }
}
