import { describe, expect, test } from 'vitest';
import type { PodFacts } from '../../../src/decision/situation.ts';
import { parseGuard, type GuardSpec } from '../../../src/kubernetes/guards/guard-resource.ts';
import {
  areContainersDown,
  isNodeReady,
  toLivePod,
  getMemberPort,
  getPodFacts,
  withoutReusedIps,
  type LivePod,
} from '../../../src/kubernetes/members/live-pod.ts';
import { FakeKubernetes } from '../../fakes/fake-kubernetes.ts';
import { guardObject, nodeObject, podObject, type PodOptions } from '../../fakes/kubernetes-objects.ts';
import { parsePod } from '../../../src/objects/pod.ts';
import { parseNode } from '../../../src/objects/kinds.ts';

function pod(options: PodOptions = {}, name = 'etcd-1'): LivePod {
  const found = toLivePod(parsePod(new FakeKubernetes(podObject(name, options)).at('Pod', name)));
  if (found === null) throw new Error('a pod has a name');
  return found;
}

function specWith(members: Readonly<Record<string, unknown>> = {}): GuardSpec {
  const { guard } = parseGuard(new FakeKubernetes(guardObject({ spec: { members } })).at('EtcdGuard', 'etcd'));
  if (guard === undefined) throw new Error('the guard is not valid');
  return guard.spec;
}

function facts(options: PodOptions, members: Readonly<Record<string, unknown>> = {}): PodFacts {
  return getPodFacts(pod(options), specWith(members));
}

describe('the address of a member', () => {
  test('is its pod’s IP', () => {
    expect(facts({})).toMatchObject({
      name: 'etcd-1',
      address: '10.0.0.1:2379',
      hosts: ['10.0.0.1', 'etcd-1'],
      terminating: false,
      cordoned: false,
    });
  });

  test('has IPv6 in brackets, and the other IP family counts as a host too', () => {
    const status = { podIP: 'fd00::1', podIPs: [{ ip: 'fd00::1' }, { ip: '10.0.0.1' }] };
    const { address, hosts } = facts({ status });
    expect([address, hosts]).toEqual(['[fd00::1]:2379', ['fd00::1', '10.0.0.1', 'etcd-1']]);
  });

  test('is null while its pod has no IP', () => {
    expect(facts({ ip: null })).toMatchObject({ address: null, hosts: ['etcd-1'] });
    expect(facts({ ip: null, status: { podIP: '' } }).address).toBeNull();
  });

  test.each([
    ['Etcd-1.Example.org', 'etcd-1.example.org:2379', 'etcd-1.example.org'],
    ['127.0.0.1:12379', '127.0.0.1:12379', '127.0.0.1'],
    ['[FD00::2]:1', '[fd00::2]:1', 'fd00::2'],
  ])('is %s when the EtcdGuard says so', (given, address, host) => {
    const found = facts({}, { addresses: { 'etcd-1': given } });
    expect([found.address, found.hosts]).toEqual([address, ['10.0.0.1', host, 'etcd-1']]);
  });

  test('is that of its node when its pod is a stand-in', () => {
    const members = { runOn: 'Nodes', addresses: { 'node-1': '192.0.2.1' } };
    const spec = { nodeName: 'node-1' };
    expect(facts({ spec }, members)).toMatchObject({
      address: '192.0.2.1:2379',
      hosts: ['10.0.0.1', '192.0.2.1', 'etcd-1'],
    });
    expect(facts({ spec }, { ...members, runOn: 'Pods' }).address).toBe('10.0.0.1:2379');
    expect(facts({ spec: { nodeName: 'node-2' } }, members).address).toBe('10.0.0.1:2379');
    // An ended one has no address beside the one that took its place.
    const ended = pod({ spec, ip: '10.0.0.1', status: { phase: 'Failed' } }, 'etcd-0');
    const [former = ended] = withoutReusedIps([ended, pod({ spec })], true);
    expect(getPodFacts(former, specWith(members)).address).toBeNull();
  });

  test('is null before its pod runs, even if configured, since its predecessor may still answer', () => {
    const members = { addresses: { 'etcd-1': 'etcd-1.example.org' } };
    expect(facts({ ip: null }, members)).toMatchObject({ address: null, hosts: ['etcd-1'] });
    const running = { ip: null, status: { phase: 'Running' } };
    expect(facts(running, members).address).toBe('etcd-1.example.org:2379');
  });

  test('is the pod’s IP for a pod called constructor when addresses is empty', () => {
    const { address } = getPodFacts(pod({}, 'constructor'), specWith({ addresses: {} }));
    expect(address).toBe('10.0.0.99:2379');
  });

  test('is not an IP that another pod has taken since its pod ended', () => {
    const ended = pod({ ip: '10.0.0.1', status: { phase: 'Failed' } }, 'etcd-0');
    const pods = withoutReusedIps([ended, pod()]);
    expect(pods.map(({ podIps }) => podIps)).toEqual([[], ['10.0.0.1']]);
    expect(withoutReusedIps([ended])).toEqual([ended]);
  });

  test('is null once its containers have ended', () => {
    const containerStatuses = [{ name: 'etcd', state: { terminated: { exitCode: 0 } } }];
    const status = { phase: 'Succeeded', containerStatuses };
    const members = specWith({ addresses: { 'etcd-1': 'etcd-1.example.org' } });
    const [ended = pod()] = withoutReusedIps([pod({ status })]);
    expect(getPodFacts(ended, specWith())).toMatchObject({ address: null, hosts: ['etcd-1'] });
    expect(getPodFacts(ended, members).address).toBeNull();
  });

  test('comes with the fact that its pod is terminating', () => {
    expect(facts({ terminating: true })).toMatchObject({ terminating: true });
  });
});

function getPort(container: Readonly<Record<string, unknown>>): number {
  return getMemberPort(specWith(), pod({ spec: { containers: [{ name: 'etcd', ...container }] } }));
}

describe('the port of a member', () => {
  test('is the EtcdGuard’s when that sets one', () => {
    const args = ['--listen-client-urls=http://0.0.0.0:1111'];
    const found = pod({ spec: { containers: [{ name: 'etcd', args }] } });
    expect(getMemberPort(specWith({ port: 4444 }), found)).toBe(4444);
  });

  test.each([
    [['--listen-client-urls=http://0.0.0.0:1111'], 1111],
    [['-listen-client-urls', 'https://[::]:1111/'], 1111],
    [['--listen-client-urls=https://127.0.0.1:1,https://10.0.0.1:1111'], 1111],
    [['--listen-client-urls=http://localhost:1,http://[::1]:2,http://$(POD_IP):1111'], 1111],
    [['--listen-client-urls=http://127.0.0.1:1111'], 1111],
    [['exec etcd --name x \\\n  --listen-client-urls "http://${IP}:1111" --foo http://a:2'], 1111],
    [['--listen-client-http-urls=http://0.0.0.0:1111'], 2379],
    [['--listen-client-urls=unix://socket'], 2379],
    [['--listen-client-urls=http://0.0.0.0:99999'], 2379],
    [['--listen-client-urls'], 2379],
    [[1111], 2379],
  ])('with the arguments %j is %i', (args, port) => {
    expect(getPort({ args })).toBe(port);
    expect(getPort({ command: ['etcd', ...args] })).toBe(port);
  });

  test('comes from the environment, unless a flag overrides it', () => {
    const env = [{ name: 'ETCD_LISTEN_CLIENT_URLS', value: 'http://0.0.0.0:2222' }];
    expect(getPort({ env })).toBe(2222);
    expect(getPort({ env, args: ['--listen-client-urls=http://0.0.0.0:1111'] })).toBe(1111);
    const from = [{ name: 'ETCD_LISTEN_CLIENT_URLS', valueFrom: { configMapKeyRef: {} } }];
    expect(getPort({ env: from })).toBe(2379);
  });

  test('comes from a container port named client, in any container', () => {
    expect(getPort({ ports: [{ name: 'peer', containerPort: 1 }] })).toBe(2379);
    const ports = [{ name: 'client', containerPort: 3333 }];
    const containers = [{ name: 'proxy' }, { name: 'etcd', ports }];
    expect(getMemberPort(specWith(), pod({ spec: { containers } }))).toBe(3333);
  });
});

describe('the containers of a pod', () => {
  const waiting = { waiting: { reason: 'CrashLoopBackOff' } };
  const terminated = { terminated: { exitCode: 1 } };
  const running = { running: {} };
  const two = [{ name: 'etcd', ports: [{ containerPort: 2379 }] }, { name: 'backup' }];
  const down = (states: Readonly<Record<string, unknown>>, containers: readonly unknown[] = two) => {
    const containerStatuses = Object.entries(states).map(([name, state]) => ({ name, state }));
    return areContainersDown(pod({ spec: { containers }, status: { containerStatuses } }), 2379);
  };

  test('count as down when the one that declares the port is down', () => {
    expect(down({ etcd: waiting, backup: running })).toBe(true);
    expect(down({ etcd: terminated, backup: running })).toBe(true);
    expect(down({ etcd: running, backup: waiting })).toBe(false);
  });

  test('count as down when that one is a native sidecar that is down', () => {
    const args = ['--listen-client-urls=http://0.0.0.0:1111'];
    const ports = [{ containerPort: 1111 }];
    const initContainers = [{ name: 'etcd', restartPolicy: 'Always', args, ports }];
    const spec = { containers: [{ name: 'app' }], initContainers };
    const containerStatuses = [{ name: 'app', state: waiting }];
    const sidecar = (state: unknown): LivePod =>
      pod({
        spec,
        status: { containerStatuses, initContainerStatuses: [{ name: 'etcd', state }] },
      });
    expect(getMemberPort(specWith(), sidecar(running))).toBe(1111);
    expect(areContainersDown(sidecar(running), 1111)).toBe(false);
    expect(areContainersDown(sidecar(waiting), 1111)).toBe(true);
  });

  test('count as down only when all are down, if none declares the port', () => {
    const plain = [{ name: 'etcd' }, { name: 'backup' }];
    expect(down({ etcd: waiting, backup: running }, plain)).toBe(false);
    expect(down({ etcd: waiting, backup: terminated }, plain)).toBe(true);
  });

  test('do not count as down until the kubelet says so', () => {
    expect(down({ backup: waiting })).toBe(false);
    expect(down({ etcd: {} })).toBe(false);
    expect(down({}, [])).toBe(false);
  });
});

function node(options: Parameters<typeof nodeObject>[1]) {
  return parseNode(nodeObject('n', options));
}

test('reads whether a node is Ready', () => {
  expect([isNodeReady(node({})), isNodeReady(node({ ready: false }))]).toEqual([true, false]);
});

describe('a stand-in pod', () => {
  const ended = { phase: 'Failed', podIP: '10.0.0.1', containerStatuses: [] };

  test('keeps the address of its node after it has ended, unless another has replaced it', () => {
    const [alone] = withoutReusedIps([pod({ status: ended })], true);
    expect(alone?.podIps).toEqual(['10.0.0.1']);
    const [old] = withoutReusedIps([pod({ status: ended }), pod()], true);
    expect(old?.podIps).toEqual([]);
  });

  test.each(['Pending', 'Failed', 'Succeeded'])('is marked as pending while it is %s', (phase) => {
    const idle = pod({ status: { phase } });
    expect(getPodFacts(idle, specWith({ runOn: 'Nodes' }))).toMatchObject({ pending: true });
    expect(getPodFacts(idle, specWith())).not.toHaveProperty('pending');
    expect(getPodFacts(pod(), specWith({ runOn: 'Nodes' }))).not.toHaveProperty('pending');
  });
});
