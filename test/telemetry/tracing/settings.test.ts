import { describe, expect, test } from 'vitest';
import { parseTraceSettings } from '../../../src/telemetry/tracing/settings.ts';

const OTLP = { OTEL_EXPORTER_OTLP_ENDPOINT: 'http://collector:4318' };

describe('traces', () => {
  test.each<[string, Record<string, string>, boolean]>([
    ['by default', {}, false],
    ['for an endpoint', OTLP, true],
    ['for a traces-specific endpoint', { OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: 'http://c:4318/v1/traces' }, true],
    ['for the exporter alone', { OTEL_TRACES_EXPORTER: 'otlp' }, true],
    ['for an endpoint with the exporter set to none', { ...OTLP, OTEL_TRACES_EXPORTER: 'none' }, false],
    ['when the SDK is disabled', { ...OTLP, OTEL_SDK_DISABLED: 'TRUE' }, false],
    ['for a blank endpoint', { OTEL_EXPORTER_OTLP_ENDPOINT: ' ' }, false],
  ])('%s: %o → %s', (_, environment, on) => {
    expect(parseTraceSettings(environment)).toEqual({
      enabled: on,
      sampleRatio: on ? 1 : 0,
      problems: [],
    });
  });

  test.each([
    ['traceidratio', 0.25],
    ['ParentBased_TraceIdRatio', 0.25],
    ['always_on', 1],
    ['parentbased_always_off', 0],
  ])('are sampled by %s', (sampler, share) => {
    const environment = { ...OTLP, OTEL_TRACES_SAMPLER: sampler, OTEL_TRACES_SAMPLER_ARG: '0.25' };
    expect(parseTraceSettings(environment)).toEqual({
      enabled: true,
      sampleRatio: share,
      problems: [],
    });
  });

  test('fall back to defaults for invalid settings, and report them', () => {
    const environment = {
      ...OTLP,
      OTEL_TRACES_SAMPLER: 'sometimes',
      OTEL_TRACES_SAMPLER_ARG: '7',
      OTEL_EXPORTER_OTLP_PROTOCOL: 'grpc',
    };
    expect(parseTraceSettings(environment)).toEqual({
      enabled: true,
      sampleRatio: 1,
      problems: [
        "traces are sent by HTTP, not by OTEL_EXPORTER_OTLP_PROTOCOL 'grpc'",
        "OTEL_TRACES_SAMPLER 'sometimes' is not known: every review is traced",
        "OTEL_TRACES_SAMPLER_ARG '7' is not between 0 and 1: it counts as 1",
      ],
    });
    for (const endpoint of ['collector:4318', 'collector', 'http://[']) {
      expect(parseTraceSettings({ OTEL_EXPORTER_OTLP_ENDPOINT: endpoint })).toMatchObject({
        enabled: true,
        problems: [
          'OTEL_EXPORTER_OTLP_ENDPOINT is not a URL such as http://collector:4318: traces do not arrive there',
        ],
      });
    }
    expect(parseTraceSettings({ ...OTLP, OTEL_TRACES_EXPORTER: 'zipkin' })).toMatchObject({
      enabled: false,
      problems: ["OTEL_TRACES_EXPORTER can be otlp or none, not 'zipkin': no traces are kept"],
    });
  });
});
