/** The settings from the standard OTEL_* variables. `problems` are messages for the log. */
interface TraceSettings {
  readonly enabled: boolean;
  /** The fraction of reviews to trace, from 0 to 1. */
  readonly sampleRatio: number;
  readonly problems: readonly string[];
}

const OFF: TraceSettings = { enabled: false, sampleRatio: 0, problems: [] };
/** Each review starts its own trace, so `parentbased_` makes no difference. */
const SAMPLER = /^(?:parentbased_)?(always_on|always_off|traceidratio)$/;
const PROTOCOLS: ReadonlySet<string> = new Set(['', 'http/json', 'http/protobuf']);
const ENDPOINT_VARIABLES = ['OTEL_EXPORTER_OTLP_TRACES_ENDPOINT', 'OTEL_EXPORTER_OTLP_ENDPOINT'];

type ReadVariable = (name: string) => string;

/**
 * Parses the OTEL_* variables. Tracing is off unless an endpoint or the exporter is set. As the specification
 * requires, an empty variable counts as unset, and an invalid one is reported and ignored.
 */
export function parseTraceSettings(environment: Readonly<Record<string, string | undefined>>): TraceSettings {
  const getVariable: ReadVariable = (name) => (environment[name] ?? '').trim();
  const exporter = getVariable('OTEL_TRACES_EXPORTER');
  if (getVariable('OTEL_SDK_DISABLED').toLowerCase() === 'true') return OFF;
  if (!['', 'otlp', 'none'].includes(exporter.toLowerCase())) {
    const problem = `OTEL_TRACES_EXPORTER can be otlp or none, not '${exporter}': no traces are kept`;
    return { ...OFF, problems: [problem] };
  }
  const endpointVariable = ENDPOINT_VARIABLES.find((name) => getVariable(name) !== '');
  const isEnabled = exporter === '' ? endpointVariable !== undefined : exporter.toLowerCase() === 'otlp';
  if (!isEnabled) return OFF;
  const problems = findTransportProblems(getVariable, endpointVariable);
  return { enabled: true, sampleRatio: parseSampleRatio(getVariable, problems), problems };
}

function findTransportProblems(getVariable: ReadVariable, endpointVariable: string | undefined): string[] {
  const problems: string[] = [];
  // The message omits the URL, which may contain a password.
  if (endpointVariable !== undefined && !isHttp(getVariable(endpointVariable))) {
    problems.push(`${endpointVariable} is not a URL such as http://collector:4318: traces do not arrive there`);
  }
  const protocol = getVariable('OTEL_EXPORTER_OTLP_TRACES_PROTOCOL') || getVariable('OTEL_EXPORTER_OTLP_PROTOCOL');
  if (!PROTOCOLS.has(protocol)) {
    problems.push(`traces are sent by HTTP, not by OTEL_EXPORTER_OTLP_PROTOCOL '${protocol}'`);
  }
  return problems;
}

function isHttp(text: string): boolean {
  return ['http:', 'https:'].includes(URL.parse(text)?.protocol ?? '');
}

function parseSampleRatio(getVariable: ReadVariable, problems: string[]): number {
  const samplerName = getVariable('OTEL_TRACES_SAMPLER') || 'always_on';
  const [, sampler] = SAMPLER.exec(samplerName.toLowerCase()) ?? [];
  if (sampler === undefined) {
    problems.push(`OTEL_TRACES_SAMPLER '${samplerName}' is not known: every review is traced`);
  }
  const ratioText = getVariable('OTEL_TRACES_SAMPLER_ARG') || '1';
  const isValidRatio = Number(ratioText) >= 0 && Number(ratioText) <= 1;
  if (!isValidRatio) problems.push(`OTEL_TRACES_SAMPLER_ARG '${ratioText}' is not between 0 and 1: it counts as 1`);
  if (sampler === 'always_off') return 0;
  return sampler === 'traceidratio' && isValidRatio ? Number(ratioText) : 1;
}
