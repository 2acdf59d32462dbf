// Setups in which the pod template alone does not show whether, or how, the new member joins.
import type { V1Container, V1EnvFromSource, V1StatefulSetSpec } from '@kubernetes/client-node';
import { describe, expect, test } from 'vitest';
import { toClaim } from './api-objects.ts';
import { DenialError, runCommand, type RunOptions } from './fake-ports.ts';
import { getPeerUrl, setVariable, usePeerTls, type Shape } from './objects.ts';
import { findFaults, findHarm, snapshot } from './outcome.ts';
import { POD, SimulatedCluster } from './simulated-cluster.ts';

type Change = NonNullable<Shape['change']>;

const deny = () => Promise.reject(new DenialError('forbidden'));
const READY_PODS_ONLY = { readService: async () => ({ spec: {} }) };
const PEERS = ['kv-0', 'kv-1', 'kv-2'].map((pod) => `${pod}=${getPeerUrl(pod)}`).join();

/** Expects that the member is replaced, and returns the output. */
async function replace(cluster: SimulatedCluster, options: RunOptions = {}): Promise<string> {
  const before = snapshot(cluster);
  const { exitCode, output } = await runCommand(cluster, options);
  expect({ exitCode, faults: findFaults(cluster, before), output }).toMatchObject({ exitCode: 0, faults: [] });
  return output;
}

function interruptAfter(cluster: SimulatedCluster, name: string) {
  return runCommand(cluster, { after: (call) => call.name === name && call.interrupt() });
}

function useSecret(container: V1Container, name: string): void {
  setVariable(container, name, null);
  container.env?.push({ name, valueFrom: { secretKeyRef: { name: 'settings', key: name } } });
}

function useFieldRef(fieldPath: string): Change {
  return ({ template }, container) => {
    template.metadata = { labels: { ...template.metadata?.labels, peers: 'kv' }, annotations: { serviceName: 'kv' } };
    setVariable(container, 'ETCD_INITIAL_CLUSTER', null);
    container.env?.push({ name: 'SERVICE', valueFrom: { fieldRef: { fieldPath } } });
    container.args = [...(container.args ?? []), `--initial-cluster=${PEERS.replaceAll('.kv:', '.$(SERVICE):')}`];
  };
}

describe('the peers are read', () => {
  test.each<readonly [string, Shape]>([
    ['from an annotation', { start: 'flag', change: useFieldRef("metadata.annotations['serviceName']") }],
    ['from a label', { start: 'flag', change: useFieldRef("metadata.labels['peers']") }],
    [
      "from a script's own variable",
      {
        change(_spec, container) {
          setVariable(container, 'ETCD_INITIAL_CLUSTER', null);
          container.command = ['sh', '-c', `PEERS="${PEERS}"\nexec etcd --initial-cluster \${PEERS}`];
        },
      },
    ],
    [
      'from an initial-cluster that ends with a comma',
      { change: (_spec, one) => setVariable(one, 'ETCD_INITIAL_CLUSTER', `${PEERS},`) },
    ],
    [
      'from an initial-cluster with other empty entries',
      { change: (_spec, one) => setVariable(one, 'ETCD_INITIAL_CLUSTER', `,${PEERS.replace(',', ',,')}`) },
    ],
    [
      'from initial-cluster if the pod advertises another name',
      { change: (_spec, one) => setVariable(one, 'ETCD_INITIAL_ADVERTISE_PEER_URLS', 'http://$(ETCD_NAME):2380') },
    ],
  ])('%s', async (_name, shape) => {
    expect(await replace(new SimulatedCluster(shape))).toContain(`with the peer URL ${getPeerUrl(POD)}\n`);
  });

  test('without writing their values into the template', async () => {
    const cluster = new SimulatedCluster({ change: useFieldRef("metadata.annotations['serviceName']") });
    await interruptAfter(cluster, 'removeMember');
    expect(JSON.stringify(cluster.spec)).toMatch(/"existing".*"name":"SERVICE","valueFrom"/);
  });
});

describe('if a member rejects changes of the member list', () => {
  test('they go through another voter', async () => {
    const cluster = new SimulatedCluster();
    cluster.misjudging.add('kv-0');
    expect(await replace(cluster)).toContain('Replaced kv-1');
  });

  test('no member is added while another is down, although etcd would allow that', async () => {
    const cluster = new SimulatedCluster({ replicas: 5 });
    cluster.addsWhileMemberIsDown = true;
    const before = snapshot(cluster);
    const { exitCode, changes } = await runCommand(cluster, {
      before({ name }) {
        if (name !== 'addMember') return;
        cluster.misjudging.add('kv-0');
        cluster.fail('kv-4');
      },
    });
    expect(changes.filter((name) => name === 'addMember')).toHaveLength(1);
    expect([exitCode, cluster.findMember(), findHarm(cluster, before)]).toEqual([3, undefined, []]);
  });
});

const withPeerTls = (edit: (container: V1Container, spec: V1StatefulSetSpec) => unknown): Shape => ({
  change(spec, container) {
    usePeerTls(spec, container);
    edit(container, spec);
  },
});

describe('behind a Service that publishes only Ready pods', () => {
  test.each<readonly [string, Shape]>([
    ['plain peers', { change: (_spec, container) => void (container.readinessProbe = { httpGet: { port: 2381 } }) }],
    ['peers without client certificates', withPeerTls((one) => setVariable(one, 'ETCD_PEER_CLIENT_CERT_AUTH', null))],
    ['peers that skip names', withPeerTls((one) => (one.args = ['--experimental-peer-skip-client-san-verification']))],
    ['peer URLs under another Service', withPeerTls((_container, spec) => (spec.serviceName = 'clients'))],
  ])('%s need no warning', async (_name, shape) => {
    expect(await replace(new SimulatedCluster(shape), { kubernetes: READY_PODS_ONLY })).not.toContain('Warning');
  });

  test.each<readonly [string, Partial<V1Container>]>([
    ['no probe', {}],
    ['only a liveness probe', { livenessProbe: { httpGet: { port: 2381 } } }],
    ['only a startup probe', { startupProbe: { httpGet: { port: 2381 } } }],
  ])('peers with client certificates and %s get the refusal with the patch', async (_name, probes) => {
    const shape = withPeerTls((container) => {
      delete container.readinessProbe;
      Object.assign(container, probes);
    });
    const { exitCode, changes, output } = await runCommand(new SimulatedCluster(shape), {
      kubernetes: READY_PODS_ONLY,
    });
    expect([exitCode, changes]).toEqual([1, []]);
    expect(output).toMatch(/the peers would reject the new kv-1[^]*\n {2}kubectl -n shop patch service kv /);
    expect(await replace(new SimulatedCluster(shape))).not.toContain('Warning');
  });

  test('the plan warns if a Secret may turn client certificates on', async () => {
    const shape = withPeerTls((container) => {
      setVariable(container, 'ETCD_PEER_CLIENT_CERT_AUTH', null);
      container.envFrom = [{ secretRef: { name: 'settings' } }];
    });
    const output = await replace(new SimulatedCluster(shape), { kubernetes: READY_PODS_ONLY });
    expect(output).toMatch(/Warning: the Service kv publishes only Ready pods.*\n {2}kubectl -n shop patch service kv/);
  });

  test('the plan warns if that setting is a key of a Secret', async () => {
    const shape = withPeerTls((container) => useSecret(container, 'ETCD_PEER_CLIENT_CERT_AUTH'));
    const output = await replace(new SimulatedCluster(shape), { kubernetes: READY_PODS_ONLY });
    expect(output).toContain('Warning: the Service kv publishes only Ready pods');
  });

  test("a user who can't read Services or StorageClasses gets a note", async () => {
    const kubernetes = { readService: deny, listStorageClasses: deny };
    const output = await replace(new SimulatedCluster({ change: usePeerTls }), { kubernetes });
    expect(output).toContain('the Service kv is missing, or you may not read it');
  });

  test.each(['removeMember', 'addMember'])(
    'a run that is resumed after %s prints the patch, and goes on',
    async (call) => {
      const cluster = new SimulatedCluster({ change: usePeerTls });
      await interruptAfter(cluster, call);
      const { exitCode, output } = await runCommand(cluster, { kubernetes: READY_PODS_ONLY });
      expect([exitCode, output]).toEqual([
        0,
        expect.stringMatching(/Warning: the peers would reject[^]*patch service/),
      ]);
    },
  );

  test('a run that is resumed before the removal refuses, and reverts its edits', async () => {
    const cluster = new SimulatedCluster({ change: usePeerTls });
    const before = snapshot(cluster);
    await interruptAfter(cluster, 'retainVolume');
    const { exitCode } = await runCommand(cluster, { kubernetes: READY_PODS_ONLY });
    expect([exitCode, cluster.spec, cluster.members]).toEqual([1, before.spec, before.members]);
  });
});

function useBitnamiWith(source: V1EnvFromSource): Shape {
  const change: Change = (_spec, container) => {
    container.image = 'bitnami/etcd:3.5';
    container.envFrom = [source];
    setVariable(container, 'ETCD_ON_K8S', null);
  };
  return { start: 'Bitnami', change };
}

describe("Bitnami's script", () => {
  test('is trusted if a ConfigMap sets ETCD_ON_K8S', async () => {
    const kubernetes = { readConfigMap: async () => ({ ETCD_ON_K8S: 'True', ETCD_AUTO_TLS: 'false' }) };
    const cluster = new SimulatedCluster(useBitnamiWith({ configMapRef: { name: 'settings' } }));
    expect(await replace(cluster, { kubernetes })).not.toContain('Warning');
  });

  test('gets a warning if clients use TLS, and a Secret sets ETCD_AUTO_TLS', async () => {
    const cluster = new SimulatedCluster({
      start: 'Bitnami',
      change(_spec, container) {
        setVariable(container, 'ETCD_LISTEN_CLIENT_URLS', 'https://0.0.0.0:2379');
        useSecret(container, 'ETCD_AUTO_TLS');
      },
    });
    expect(await replace(cluster)).toMatch(/Warning: .* ETCD_AUTO_TLS is off/);
  });

  test('gets a warning if a Secret may set ETCD_ON_K8S', async () => {
    const output = await replace(new SimulatedCluster(useBitnamiWith({ secretRef: { name: 'settings' } })));
    expect(output).toContain('Warning: the template does not show whether ETCD_ON_K8S');
  });
});

const request = (storage: string) => ({ resources: { requests: { storage } } });

describe('the plan compares the old PVC with its template', () => {
  test.each<readonly [object, object, RegExp]>([
    [request('50Gi'), request('4Gi'), /data-kv-1 will request 4Gi, .* the old one requests 50Gi/],
    [request('1Gi'), request('1G'), /will request 1G,/],
    [request('1Gi'), request('1024Mi'), /^$/],
    [request('900Mi'), request('1Gi'), /^$/],
    [{ storageClassName: 'ssd' }, { storageClassName: 'hdd' }, /storage class hdd, but the old one has ssd/],
    [{ storageClassName: 'ssd' }, {}, /storage class standard, but the old one has ssd/],
    [{ storageClassName: 'standard' }, {}, /^$/],
  ])('%j and %j', async (old, next, warning) => {
    const cluster = new SimulatedCluster({
      change: (spec) => spec.volumeClaimTemplates?.forEach((template) => (template.spec = next)),
    });
    const listClaims = async () =>
      cluster.claims
        .map(toClaim)
        .map((claim) => Object.assign(claim, { spec: { storageClassName: 'standard', ...claim.spec, ...old } }));
    const output = await replace(cluster, {
      kubernetes: {
        listClaims,
        listStorageClasses: async () => ({ names: ['standard', 'hdd'], defaultName: 'standard' }),
      },
    });
    expect(
      output
        .split('\n')
        .filter((line) => line.startsWith('Warning'))
        .join('\n'),
    ).toMatch(warning);
  });
});

test('if a second member of five fails during a replacement, both refusals lead to the steps for two', async () => {
  const cluster = new SimulatedCluster({ replicas: 5 });
  await interruptAfter(cluster, 'removeMember');
  cluster.fail('kv-4');
  const [first, second] = [await runCommand(cluster), await runCommand(cluster, { request: { pod: 'kv-4' } })];
  expect(first.output).toMatch(/\nNext: wait until they are\. If .*members\.md#two-of-five-members-are-lost/);
  expect(second.output).toMatch(/kv-4 is lost too, see .*members\.md#two-of-five-members-are-lost/);
});

test('an unfinished run says not to deploy, and links to the steps that finish it', async () => {
  const { output } = await interruptAfter(new SimulatedCluster(), 'removeMember');
  expect(output).toMatch(/don't deploy etcd's chart or manifests[^]*#finish-an-interrupted-replacement$/);
});
