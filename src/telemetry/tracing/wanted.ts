/** The settings from the standard OTEL_* variables. `problems` are messages for the log. */
interface TraceSettings {
  readonly on: boolean;
  /** The fraction of reviews to trace, from 0 to 1. */
  readonly share: number;
  readonly problems: readonly string[];
}

const OFF: TraceSettings = { on: false, share: 0, problems: [] };
/** Each review starts its own trace, so `parentbased_` makes no difference. */
const SAMPLER = /^(?:parentbased_)?(always_on|always_off|traceidratio)$/;
const PROTOCOLS: ReadonlySet<string> = new Set(['', 'http/json', 'http/protobuf']);
const ENDPOINTS = ['OTEL_EXPORTER_OTLP_TRACES_ENDPOINT', 'OTEL_EXPORTER_OTLP_ENDPOINT'];

type ReadVariable = (name: string) => string;

/**
 * Parses the OTEL_* variables. Tracing is off unless an endpoint or the exporter is set. As the specification
 * requires, an empty variable counts as unset, and an invalid one is reported and ignored.
 */
export function wantedTraces(
  environment: Readonly<Record<string, string | undefined>>,
): TraceSettings {
  const given: ReadVariable = (name) => (environment[name] ?? '').trim();
  const exporter = given('OTEL_TRACES_EXPORTER');
  if (given('OTEL_SDK_DISABLED').toLowerCase() === 'true') return OFF;
  if (!['', 'otlp', 'none'].includes(exporter.toLowerCase())) {
    const odd = `OTEL_TRACES_EXPORTER can be otlp or none, not '${exporter}': no traces are kept`;
    return { ...OFF, problems: [odd] };
  }
  const endpoint = ENDPOINTS.find((name) => given(name) !== '');
  const isWanted = exporter === '' ? endpoint !== undefined : exporter.toLowerCase() === 'otlp';
  if (!isWanted) return OFF;
  const problems = transportProblems(given, endpoint);
  return { on: true, share: shareIn(given, problems), problems };
}

function transportProblems(given: ReadVariable, endpoint: string | undefined): string[] {
  const problems: string[] = [];
  // The message omits the URL, which may contain a password.
  if (endpoint !== undefined && !isHttp(given(endpoint))) {
    problems.push(
      `${endpoint} is no URL such as http://collector:4318: traces do not arrive there`,
    );
  }
  const protocol =
    given('OTEL_EXPORTER_OTLP_TRACES_PROTOCOL') || given('OTEL_EXPORTER_OTLP_PROTOCOL');
  if (!PROTOCOLS.has(protocol)) {
    problems.push(`traces are sent by HTTP, not by OTEL_EXPORTER_OTLP_PROTOCOL '${protocol}'`);
  }
  return problems;
}

function isHttp(text: string): boolean {
  return ['http:', 'https:'].includes(URL.parse(text)?.protocol ?? '');
}

function shareIn(given: ReadVariable, problems: string[]): number {
  const named = given('OTEL_TRACES_SAMPLER') || 'always_on';
  const [, sampler] = SAMPLER.exec(named.toLowerCase()) ?? [];
  if (sampler === undefined) {
    problems.push(`OTEL_TRACES_SAMPLER '${named}' is not known: every review is traced`);
  }
  const part = given('OTEL_TRACES_SAMPLER_ARG') || '1';
  const isShare = Number(part) >= 0 && Number(part) <= 1;
  if (!isShare)
    problems.push(`OTEL_TRACES_SAMPLER_ARG '${part}' is not between 0 and 1: it counts as 1`);
  if (sampler === 'always_off') return 0;
  return sampler === 'traceidratio' && isShare ? Number(part) : 1;
}
