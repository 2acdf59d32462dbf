// Helm removes a value that is null only if values.yaml has a default for it. Otherwise the templates get the null.
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { CHART } from '../../scripts/chart/files.ts';
import { toRecord } from '../../src/text/json.ts';
import { renderChart, type Release } from '../deploy/installations.ts';
import { findOnly, ROOT } from '../deploy/manifests.ts';
import { findHelmBinary, HELM_MAJORS } from '../harness/programs/helm.ts';

/** Returns the dotted names of all values, and of the maps that contain them. */
function listValues(values: unknown): readonly string[] {
  if (Array.isArray(values)) return [];
  return Object.entries(toRecord(values)).flatMap(([key, value]) => [
    key,
    ...listValues(value).map((name) => `${key}.${name}`),
  ]);
}

describe.each(HELM_MAJORS)('with Helm %d, null', (major) => {
  const render = async (release: Release) => renderChart(await findHelmBinary(major), release);

  test.each<Release>([
    { set: ['resources.limits.cpu=null', 'resources.requests.ephemeral-storage=null'] },
    { values: { resources: { limits: { cpu: null }, claims: null } } },
    { values: { affinity: { nodeAffinity: null } } },
  ])('is the same as no value in %j', async ({ values = {}, set = [] }) => {
    const common = ['controlPlane.enabled=true'];
    expect(await render({ values, set: [...common, ...set] })).toEqual(await render({ set: common }));
  });

  test('removes a default limit, and keeps the other resources', async () => {
    const objects = await render({ set: ['resources.limits.memory=null', 'resources.limits.cpu=1'] });
    expect(findOnly(Object.values(objects), 'Deployment')).toHaveProperty('spec.template.spec.containers.0.resources', {
      limits: { cpu: 1 },
      requests: { cpu: '250m', memory: '192Mi' },
    });
  });

  test('is rejected by name or changes nothing, unless the value is optional', { timeout: 300_000 }, async () => {
    const defaults = await render({});
    const changing: string[] = [];
    for (const value of listValues(parse(await readFile(join(ROOT, CHART, 'values.yaml'), 'utf8')))) {
      const result = await render({ set: [`${value}=null`] }).catch(String);
      const isRejected = typeof result === 'string' && result.includes(`property '${value.split('.').at(-1)}'`);
      if (!isRejected && !isDeepStrictEqual(result, defaults)) changing.push(value);
    }
    // Kubernetes' default for timeoutSeconds is the same as the chart's.
    const optional = ['priorityClassName', 'webhook.timeoutSeconds'];
    expect(changing.filter((value) => !value.startsWith('resources'))).toEqual(optional);
  });
});
