import { execa } from 'execa';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { z } from 'zod';
import { parseObjects, ROOT } from '../deploy/manifests.ts';
import { findHelmBinary } from '../harness/programs/helm.ts';
import { readBlock } from '../harness/docs/blocks.ts';
import { readPage } from '../harness/docs/pages.ts';
import { createTemporaryDirectory } from '../harness/processes/reaper.ts';
import { requireBinary } from '../harness/programs/require-binary.ts';

const webhookSchema = z.object({ name: z.string(), rules: z.array(z.object({ resources: z.array(z.string()) })) });
type Webhook = z.infer<typeof webhookSchema>;

/** Renders the README's installation, and returns its webhooks. */
async function renderWebhooks(): Promise<readonly Webhook[]> {
  const [, args = ''] = /^helm install (.*)$/m.exec(readPage('README.md')) ?? [];
  const template = ['template', ...args.split(' '), '--kube-version=1.34.0'];
  const { stdout } = await execa(await findHelmBinary(), template, { cwd: ROOT });
  return parseObjects(stdout).flatMap((object) => z.array(webhookSchema).parse(object['webhooks'] ?? []));
}

function reviewsEtcd({ rules }: Webhook): boolean {
  return rules.some(({ resources }) =>
    resources.some((resource) => /^(pods|persistentvolumeclaims|statefulsets)\b/.test(resource)),
  );
}

/** The API server prefixes each annotation with the webhook's name. The user is named after it, to tell events apart. */
function buildAuditEvent(webhook: string, decision: string, reason: string) {
  return {
    requestReceivedTimestamp: '2030-01-31T12:00:00Z',
    verb: 'delete',
    user: { username: webhook },
    objectRef: { resource: 'pods', namespace: 'shop', name: 'etcd-0' },
    annotations: {
      'authorization.k8s.io/decision': 'allow',
      'authorization.k8s.io/reason': '',
      [`${webhook}/decision`]: decision,
      [`${webhook}/reason`]: reason,
    },
  };
}

async function runQuery(events: readonly object[]): Promise<string> {
  requireBinary('jq');
  const directory = await createTemporaryDirectory('audit-queries');
  onTestFinished(() => directory.remove());
  await writeFile(join(directory.path, 'audit.log'), events.map((event) => JSON.stringify(event)).join('\n'));
  const query = readBlock('docs/reference/observability.md:audit-query');
  return (await execa('bash', ['-o', 'pipefail', '-c', query], { cwd: directory.path })).stdout;
}

test('the audit query of docs/reference/observability.md finds all decisions about pods, PVCs and StatefulSets', async () => {
  const webhooks = await renderWebhooks();
  const events = webhooks.flatMap(({ name }) => [
    buildAuditEvent(name, 'deny', 'LeaderProtected'),
    buildAuditEvent(name, 'allow', 'BreakGlass'),
  ]);
  const all = await runQuery([...events, { verb: 'get' }]);

  const names = webhooks.filter(reviewsEtcd).map(({ name }) => name);
  expect(names).toContain('other-pods.etcd-guard.io');
  expect(all.split('\n')).toEqual(
    names.flatMap((name) => [
      `2030-01-31T12:00:00Z\t${name}\tdelete\tpods/shop/etcd-0\tdeny\tLeaderProtected`,
      `2030-01-31T12:00:00Z\t${name}\tdelete\tpods/shop/etcd-0\tallow\tBreakGlass`,
    ]),
  );
});
