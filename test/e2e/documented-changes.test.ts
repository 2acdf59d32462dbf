/* oxlint-disable vitest/expect-expect -- expectChanges has the assertions */
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import packageJson from '../../package.json' with { type: 'json' };
import { readBlock } from '../harness/docs/blocks.ts';
import { readInlineCode } from '../harness/docs/inline-code.ts';
import {
  InstallationInUse,
  NEW_TAG,
  REGISTRY,
  type StartingPoint,
} from '../harness/installations/installation-in-use.ts';
import { listChanges, readSettings, type Settings } from '../harness/installations/settings.ts';
import { requireBinary } from '../harness/programs/require-binary.ts';

// Pastes the manual's commands into installations that are in use, and compares their settings before and after.
// Each row starts from the state that the rows above it have left.

type Mode = StartingPoint['mode'];
/** `changes` has every setting that may differ afterwards, with its new value. Null means that it is removed. */
type Row = readonly [title: string, commands: string, changes: Settings];

const MINUTES_MS = 300_000;

const REMOVE_WEBHOOKS = readBlock('docs/operate/guard-down.md:switch-off');
const REPLACE_CA = readBlock('docs/operate/certificates.md:replace-ca');
const HELM_REAPPLY = readInlineCode('docs/operate/certificates.md', 'helm upgrade etcd-guard ');
const INIT = readBlock('docs/protect/protect-your-etcd.md:apply');

const GUARD_ROWS: readonly Row[] = [
  ['suspending', readBlock('docs/operate/overrides.md:suspend'), { 'spec.suspend': true }],
  ['resuming', readBlock('docs/operate/overrides.md:resume'), { 'spec.suspend': false }],
  [
    'turning deletion protection off',
    readBlock('docs/operate/remove-etcd.md:turn-off-protection'),
    { 'spec.policy.deletionProtection': false },
  ],
  [
    'turning deletion protection on',
    readBlock('docs/protect/deletion-protection.md:turn-on'),
    { 'spec.policy.deletionProtection': true },
  ],
  ['removing the report of a trial', readBlock('docs/install/audit-mode.md:remove-report'), {}],
];

const ADD_PASSWORD = [
  readBlock('docs/reference/etcdguard.md:store-password'),
  readBlock('docs/reference/etcdguard.md:grant-password'),
  readBlock('docs/reference/etcdguard.md:name-password'),
].join('');
const ADDED_PASSWORD: Settings = {
  'spec.members.auth.secretName': 'etcd-guard-auth',
  'spec.members.auth.password.name': null,
  'spec.members.auth.password.key': null,
};

/** Returns the settings that a switch to this mode changes. */
function listModeChanges(mode: Mode): Settings {
  const isAudit = mode === 'audit';
  const webhooks = ['pods', 'claims'];
  return {
    'args.--mode': isAudit ? 'audit' : null,
    ...Object.fromEntries(webhooks.map((name) => [`failurePolicy.${name}.etcd-guard.io`, isAudit ? 'Ignore' : 'Fail'])),
    'actions.deletion-protection.etcd-guard.io': isAudit ? ['Warn', 'Audit'] : ['Deny'],
    'actions.deletion-protection-or-missing-crd.etcd-guard.io': isAudit ? null : ['Deny'],
  };
}

/** Returns the rows that switch to the other mode, and back to this one. */
function listModeRows(mode: Mode, commands: Readonly<Record<Mode, string>>): readonly Row[] {
  const modes = [mode === 'audit' ? 'enforce' : 'audit', mode] as const;
  return modes.map((next) => [`switching to ${next}`, commands[next], listModeChanges(next)]);
}

const HELM_SWITCHES = {
  audit: readBlock('docs/install/audit-mode.md:audit'),
  enforce: readBlock('docs/install/audit-mode.md:enforce'),
};
const HELM_UPGRADE: Row = [
  'upgrading',
  readBlock('docs/install/upgrading.md:helm-upgrade'),
  { image: `${REGISTRY}/etcd-guard:${NEW_TAG}` },
];

function listHelmRows(mode: Mode): readonly Row[] {
  return [
    HELM_UPGRADE,
    [
      'rolling back',
      readBlock('docs/install/upgrading.md:helm-rollback', { REVISION: '1' }),
      { image: `${REGISTRY}/etcd-guard:${packageJson.version}` },
    ],
    ...listModeRows(mode, HELM_SWITCHES),
    ['setting a CPU limit', readBlock('docs/install/platforms.md:cpu-limit'), { 'resources.limits.cpu': '1' }],
    [
      'setting a value',
      readBlock('docs/install/installation.md:set-value', { KEY: 'resources.limits.memory', VALUE: '768Mi' }),
      { 'resources.limits.memory': '768Mi' },
    ],
    ['turning monitoring on', readBlock('docs/operate/metrics.md:monitoring'), {}],
    ['switching off and on', REMOVE_WEBHOOKS + readBlock('docs/operate/guard-down.md:switch-on'), {}],
    ['rotating the CA', readBlock('docs/operate/certificates.md:rotate-ca'), {}],
    ['replacing the CA immediately', REPLACE_CA.replaceAll(/kubectl apply -k DIRECTORY( --\S+)?/g, HELM_REAPPLY), {}],
    [
      'enabling locks',
      readBlock('docs/protect/locks.md:enable'),
      {
        'args.--exclusive-locks': true,
        'failurePolicy.locks.etcd-guard.io': mode === 'audit' ? 'Ignore' : 'Fail',
        'failurePolicy.status.locks.etcd-guard.io': 'Ignore',
        'conditions.locks.etcd-guard.io': expect.anything(),
      },
    ],
  ];
}

/** Returns the command that saves the page's example values, edited as its comments say. */
function saveValues(mode: Mode): string {
  const values = readBlock('docs/install/upgrading.md:values', { TAG: packageJson.version })
    .replace('secrets: false', 'secrets: true')
    .replace('mode: enforce', `mode: ${mode}`);
  return `cat >etcd-guard-values.yaml <<END\n${values}END\n`;
}

function listKustomizeRows(mode: Mode): readonly Row[] {
  const audit =
    readBlock('docs/install/audit-mode.md:kustomize-audit', { DIRECTORY: 'local' }) +
    readBlock('docs/install/audit-mode.md:delete-policy');
  const enforce = readBlock('docs/install/audit-mode.md:kustomize-enforce', { DIRECTORY: 'local' });
  // The preview exits with 1 if it shows any change.
  const moveToHelm =
    saveValues(mode) +
    readBlock('docs/install/upgrading.md:preview-move') +
    readBlock('docs/install/upgrading.md:move-to-helm');
  return [
    ...listModeRows(mode, { audit, enforce }),
    ['switching off and on', `${REMOVE_WEBHOOKS}kubectl apply -k DIRECTORY`, {}],
    ['replacing the CA immediately', REPLACE_CA, {}],
    ['moving to Helm', moveToHelm, {}],
    ...[HELM_UPGRADE, ...listModeRows(mode, HELM_SWITCHES)].map(([title, ...rest]): Row => [
      `${title} after the move`,
      ...rest,
    ]),
  ];
}

let installation: InstallationInUse;

function useInstallation(start: StartingPoint): void {
  beforeAll(async () => {
    requireBinary('openssl');
    installation = await InstallationInUse.start(inject('program'), start);
  }, MINUTES_MS);
  afterAll(() => installation?.stop());
}

/** Expects that the commands change exactly these settings, and that etcd-guard reaches etcd afterwards. */
async function expectChanges(commands: string, changes: Settings): Promise<void> {
  const { admin } = installation.cluster.api;
  const before = await readSettings(admin);
  await installation.paste(commands);
  // Auto-protect may react to the change.
  await expect.poll(async () => listChanges(before, await readSettings(admin)), { timeout: 20_000 }).toEqual(changes);
  await installation.waitUntilHealthy();
  expect(listChanges(before, await readSettings(admin))).toEqual(changes);
}

async function expectCaBundle(file: string): Promise<void> {
  const bundles = await installation.paste("kubectl get validatingwebhookconfigurations -o jsonpath='{..caBundle}'");
  const decoded = new Set(bundles.split(' ').map((bundle) => atob(bundle).trim()));
  expect([...decoded]).toEqual([await installation.paste(`cat ${file}`)]);
}

describe.each<StartingPoint>([
  { installer: 'Helm', mode: 'enforce', helm: 4 },
  { installer: 'Helm', mode: 'audit', helm: 3 },
  { installer: 'kustomize', mode: 'enforce', helm: 3 },
  { installer: 'kustomize', mode: 'audit', helm: 4 },
])('installed by $installer in mode $mode, with Helm $helm', { timeout: MINUTES_MS }, (start) => {
  useInstallation(start);

  test.each<Row>([
    ...GUARD_ROWS,
    ['adding a password', ADD_PASSWORD, ADDED_PASSWORD],
    ...(start.installer === 'Helm' ? listHelmRows(start.mode) : listKustomizeRows(start.mode)),
    // As the page says, init's label and policy replace those of auto-protect.
    [
      "applying init's manifests",
      INIT,
      { label: 'enabled', 'spec.policy.shutdown': 'Deny', 'spec.members.port': expect.any(Number) },
    ],
  ])('%s keeps all other settings', async (_title, commands, changes) => {
    await expectChanges(commands, changes);
  });

  // This comes last, because the harness does not update a mounted Secret, so the replicas keep the first certificate.
  test('a certificate of your own, and then a new CA, keep all other settings', async () => {
    const { admin } = installation.cluster.api;
    const before = await readSettings(admin);
    await installation.paste(readBlock('docs/operate/certificates.md:own-certificate'));
    await expectCaBundle('certificates/ca.crt');
    await installation.paste('scripts/webhook-certs.sh --secret etcd-guard-serving renewed');
    await installation.paste(readBlock('docs/operate/certificates.md:ca-bundle', { FILE: 'renewed/ca.crt' }));
    await installation.paste(readBlock('docs/operate/guard-down.md:switch-on'));
    await expectCaBundle('renewed/ca.crt');
    expect(Object.keys(listChanges(before, await readSettings(admin)))).toEqual(['args.--tls-cert', 'args.--tls-key']);
  });
});

describe('after a mistake', { timeout: MINUTES_MS }, () => {
  useInstallation({ installer: 'kustomize', mode: 'enforce', helm: 4 });

  test('in the chart values, the preview of the move to Helm shows what would be lost', async () => {
    const preview = readBlock('docs/install/upgrading.md:preview-move');
    const output = await installation.paste(`touch etcd-guard-values.yaml\n${preview.trim()} || true`);
    const removed = output.match(/^- .*/gm)?.join('\n');
    for (const text of [REGISTRY, 'imagePullSecrets', '--auto-protect-secrets']) {
      expect(removed).toContain(text);
    }
  });

  test('in the directory, the move to Helm changes nothing', async () => {
    const move = readBlock('docs/install/upgrading.md:move-to-helm', { DIRECTORY: 'deploy' });
    await expectChanges(`${move.trim()} || true`, {});
  });

  test("that deletes the password's Secret, the rollout waits until the linked steps are taken", async () => {
    const { api } = installation.cluster;
    await installation.paste('kubectl delete secret root\nkubectl set env statefulset/etcd ETCD_ROOT_PASSWORD-');
    const readDenials = () => installation.paste('kubectl get events --field-selector=reason=FailedDelete');
    await expect
      .poll(readDenials, { timeout: 60_000, interval: 1_000 })
      .toContain('docs/reference/etcdguard.md#add-a-password');
    await expectChanges(ADD_PASSWORD, ADDED_PASSWORD);
    expect(await api.kubectl('rollout', 'status', 'statefulset/etcd', '--timeout=200s')).toMatchObject({ exitCode: 0 });
  });

  test('that leaves the EtcdGuard without a password, the same steps add one', async () => {
    await installation.paste(`kubectl patch etcdguard NAME --type=merge -p '{"spec":{"members":{"auth":null}}}'
      kubectl delete secret,role,rolebinding NAME-guard-auth --ignore-not-found`);
    await expectChanges(ADD_PASSWORD, { 'spec.members.auth.secretName': 'etcd-guard-auth' });
  });
});
