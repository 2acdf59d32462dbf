// Which `init` the advice for credentials prints. In etcd-guard's pod, `init` can't read Secrets.
import { expect, test } from 'vitest';
import type { Json } from '../../../src/text/json.ts';
import { FakeEtcd } from '../../fakes/etcd.ts';
import { claimingSpec } from '../../fakes/kubernetes-objects.ts';
import { SecuredEtcd } from './by-metrics/secured-etcd.ts';
import { DATA_DIR, LISTENS } from './locked-etcd.ts';

const IN_POD = 'kubectl exec -n etcd-guard deploy/etcd-guard -- etcd-guard init etcd -n default | kubectl apply -f -';
const LOCAL = 'kubectl etcd-guard init etcd -n default | kubectl apply -f -';
const WITH_TLS = [LISTENS.replace('http:', 'https:'), DATA_DIR];
const CERTIFICATES = [...WITH_TLS, '--cert-file=/pki/tls.crt', '--key-file=/pki/tls.key'];

const findInit = (text = '') => text.match(/kubectl [^`]*\binit [^`]*/g);
const findEvent = ({ events }: SecuredEtcd) => events.findLast(({ reason }) => reason === 'NeedsSecrets')?.message;

/** Starts a member whose container has these fields, and a Secret with certificates. Its metrics don't answer. */
async function start(container: Json): Promise<SecuredEtcd> {
  const { containers, volumes } = claimingSpec('etcd-0');
  const volumeMounts = [...containers.flatMap((one) => one.volumeMounts), { name: 'pki', mountPath: '/pki' }];
  const site = new SecuredEtcd('3.6', { replicas: 1, container: { volumeMounts, ...container } });
  site.api.merge('Pod', 'etcd-0', { spec: { volumes: [...volumes, { name: 'pki', secret: { secretName: 'pki' } }] } });
  site.metrics.reach = 'refuses';
  await site.settle();
  return site;
}

test.each<[string, Json, string]>([
  ['a password', {}, IN_POD],
  ['a password and auto-TLS', { args: [...WITH_TLS, '--auto-tls'] }, IN_POD],
  ['a password and a CA', { args: CERTIFICATES }, LOCAL],
  ['a password and TLS settings in a Secret', { args: WITH_TLS, envFrom: [{ secretRef: { name: 'tls' } }] }, LOCAL],
  ['client certificates', { args: [...CERTIFICATES, '--client-cert-auth'], env: [] }, LOCAL],
])('with %s, the Event and the status print the init that works', async (_, container, command) => {
  const site = await start(container);
  expect([findInit(findEvent(site)), findInit(site.findCondition('Accepted')?.message)]).toEqual([
    [command],
    [command],
  ]);
});

test('the status stops printing init in the pod once the pods ask for a client certificate', async () => {
  const site = await start({});
  const { spec } = JSON.parse(JSON.stringify(site.api.at('Pod', 'etcd-0')));
  const containers = [{ ...spec.containers[0], args: [...CERTIFICATES, '--client-cert-auth'] }];
  site.api.merge('Pod', 'etcd-0', { spec: { containers } });
  await site.settle(400_000);
  expect(findInit(site.findCondition('Accepted')?.message)).toEqual([LOCAL]);
});

test('a password that is turned on later gets init in the pod too', async () => {
  const site = new SecuredEtcd('3.6', { container: { env: [] } });
  await site.settle();
  site.install();
  site.etcdWithoutLogin = new FakeEtcd(site.etcd.members.map(({ pod }) => pod));
  for (const member of site.etcdWithoutLogin.members) member.reach = 'forbids';
  // The old connection leads to the old fake.
  site.restart();
  await site.settle(120_000);
  expect(findInit(findEvent(site))).toEqual([IN_POD]);
});
