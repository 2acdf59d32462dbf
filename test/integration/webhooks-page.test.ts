import { execa } from 'execa';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { z } from 'zod';
import { parseObjects, ROOT } from '../deploy/manifests.ts';
import { findHelmBinary } from '../harness/programs/helm.ts';
import { readPage } from '../harness/docs/pages.ts';

const PAGE = 'docs/reference/webhooks.md';
const ROWS = /(?<=^\| webhook \|.+\n.+\n)(?:\|.+\n)+/m;

const webhookSchema = z.object({
  name: z.string(),
  failurePolicy: z.enum(['Fail', 'Ignore']),
  rules: z.array(z.object({ operations: z.array(z.string()), resources: z.array(z.string()) })),
  matchConditions: z.array(z.object({ name: z.string() })).default([]),
});

/** Words for each rule and match condition. Null for those that the text around the table covers. */
const DESCRIPTIONS: Readonly<Record<string, string | null>> = {
  'DELETE pods, CREATE pods/eviction': 'deleting or evicting a pod',
  'DELETE persistentvolumeclaims': 'deleting a PVC',
  'UPDATE DELETE statefulsets, UPDATE statefulsets/scale': 'changing or deleting a StatefulSet',
  'CREATE UPDATE etcdguards exclusivelocks': 'writing an EtcdGuard or ExclusiveLock',
  'takes-pods': 'if that deletes pods',
  'waits-for-guard': "if it counts as etcd's",
  'need-not-wait-for-guard': 'otherwise',
  'looks-like-etcd': null,
  'not-terminating-already': null,
  'of-no-job': null,
};

function describeMatch(match: string): string | null {
  const description = DESCRIPTIONS[match];
  if (description === undefined) throw new Error(`add "${match}" to DESCRIPTIONS`);
  return description;
}

function formatRow({ name, rules, matchConditions, failurePolicy }: z.infer<typeof webhookSchema>) {
  const requests = rules.map(({ operations, resources }) => [...operations, ...resources].join(' ')).join(', ');
  const matches = [requests, ...matchConditions.map((condition) => condition.name)];
  const cells = [
    `\`${name.replace('.etcd-guard.io', '')}\``,
    matches.flatMap((match) => describeMatch(match) ?? []).join(', '),
    failurePolicy === 'Fail' ? '**denied**' : 'allowed',
  ];
  return `| ${cells.join(' | ')} |\n`;
}

/** Sorts each `other-` webhook right after the one that it complements. */
function toSortKey({ name }: { readonly name: string }): string {
  return name.replace(/^other-(.+)/, '$1.other');
}

test(`${PAGE} lists the webhooks that the README's command installs`, async () => {
  const [, args = ''] = /^helm install (.*)$/m.exec(readPage('README.md')) ?? [];
  const template = ['template', ...args.split(' '), '--kube-version=1.34.0'];
  const { stdout } = await execa(await findHelmBinary(), template, { cwd: ROOT });
  const rows = parseObjects(stdout)
    .flatMap((object) => z.array(webhookSchema).parse(object['webhooks'] ?? []))
    .toSorted((a, b) => toSortKey(a).localeCompare(toSortKey(b), 'en'))
    .map(formatRow)
    .join('');
  if (process.env['UPDATE_DOCS']) await writeFile(join(ROOT, PAGE), readPage(PAGE).replace(ROWS, rows));
  expect(ROWS.exec(readPage(PAGE))?.[0]).toBe(rows);
});
