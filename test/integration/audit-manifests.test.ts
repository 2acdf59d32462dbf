import { execa } from 'execa';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { z } from 'zod';
import { CHART } from '../../scripts/chart/files.ts';
import { parseConfig } from '../../src/cli/options.ts';
import { renderNotes } from '../deploy/chart-notes.ts';
import { COMPONENTS } from '../deploy/installations.ts';
import { DEPLOY, findOnly, parseObjects, renderTogether, ROOT, type Manifest } from '../deploy/manifests.ts';
import { workload } from '../deploy/pods.ts';
import { findCurrentKubectl } from '../harness/programs/current-kubectl.ts';
import { findHelmBinary } from '../harness/programs/helm.ts';

const [kubectl, helm] = await Promise.all([findCurrentKubectl(), findHelmBinary()]);

/** They restrict etcd-guard's own service account, and so deny in both modes. */
const EXCEPTIONS = ['auto-protect-guards', 'auto-protect-namespaces', 'ca-bundle'].map(
  (name) => `${name}.etcd-guard.io`,
);
const WARNING = /^'?etcd-guard \(audit mode\) would deny this request \(\w+\): /;

// A failurePolicy that is left out means Fail.
const failurePolicy = z.string().default('Fail');
const webhooksSchema = z.array(z.object({ name: z.string(), failurePolicy }));
const policySchema = z.object({
  failurePolicy,
  validations: z.array(z.object({ message: z.string().optional(), messageExpression: z.string().optional() })),
});
const bindingSchema = z.object({
  validationActions: z.array(z.string()),
  paramRef: z.object({ parameterNotFoundAction: z.string() }).optional(),
});

const isAdmission = ({ apiVersion }: Manifest) => apiVersion.startsWith('admissionregistration.k8s.io/');
const isException = ({ metadata }: Manifest) => EXCEPTIONS.includes(metadata.name);

/** Returns each setting of an admission object that could deny a request, or claim to. */
function findDenials({ kind, spec, webhooks }: Manifest): readonly string[] {
  switch (kind) {
    case 'ValidatingWebhookConfiguration':
    case 'MutatingWebhookConfiguration':
      return webhooksSchema
        .parse(webhooks)
        .filter((webhook) => webhook.failurePolicy !== 'Ignore')
        .map(({ name }) => `${name} fails closed`);
    case 'ValidatingAdmissionPolicy': {
      const policy = policySchema.parse(spec);
      const messages = policy.validations.flatMap(({ message, messageExpression }) => [
        messageExpression ?? message ?? 'none',
        ...(message === undefined ? [] : [message]),
      ]);
      return [
        ...(policy.failurePolicy === 'Ignore' ? [] : ['fails closed']),
        ...messages.filter((text) => !WARNING.test(text) || text.includes('kubectl')).map((text) => `says ${text}`),
      ];
    }
    case 'ValidatingAdmissionPolicyBinding': {
      const { validationActions, paramRef } = bindingSchema.parse(spec);
      return [
        ...(validationActions.join() === 'Warn,Audit' ? [] : [`has the actions ${validationActions.join()}`]),
        ...(paramRef?.parameterNotFoundAction === 'Deny' ? ['denies without its parameter'] : []),
      ];
    }
    default:
      return ['is of a kind that this test does not know'];
  }
}

function listDenials(objects: readonly Manifest[]): readonly string[] {
  return objects
    .filter((object) => isAdmission(object) && !isException(object))
    .flatMap((object) => findDenials(object).map((denial) => `${object.kind} ${object.metadata.name}: ${denial}`));
}

function summarize(objects: readonly Manifest[]) {
  return {
    denials: listDenials(objects),
    exceptions: objects.filter(isException),
    hasPolicyForMissingCrd: objects.some(({ metadata }) => metadata.name.includes('missing-crd')),
    hasAlertRules: objects.some(({ kind }) => kind === 'PrometheusRule'),
    flags: parseConfig(workload(findOnly(objects, 'Deployment')).container.args),
  };
}

/** Returns the summary that an enforcing installation must have in audit mode. */
function predictAuditMode(enforcing: readonly Manifest[]) {
  // The other flags decide what auto-protect writes into an EtcdGuard, which must not depend on the mode.
  const { exceptions, flags } = summarize(enforcing);
  return {
    denials: [],
    exceptions,
    hasPolicyForMissingCrd: false,
    hasAlertRules: false,
    flags: { ...flags, mode: 'audit' },
  };
}

interface ValueSchema {
  readonly type?: string | readonly string[];
  readonly enum?: readonly string[];
  readonly properties?: Readonly<Record<string, ValueSchema>>;
}

/** Returns the chart's values by their dotted names. */
function listValues({ properties = {} }: ValueSchema): readonly (readonly [string, ValueSchema])[] {
  return Object.entries(properties).flatMap(([name, schema]) =>
    schema.properties === undefined
      ? [[name, schema] as const]
      : listValues(schema).map(([below, inner]) => [`${name}.${below}`, inner] as const),
  );
}

const values = listValues(JSON.parse(await readFile(join(ROOT, CHART, 'values.schema.json'), 'utf8')));
const switches = values.filter(([, { type }]) => type?.includes('boolean')).map(([name]) => `${name}=true`);
const choices = values.flatMap(([name, { enum: all }]) =>
  all === undefined || name === 'mode' ? [] : [all.map((choice) => `${name}=${choice}`)],
);
/** The first choice of every value, then the second one, and so on. */
const choiceSets = Array.from({ length: Math.max(...choices.map(({ length }) => length)) }, (_, index) =>
  choices.flatMap((all) => all[index] ?? []).join(','),
);

async function renderChart(settings: readonly string[], kubernetes = '1.36.0'): Promise<readonly Manifest[]> {
  const flags = [`--kube-version=${kubernetes}`, ...settings.map((setting) => `--set=${setting}`)];
  return parseObjects((await execa(helm, ['template', 'etcd-guard', join(ROOT, CHART), ...flags])).stdout);
}

describe('the chart with mode=audit', () => {
  test.each(choiceSets)('denies nothing with every optional feature and %s', async (choice) => {
    const settings = [...switches, choice];
    const enforcing = await renderChart(settings);
    expect(enforcing.filter(isException)).toHaveLength(2 * EXCEPTIONS.length);
    expect(listDenials(enforcing)).not.toEqual([]);
    expect(summarize(await renderChart([...settings, 'mode=audit']))).toEqual(predictAuditMode(enforcing));
  });

  test.each(['1.30.0', '1.36.0'])('denies nothing with the defaults on Kubernetes %s', async (version) => {
    const audit = await renderChart(['mode=audit'], version);
    expect(summarize(audit)).toEqual(predictAuditMode(await renderChart([], version)));
  });

  test.each([
    ['without', ['autoProtect.enabled=false', 'certificate.source=secret', 'failurePolicy=Ignore']],
    ['with', []],
  ])('has notes that show the mode and claim no protection, %s auto-protect', async (_, settings) => {
    const notes = await renderNotes(`--set=${[...settings, 'mode=audit'].join()}`);
    expect(notes).toContain('AUDIT MODE');
    expect(notes.match(/protect\w*( nothing)?/gi)).toEqual(['protects nothing']);
  });
});

test.each([
  ['mode=Audit', /mode.*enforce.*audit/],
  ['extraArgs={--mode=audit}', /extraArgs must not contain --mode/],
  ['extraArgs={--mode,audit}', /extraArgs must not contain --mode/],
])('the chart rejects %s', async (setting, message) => {
  await expect(renderChart([setting])).rejects.toThrow(message);
});

const overlays = (await readdir(join(DEPLOY, 'overlays/webhook'))).map((name) => `overlays/webhook/${name}`);
const components = COMPONENTS.filter((name) => name !== 'audit-mode' && !name.startsWith('no-'));

function renderComponents(base: string, names: readonly string[]): Promise<readonly Manifest[]> {
  return renderTogether(
    kubectl,
    [base],
    names.map((name) => `webhook/components/${name}`),
  );
}

describe('the component audit-mode', () => {
  test.each(['.', ...overlays])('denies nothing on top of %s', async (base) => {
    const audit = await renderComponents(base, ['audit-mode']);
    expect(summarize(audit)).toEqual(predictAuditMode(await renderComponents(base, [])));
  });

  test.each(['webhook', ...overlays])('denies nothing on top of %s with every other component', async (base) => {
    // That overlay includes the component.
    const names = components.filter((name) => name !== 'given-certificate' || !base.endsWith('cert-manager'));
    const audit = await renderComponents(base, [...names, 'audit-mode']);
    expect(summarize(audit)).toEqual(predictAuditMode(await renderComponents(base, names)));
  });
});
