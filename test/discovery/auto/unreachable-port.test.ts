// What etcd-guard says when a NetworkPolicy blocks it. test/e2e/manual/network-policy.test.ts evaluates the rule.
import { describe, expect, test } from 'vitest';
import type { FakeMember } from '../../fakes/etcd.ts';
import { PODS } from '../../faults/guarded-stateful-set.ts';
import { start, type SecuredEtcd } from './by-metrics/secured-etcd.ts';

const MINUTE_MS = 60_000;
const ADMIT = /add a rule to it that admits etcd-guard to port 2379: .*Don't put the rule into a new policy/;

const startWithLogin = () => start('3.6', {}, { readsAllSecrets: true });
const listEvents = ({ events }: SecuredEtcd) => events.filter(({ reason }) => reason === 'PortUnreachable');

function setReach({ etcd }: SecuredEtcd, reach: FakeMember['reach']): void {
  for (const member of etcd.members) member.reach = reach;
}

describe('Ready pods that stop answering get an Event, and then a denial, with the rule to add', () => {
  test.each<[string, () => Promise<SecuredEtcd>, (site: SecuredEtcd) => void]>([
    ['if packets are dropped', startWithLogin, (site) => setReach(site, 'hangs')],
    ['if connections are rejected', startWithLogin, ({ etcd }) => PODS.forEach((pod) => etcd.stop(pod))],
    ['by metrics', () => start('3.6'), ({ metrics }) => (metrics.reach = 'hangs')],
  ])('%s', async (_, startSite, block) => {
    const site = await startSite();
    block(site);
    await site.settle(MINUTE_MS);
    expect(listEvents(site)[0]).toMatchObject({ type: 'Warning', message: expect.stringMatching(ADMIT) });
    const { outcome, message } = await site.evict('etcd-1');
    expect(outcome).toBe('Unverifiable');
    expect(message).toMatch(ADMIT);
    expect(message).not.toMatch(/restore|replace|kubectl apply/);
  });
});

test.each<[string, (site: SecuredEtcd) => void | Promise<void>]>([
  ['one member hangs', ({ etcd }) => void (etcd.member('etcd-2').reach = 'hangs')],
  ['all members have crashed', (site) => site.crash(...PODS)],
  [
    'etcd-guard is overloaded',
    (site) => {
      site.isBusy = true;
      setReach(site, 'hangs');
    },
  ],
  [
    'the EtcdGuard is suspended',
    (site) => {
      site.api.merge('EtcdGuard', 'etcd', { spec: { suspend: true } });
      setReach(site, 'hangs');
    },
  ],
  [
    'the members answer again after one round',
    async (site) => {
      setReach(site, 'hangs');
      while (site.findCondition('Reachable')?.status !== 'False') await site.settle(1_000);
      setReach(site, 'answers');
    },
  ],
])('there is no Event if %s', async (_, disturb) => {
  const site = await startWithLogin();
  await disturb(site);
  await site.settle(2 * MINUTE_MS);
  expect(listEvents(site)).toEqual([]);
});

test('an EtcdGuard that has never reached its Ready pods points to the manual in its status', async () => {
  const site = await start('3.6', { container: { env: [] } });
  site.api.remove('EtcdGuard', 'etcd');
  setReach(site, 'hangs');
  site.metrics.reach = 'hangs';
  await site.settle(2 * MINUTE_MS);
  expect(site.findCondition('InForce')?.message).toContain('#a-networkpolicy-blocks-etcd-guard');
});

test('if each container has exited, the denial blames no NetworkPolicy', async () => {
  const site = await startWithLogin();
  site.crash(...PODS);
  const containerStatuses = [{ name: 'etcd', state: { terminated: { exitCode: 1 } } }];
  for (const pod of PODS) site.api.merge('Pod', pod, { status: { containerStatuses } });
  const { message } = await site.delete('etcd-1');
  expect(message).toContain('no member runs, so the fault is in etcd');
  expect(message).not.toContain('NetworkPolicy');
});

test('if no pod is Ready, the denial names etcd and a NetworkPolicy, and offers the override', async () => {
  const site = await startWithLogin();
  setReach(site, 'hangs');
  for (const pod of PODS) site.setReady(pod, false);
  const { message } = await site.delete('etcd-1');
  expect(message).toMatch(/either the fault is in etcd, or a NetworkPolicy/);
  expect(message).toContain('Override (its data stays)');
  expect(message).not.toMatch(ADMIT);
});
