/** The response to a scrape of the metrics endpoint. */
export interface Exposition {
  readonly contentType: string;
  readonly body: string;
}

export const TEXT_CONTENT_TYPE = 'text/plain; version=0.0.4; charset=utf-8';
export const OPEN_METRICS_CONTENT_TYPE = 'application/openmetrics-text; version=1.0.0; charset=utf-8';

/**
 * Returns `text`, which is in the Prometheus format, converted to OpenMetrics if the Accept header prefers
 * that.
 */
export function buildExposition(accept: string, text: string): Exposition {
  return prefersOpenMetrics(accept)
    ? { contentType: OPEN_METRICS_CONTENT_TYPE, body: toOpenMetrics(text) }
    : { contentType: TEXT_CONTENT_TYPE, body: text };
}

/**
 * True if the Accept header names OpenMetrics and ranks it no lower than text/plain. Wildcards, which curl sends, don't
 * count.
 */
function prefersOpenMetrics(accept: string): boolean {
  const ranges = accept.toLowerCase().replaceAll(/[\s"]/g, '').split(',').map(parseMediaRange);
  const getQuality = (matches: (range: ReturnType<typeof parseMediaRange>) => boolean): number =>
    Math.max(0, ...ranges.filter(matches).map(({ quality }) => quality));
  const openMetricsQuality = getQuality(
    ({ type, version }) => type === 'application/openmetrics-text' && version === '1.0.0',
  );
  return openMetricsQuality > 0 && openMetricsQuality >= getQuality(({ type }) => type === 'text/plain');
}

function parseMediaRange(text: string) {
  const [type = '', ...parameters] = text.split(';');
  const values = new URLSearchParams(parameters.join('&'));
  const quality = Number(values.get('q') ?? 1);
  return { type, version: values.get('version') ?? '1.0.0', quality: quality > 0 ? quality : 0 };
}

/**
 * Converts Prometheus text to OpenMetrics. prom-client can't serve both formats from one registry: rendering
 * OpenMetrics permanently renames the registry's counters.
 */
function toOpenMetrics(text: string): string {
  const lines: string[] = [];
  const families = text.matchAll(/^# HELP (\S+) (.*)\n# TYPE \S+ (\w+)\n((?:[^#\n].*\n)*)/gm);
  for (const [, name = '', help = '', type = '', samples = ''] of families) {
    const family = type === 'counter' ? name.replace(/_total$/, '') : name;
    const [, unit] = /_(seconds|bytes)$/.exec(family) ?? [];
    lines.push(`# HELP ${family} ${help.replaceAll('"', String.raw`\"`)}\n`);
    lines.push(`# TYPE ${family} ${type}\n`);
    if (unit !== undefined) lines.push(`# UNIT ${family} ${unit}\n`);
    // OpenMetrics writes whole-number bucket bounds as floats: le="1" becomes le="1.0".
    lines.push(samples.replaceAll(/(le=")(\d+)(")/g, '$1$2.0$3'));
  }
  return `${lines.join('')}# EOF\n`;
}
