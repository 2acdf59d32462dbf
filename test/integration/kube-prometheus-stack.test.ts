import { execa } from 'execa';
import { mkdir, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { CHART } from '../../scripts/chart/files.ts';
import { renderNotes } from '../deploy/chart-notes.ts';
import { findOnly, parseObjects, render, ROOT, type Manifest } from '../deploy/manifests.ts';
import { listPageBlocks } from '../harness/docs/blocks.ts';
import { createTemporaryDirectory } from '../harness/processes/reaper.ts';
import { findCurrentKubectl } from '../harness/programs/current-kubectl.ts';
import { findHelmBinary } from '../harness/programs/helm.ts';

const BLOCKS = listPageBlocks('docs/operate/metrics.md');

/** Returns the first block with this name or language. No cluster runs it here, so the test does not name it by its id. */
function findBlock(key: string): string {
  return BLOCKS.find(({ name, language }) => name === key || language === key)?.text.trim() ?? '';
}

const FIND_RELEASE = findBlock('release-name');
const UPGRADE = findBlock('monitoring');

/** Returns the flags of a Helm command that set values, for kube-prometheus-stack's release of that name. */
function listSettings(command: string, release: string): readonly string[] {
  return [...command.matchAll(/--set\S* \S+/g)].flatMap(([flag]) => flag.replace('RELEASE', release).split(' '));
}

async function renderChart(flags: readonly string[]): Promise<readonly Manifest[]> {
  return parseObjects((await execa(await findHelmBinary(), ['template', join(ROOT, CHART), ...flags])).stdout);
}

async function renderKustomization(additions: string): Promise<readonly Manifest[]> {
  const directory = await createTemporaryDirectory('kube-prometheus-stack');
  onTestFinished(() => directory.remove());
  const local = join(directory.path, 'local');
  await symlink(join(ROOT, 'deploy'), join(directory.path, 'deploy'));
  await mkdir(local);
  await writeFile(join(local, 'kustomization.yaml'), `resources: [../deploy]\n${additions}`);
  return render(await findCurrentKubectl(), local);
}

function expectToBeSelected(objects: readonly Manifest[], release: string): void {
  for (const kind of ['PodMonitor', 'PrometheusRule']) {
    expect(findOnly(objects, kind).metadata.labels).toMatchObject({ release });
  }
  expect(findOnly(objects, 'PodMonitor').spec).toMatchObject({
    podMetricsEndpoints: [{ relabelings: [{ targetLabel: 'job', replacement: 'quorum-guard' }] }],
  });
}

const getSelector = (objects: readonly Manifest[]) => findOnly(objects, 'Deployment').spec?.['selector'];

// A release may have a name that YAML reads as a number.
const RELEASES = ['monitoring', '2027'];

test.each(RELEASES)(
  "the page's Helm command labels the PodMonitor and the rules for the release %s",
  async (release) => {
    const objects = await renderChart(listSettings(UPGRADE, release));
    expectToBeSelected(objects, release);
    expect(getSelector(objects)).toEqual(getSelector(await renderChart([])));
  },
);

test.each(RELEASES)(
  "the page's kustomization labels the PodMonitor and the rules for the release %s",
  async (release) => {
    const objects = await renderKustomization(findBlock('monitoring-components').replace('RELEASE', release));
    expectToBeSelected(objects, release);
    expect(getSelector(objects)).toEqual(getSelector(await renderKustomization('')));
  },
);

test("Helm's notes give the page's commands while the label is missing", async () => {
  const notes = await renderNotes('--set=monitoring.enabled=true');
  expect(notes).toContain(FIND_RELEASE);
  const advised = ['--set=monitoring.enabled=true', ...listSettings(/^.*=RELEASE$/m.exec(notes)?.[0] ?? '', 'stack')];
  expectToBeSelected(await renderChart(advised), 'stack');
  expect(await renderNotes(...advised)).not.toContain(FIND_RELEASE);
});

test("Helm's notes give the query for denials only if monitoring is on, and in audit mode the one that counts there", async () => {
  const query = findBlock('promql');
  expect(await renderNotes(...listSettings(UPGRADE, 'stack'))).toContain(`\n  ${query}`);
  expect(await renderNotes('--set=monitoring.enabled=true,mode=audit')).toContain('(etcdguard_audited_denials_total)');
  expect(await renderNotes()).not.toMatch(/prometheus/i);
});
