import { dirname } from 'node:path';
import { describe, expect, test } from 'vitest';
import { parseConfig } from '../../src/cli/options.ts';
import { readComponentAccess } from './component.ts';

describe('the component client-certificate', () => {
  const { args, mounts } = readComponentAccess('client-certificate');

  test('uses valid arguments to require a named client certificate from the mounted CA', () => {
    expect(parseConfig(args)).toMatchObject({
      command: 'serve',
      guards: { kind: 'cluster' },
      clients: {
        caFile: '/etc/etcd-guard/client-ca/ca.crt',
        names: ['kube-apiserver-webhooks'],
      },
    });
    expect(mounts).toEqual(new Map([['/etc/etcd-guard/client-ca', 'configmap etcd-guard-client-ca']]));
  });
});

describe('the component metrics-auth', () => {
  const { args, mounts, container } = readComponentAccess('metrics-auth');

  test('uses valid arguments to serve the metrics port with TLS and a token', () => {
    const config = parseConfig(args);
    expect(config).toMatchObject({
      command: 'serve',
      guards: { kind: 'cluster' },
      // Reviews have the guard's own certificate, as before.
      tls: null,
      metricsTls: {
        certFile: '/etc/etcd-guard/metrics-tls/tls.crt',
        keyFile: '/etc/etcd-guard/metrics-tls/tls.key',
      },
      metricsTokenFile: '/etc/etcd-guard/metrics-token/token',
    });
    expect(mounts).toEqual(
      new Map([
        ['/etc/etcd-guard/metrics-tls', 'secret etcd-guard-metrics-tls'],
        ['/etc/etcd-guard/metrics-token', 'secret etcd-guard-metrics-token'],
      ]),
    );
  });

  test('switches both probes to HTTPS', () => {
    const probe = { httpGet: { scheme: 'HTTPS' } };
    expect(container).toMatchObject({ readinessProbe: probe, livenessProbe: probe });
  });
});

test.each(['client-certificate', 'metrics-auth'])('%s mounts every file that its arguments name', (name) => {
  const { args, mounts } = readComponentAccess(name);
  const files = args.flatMap((arg) => /=(\/etc\/.+)$/.exec(arg)?.[1] ?? []);
  expect(new Set(files.map((file) => dirname(file)))).toEqual(new Set(mounts.keys()));
});
