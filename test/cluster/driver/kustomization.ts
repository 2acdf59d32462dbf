import { mkdtempSync, realpathSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { stringify } from 'yaml';
import { ROOT } from './programs.ts';
import { getScope } from './scope.ts';

/** The paths are relative to the root of the checkout. */
export interface Kustomization {
  readonly resources: readonly string[];
  readonly components?: readonly string[];
  readonly namespace?: string;
  readonly patches?: readonly object[];
  readonly images?: readonly object[];
}

/** Writes it into a new directory of the scenario, and returns that directory. */
export function writeKustomization({ resources, components = [], ...rest }: Kustomization): string {
  const directory = mkdtempSync(join(realpathSync(getScope().directory), 'kustomization-'));
  // kustomize takes no absolute paths.
  const locate = (path: string): string => relative(directory, join(ROOT, path));
  const kustomization = { resources: resources.map(locate), components: components.map(locate), ...rest };
  writeFileSync(join(directory, 'kustomization.yaml'), stringify(kustomization));
  return directory;
}
