import { describe, expect, test } from 'vitest';
import { parseConfig } from '../../src/cli/options.ts';
import { findOnly, renderTogether, type Manifest } from '../deploy/manifests.ts';
import { workload } from '../deploy/pods.ts';
import { findCurrentKubectl } from '../harness/programs/current-kubectl.ts';

const kubectl = await findCurrentKubectl();
const COMPONENTS = ['monitoring', 'client-certificate', 'metrics-auth'];

function renderComponents(base: string, components: readonly string[]): Promise<readonly Manifest[]> {
  const paths = components.map((name) => `webhook/components/${name}`);
  return renderTogether(kubectl, [base], paths);
}

/** Returns the Deployment's volume names, and checks that they match its mounts. */
function listVolumes(objects: readonly Manifest[]): readonly string[] {
  const { pod, container } = workload(findOnly(objects, 'Deployment'));
  const volumes = pod.volumes.map(({ name }) => name).toSorted();
  expect(container.volumeMounts.map(({ name }) => name).toSorted()).toEqual(volumes);
  return volumes;
}

describe('the components client-certificate and metrics-auth, rendered', () => {
  test.each([
    ['webhook', COMPONENTS],
    ['webhook', [...COMPONENTS].toReversed()],
    ['webhook', [...COMPONENTS, 'host-network', 'role-floor', 'injection', 'exclusive-locks']],
  ])('can be combined on %s with %j', async (base, components) => {
    const objects = await renderComponents(base, components);
    expect(listVolumes(objects)).toEqual(['client-ca', 'metrics-tls', 'metrics-token']);
    const { container } = workload(findOnly(objects, 'Deployment'));
    expect(parseConfig(container.args)).toMatchObject({
      command: 'serve',
      clients: { caFile: '/etc/etcd-guard/client-ca/ca.crt' },
      metricsTls: { certFile: '/etc/etcd-guard/metrics-tls/tls.crt' },
      metricsTokenFile: '/etc/etcd-guard/metrics-token/token',
    });
  });

  test('keep the cert-manager certificate mounted', async () => {
    const objects = await renderComponents('overlays/webhook/cert-manager', COMPONENTS);
    expect(listVolumes(objects)).toEqual(['client-ca', 'metrics-tls', 'metrics-token', 'tls']);
    const { container } = workload(findOnly(objects, 'Deployment'));
    expect(parseConfig(container.args)).toMatchObject({
      tls: { certFile: '/etc/etcd-guard/tls/tls.crt' },
      metricsTls: { certFile: '/etc/etcd-guard/metrics-tls/tls.crt' },
    });
  });

  test('add TLS and the token to a PodMonitor that is listed before metrics-auth', async () => {
    const plain = findOnly(await renderComponents('webhook', ['monitoring']), 'PodMonitor');
    const secured = findOnly(await renderComponents('webhook', COMPONENTS), 'PodMonitor');
    const endpoints = plain.spec?.['podMetricsEndpoints'];
    expect(secured).toEqual({
      ...plain,
      spec: {
        ...plain.spec,
        podMetricsEndpoints: [
          {
            ...(Array.isArray(endpoints) ? endpoints[0] : {}),
            scheme: 'https',
            tlsConfig: {
              serverName: 'etcd-guard.etcd-guard.svc',
              ca: { secret: { name: 'etcd-guard-metrics-tls', key: 'ca.crt' } },
            },
            authorization: { credentials: { name: 'etcd-guard-metrics-token', key: 'token' } },
          },
        ],
      },
    });
  });
});
