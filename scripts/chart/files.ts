import { execa } from 'execa';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { formatFile } from '../format.ts';

/** The chart's directory, relative to the repository's root. */
export const CHART = 'deploy/chart';
const BASE = 'deploy/webhook';

/** The generated files that the chart includes, and where each is copied from. */
const COPIES = {
  [`${CHART}/files/etcdguard-crd.yaml`]: `${BASE}/10-crd.yaml`,
  [`${CHART}/files/exclusivelock-crd.yaml`]: `${BASE}/components/exclusive-locks/crd.yaml`,
  [`${CHART}/files/prometheus-rule.yaml`]: `${BASE}/components/monitoring/prometheus-rule.yaml`,
  [`${CHART}/files/dashboard.json`]: `${BASE}/components/dashboard/etcd-guard.json`,
};

interface Rendering {
  /** The chart values, as arguments of `--set`. */
  readonly values: readonly string[];
  /** Matches the paths of the templates that this rendering is for. */
  readonly templates: RegExp;
  /** The directory that gets a file for each template, at the template's path. */
  readonly directory: string;
}

const RENDERINGS: readonly Rendering[] = [
  { values: [], templates: /^\d\d-/, directory: BASE },
  {
    values: [
      'autoProtect.secrets=true',
      'exclusiveLocks.enabled=true',
      'flowControl.enabled=true',
      'injection.enabled=true',
      'monitoring.enabled=true',
      'roleFloor.enabled=true',
    ],
    templates: /^components\//,
    directory: BASE,
  },
  {
    values: ['certificate.source=cert-manager'],
    templates: /^certificate\.yaml$/,
    directory: 'deploy/overlays/webhook/cert-manager',
  },
];

/** Returns the content of the chart's directory `files`, by path. */
export async function copyIntoChart(root: string): Promise<ReadonlyMap<string, string>> {
  const copies = Object.entries(COPIES).map(async ([path, source]) => {
    const text = await readFile(join(root, source), 'utf8');
    return [path, path.endsWith('.json') ? text : `# Copied by \`npm run chart\` from ${source}.\n\n${text}`] as const;
  });
  return new Map(await Promise.all(copies));
}

/** Renders the chart into the manifests for kustomize. Returns the content of each file by its path. */
export async function renderManifests(root: string, helm: string): Promise<ReadonlyMap<string, string>> {
  const files = await Promise.all(RENDERINGS.map((rendering) => render(root, helm, rendering)));
  return new Map(files.flat());
}

async function render(root: string, helm: string, { values, templates, directory }: Rendering) {
  const flags = ['--namespace=default', '--kube-version=1.30.0', ...values.map((value) => `--set=${value}`)];
  const { stdout } = await execa(helm, ['template', 'etcd-guard', join(root, CHART), ...flags]);
  // Helm sorts the objects by kind, and names each one's template in its first line.
  const objects = `${stdout}\n`.split(/^---\n# Source: etcd-guard\/templates\//m).map((text) => {
    const [template = '', ...lines] = text.split('\n');
    return { template, text: removeHelmLabels(lines.join('\n')) };
  });
  const wanted = objects.filter(({ template }) => templates.test(template));
  const files = [...Map.groupBy(wanted, ({ template }) => template)].map(([template, parts]) => {
    const header = `# Rendered by \`npm run chart\` from ${CHART}/templates/${template}.\n\n`;
    return formatFile(`${directory}/${template}`, header + parts.map(({ text }) => text).join('---\n'));
  });
  return Promise.all(files);
}

/** Edits the text instead of parsing it, which keeps the line breaks of CEL expressions. */
function removeHelmLabels(text: string): string {
  return text
    .replaceAll(/^ +(?:helm\.sh\/chart: .*|app\.kubernetes\.io\/managed-by: Helm)?\n/gm, '')
    .replace(/^ {2}labels:\n(?! {4})/m, '');
}
