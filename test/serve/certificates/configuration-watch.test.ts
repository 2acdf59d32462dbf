import { expect, test } from 'vitest';
import { watchWebhookConfigurations } from '../../../src/serve/certificates/configuration-watch.ts';
import type { KubernetesApi, WatchEvents } from '../../../src/kubernetes/api/api.ts';
import { OURS, SimulatedControlPlane } from './simulated-control-plane.ts';

const MINUTE_MS = 60_000;

/** Starts a watch. Returns the API server's side of it, and the number of changes reported. */
function startWatch() {
  const followed: { events?: WatchEvents; fieldSelector?: string | undefined } = {};
  const api: Pick<KubernetesApi, 'watch'> = {
    watch(_resource, { fieldSelector }, events) {
      Object.assign(followed, { events, fieldSelector });
      return { stop: () => undefined };
    },
  };
  const told = { times: 0, nowMs: 0 };
  const main = {
    kind: 'ValidatingWebhookConfiguration',
    name: 'etcd-guard',
    ifMissing: '',
  } as const;
  watchWebhookConfigurations(api, [main], {
    onChanged: () => (told.times += 1),
    monotonicMs: () => told.nowMs,
  });
  const configuration = new SimulatedControlPlane(OURS).api.at(main.kind, main.name);
  const change = (): void => followed.events?.onChanged(configuration);
  return { followed, told, change };
}

test('only the named configuration is watched, which is all that the permissions allow', () => {
  expect(startWatch().followed.fieldSelector).toBe('metadata.name=etcd-guard');
});

test('a continuous stream of changes is rate-limited, and the limit recovers after a pause', () => {
  const { told, change } = startWatch();
  for (let turn = 0; turn < 20; turn += 1) change();
  expect(told.times).toBe(20);
  for (; told.nowMs < 10 * MINUTE_MS; told.nowMs += 100) change();
  // One in two seconds.
  expect(told.times).toBeLessThan(50 + 10 * 30 + 1);
  told.nowMs += 2 * MINUTE_MS;
  const before = told.times;
  for (let turn = 0; turn < 20; turn += 1) change();
  expect(told.times).toBe(before + 20);
});
