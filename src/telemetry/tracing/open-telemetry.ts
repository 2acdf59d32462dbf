import { AsyncLocalStorage } from 'node:async_hooks';
import { setTimeout as delay } from 'node:timers/promises';
import {
  diag,
  DiagLogLevel,
  ROOT_CONTEXT,
  SpanKind,
  SpanStatusCode,
  trace,
  type Span,
  type Tracer,
} from '@opentelemetry/api';
import { OTLPTraceExporter } from '@opentelemetry/exporter-trace-otlp-http';
import { detectResources, envDetector, resourceFromAttributes } from '@opentelemetry/resources';
import { BatchSpanProcessor, TraceIdRatioBasedSampler, TracerProvider } from '@opentelemetry/sdk-trace';
import { getSafeMessage } from '../../text/error.ts';

export type Attributes = Readonly<Record<string, string | number | boolean>>;

/** The outcome of a traced operation. */
export interface SpanResult {
  readonly attributes: Attributes;
  readonly failed: boolean;
}

/** Tracing options. The exporter and the resource detector read the other OTEL_* variables themselves. */
interface OpenTelemetryOptions {
  /** The fraction of reviews to trace, from 0 to 1. */
  readonly sampleRatio: number;
  readonly version: string;
  readonly onFailed: (message: string) => void;
}

const CLOSE_TIMEOUT_MS = 2_000;
/** Discards OpenTelemetry's diagnostics below error level. */
const ignore = (): void => undefined;

/**
 * Exports spans in batches to an OTLP endpoint over HTTP. Export failures only call `onFailed`. Importing this
 * file loads OpenTelemetry.
 */
export class Tracing {
  readonly #provider: TracerProvider;
  readonly #tracer: Tracer;
  readonly #activeSpan = new AsyncLocalStorage<Span>();

  constructor({ version, sampleRatio, onFailed }: OpenTelemetryOptions) {
    diag.setLogger(
      { error: onFailed, warn: ignore, info: ignore, debug: ignore, verbose: ignore },
      { logLevel: DiagLogLevel.ERROR, suppressOverrideMessage: true },
    );
    const serviceAttributes = { 'service.name': 'etcd-guard', 'service.version': version };
    this.#provider = new TracerProvider({
      resource: resourceFromAttributes(serviceAttributes).merge(detectResources({ detectors: [envDetector] })),
      sampler: new TraceIdRatioBasedSampler(sampleRatio),
      spanProcessors: [new BatchSpanProcessor({ exporter: new OTLPTraceExporter() })],
    });
    this.#tracer = this.#provider.getTracer('etcd-guard', version);
  }

  /** Runs `work` in a server span. Spans started during it become its children. */
  traceRequest<T>(name: string, work: () => Promise<T>, toSpanResult: (result: T) => SpanResult): Promise<T> {
    return this.#runInSpan(this.#start(name, SpanKind.SERVER), work, toSpanResult);
  }

  /** Runs `work` in a child span of the current request. Outside a request, nothing is traced. */
  traceStep<T>(name: string, work: () => Promise<T>, toSpanResult: (result: T) => SpanResult): Promise<T> {
    if (this.#activeSpan.getStore() === undefined) return work();
    return this.#runInSpan(this.#start(name, SpanKind.INTERNAL), work, toSpanResult);
  }

  /**
   * Records a client span for an outgoing request that just ended after `seconds`. Does nothing outside a
   * request.
   */
  recordClientSpan(name: string, seconds: number, outcome: SpanResult): void {
    if (this.#activeSpan.getStore() === undefined) return;
    const span = this.#start(name, SpanKind.CLIENT, Date.now() - seconds * 1_000);
    recordResult(span, outcome);
    span.end();
  }

  /** Exports the pending spans, waiting at most CLOSE_TIMEOUT_MS. */
  async close(): Promise<void> {
    const timeout = delay(CLOSE_TIMEOUT_MS, undefined, { ref: false });
    await Promise.race([this.#provider.shutdown().catch(() => undefined), timeout]);
  }

  #start(name: string, kind: SpanKind, startTime?: number): Span {
    const parent = this.#activeSpan.getStore();
    const context = parent === undefined ? ROOT_CONTEXT : trace.setSpan(ROOT_CONTEXT, parent);
    const timeOptions = startTime === undefined ? {} : { startTime };
    return this.#tracer.startSpan(name, { kind, ...timeOptions }, context);
  }

  async #runInSpan<T>(span: Span, work: () => Promise<T>, toSpanResult: (result: T) => SpanResult): Promise<T> {
    try {
      const result = await this.#activeSpan.run(span, work);
      recordResult(span, toSpanResult(result));
      return result;
    } catch (error) {
      span.setStatus({ code: SpanStatusCode.ERROR, message: getSafeMessage(error) });
      throw error;
    } finally {
      span.end();
    }
  }
}

function recordResult(span: Span, { attributes, failed }: SpanResult): void {
  span.setAttributes(attributes);
  if (failed) span.setStatus({ code: SpanStatusCode.ERROR });
}
