// What denials say while the API server or etcd-guard is overloaded.
import { expect, test } from 'vitest';
import { ApiError } from '../../../src/kubernetes/api/api.ts';
import { start } from './by-metrics/secured-etcd.ts';

const TIMEOUT = new ApiError('timeout', 'it did not answer');

test("a scale-down whose PVCs can't be read is told to retry, unless it would be denied anyway", async () => {
  const site = await start('3.6', {}, { readsAllSecrets: true });
  site.fault = ({ plural }) => (plural === 'persistentvolumeclaims' ? TIMEOUT : null);
  expect((await site.scale(3, 2)).message).toContain('Next: retry once etcd-guard can read the PVCs');
  expect((await site.scale(3, 1)).message).toContain('Next: for fewer members');
});
