// What the status page says about an EtcdGuard that keeps only the data.
import { expect, test } from 'vitest';
import { renderGuardCard } from '../../../src/addons/page/guard-card.ts';
import { withMode } from '../../../src/status/mode.ts';
import type { Observation } from '../../../src/status/observation.ts';
import { BOTH_HALVES, CLAIMS_KEPT_DATA, LABELLED, setUp } from '../../status/data-only-guard.ts';

function renderCard(observation: Observation): string {
  const guard = { namespace: 'default', name: 'etcd', overallHealth: 'unknown' } as const;
  return renderGuardCard(guard, { observation, failure: null, atMs: 0 }).toString();
}

test.each([{}, LABELLED])('its card says both halves, in a namespace with the labels %j', async (namespaceLabels) => {
  const card = renderCard(await setUp({ namespaceLabels }).readObservation());
  expect(card).toContain(BOTH_HALVES);
  expect(card).toContain('Deletion protection keeps data-etcd-0');
  expect(card).not.toMatch(/kubectl label|No EtcdGuard selects/);
});

test('without stored records, its card does not say that the data is kept', async () => {
  expect(renderCard(await setUp({ volumes: {} }).readObservation())).not.toMatch(CLAIMS_KEPT_DATA);
});

test('in audit mode, its card says so only of what enforcing would do', async () => {
  const observation = await setUp().readObservation();
  const card = renderCard({ ...observation, status: withMode(observation.status, 'audit') });
  expect(card).toContain('Not enforced in audit mode. When enforcing: etcd-guard has no credentials');
});
