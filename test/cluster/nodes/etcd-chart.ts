import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { stringify } from 'yaml';
import type { Etcd } from '../driver/etcd.ts';
import { QUIET, run } from '../driver/programs.ts';
import { getScope } from '../driver/scope.ts';
import { setStateAndStrategy, writeEtcdManifests } from './etcd-manifests.ts';

interface ChartValues {
  readonly state: 'new' | 'existing';
  readonly strategy: 'RollingUpdate' | 'OnDelete';
}

const DEFAULTS: ChartValues = { state: 'new', strategy: 'RollingUpdate' };

/** Installs or upgrades etcd with this major version of Helm. The chart sets both fields that a replacement edits. */
export async function releaseEtcd({ namespace }: Etcd, major: 3 | 4, { state, strategy } = DEFAULTS): Promise<void> {
  const chart = join(getScope().directory, 'chart');
  const kustomization = writeEtcdManifests(namespace, { patch: setStateAndStrategy(state, strategy) });
  const manifests = (await run('kubectl', ['kustomize', kustomization], QUIET)).split(/^---\n/m);
  const templates = manifests.filter((manifest) => !/^kind: Namespace$/m.test(manifest));
  mkdirSync(join(chart, 'templates'), { recursive: true });
  writeFileSync(join(chart, 'Chart.yaml'), stringify({ apiVersion: 'v2', name: 'etcd', version: '1.0.0' }));
  writeFileSync(join(chart, 'templates/etcd.yaml'), templates.join('---\n'));
  const helm = await run('scripts/helm.sh', ['--major', String(major)]);
  await run(helm, ['upgrade', '--install', 'etcd', chart, '-n', namespace, '--create-namespace']);
}
