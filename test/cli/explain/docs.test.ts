import { readFile, writeFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { renderTable } from '../../../scripts/monitoring/tables.ts';
import { EXPLAINED_REASONS, EXPLANATIONS } from '../../../src/cli/explain/reasons.ts';
import { DENIALS } from '../../../src/cli/explain/denials.ts';
import { LOST_NODE_STEP, LOST_QUORUM_NODES_STEP, SEE_REPLACEMENT_STEPS } from '../../../src/cli/explain/replacement.ts';
import { FAILURE_REASONS, RETRY_STEP } from '../../../src/cli/explain/condition-reasons.ts';

const DOCS = new URL('../../../docs/', import.meta.url);

function read(page: string): Promise<string> {
  return readFile(new URL(page, DOCS), 'utf8');
}

/** Returns that part of the page. With UPDATE_DOCS, replaces it with `made` first. */
async function readPart(page: string, part: RegExp, made: string): Promise<string | undefined> {
  if (process.env['UPDATE_DOCS']) {
    await writeFile(
      new URL(page, DOCS),
      (await read(page)).replace(part, () => made),
    );
  }
  return part.exec(await read(page))?.[0];
}

/** The steps as a list, with links where the command line has words. */
function formatBullets(steps: readonly string[]): string {
  return steps.map((step) => `- ${addLinks(step)}`).join('\n');
}

const LOST_NODE_LINK = "If a member's node is down, see [Repair etcd](../repair/README.md).";
const BREAK_GLASS_COMMAND = /`kubectl annotate (pod|pvc) [^`]+break-glass=[^`]+`, then retry .+/g;

/** `explain` spells out the procedures. A page links to their homes instead. */
function addLinks(text: string): string {
  return text
    .replaceAll(RETRY_STEP, '[Make the controller retry](../operate/operating.md#a-rollout-is-held-up).')
    .replaceAll(LOST_NODE_STEP, LOST_NODE_LINK)
    .replaceAll(LOST_QUORUM_NODES_STEP, LOST_NODE_LINK)
    .replaceAll(
      BREAK_GLASS_COMMAND,
      (_, kind) => `use [break-glass](../operate/overrides.md#break-glass) on the ${kind === 'pvc' ? 'PVC' : 'pod'}.`,
    )
    .replaceAll(/docs\/(([\w/-]+\.md)[#\w-]*)/g, '[$2](../$1)')
    .replaceAll(SEE_REPLACEMENT_STEPS, '[steps](../repair/members.md#replace-a-member)')
    .replaceAll(
      /see ([A-Z]\w+)/g,
      (_, reason: string) => `see ${linkTo(reason, reason in DENIALS ? 'operate/refused.md' : 'reference/reasons.md')}`,
    );
}

function linkTo(reason: string, page: string): string {
  return `[${reason}](../${page}#${reason.toLowerCase()})`;
}

const INTRODUCTION = `# Reasons

<!-- Made from src/cli/explain by UPDATE_DOCS=1 npx vitest run --project unit test/cli/explain -->

etcd-guard gives a one-word reason in its admission responses, Events, conditions, metrics and logs. Search this page for
that word to see what it means. \`etcd-guard explain REASON\` prints the full explanation and the next steps.`;

type Explanation = (typeof EXPLANATIONS)[number];

/** Other rows have only the first sentence of the meaning. For these, the rest is a limit or a further cause. */
const EXPLAINED_IN_FULL = new Set([
  'CertificatesNotChecked',
  'DataNotPersistent',
  'ExemptCaller',
  'GuardRemoved',
  'NeedsSecrets',
  'NoEtcdInName',
  'NoStatefulSet',
  'NotAsked',
  'NotInForceNotAsked',
  'NotReplaced',
  'UnverifiableAllowed',
  'VotersLost',
]);

function listExplanations(reason: string): readonly Explanation[] {
  return EXPLANATIONS.filter((one) => one.reason === reason);
}

/** Only these rows have next steps, because each of them is a problem that somebody has to solve. */
function isInReasonColumn({ reason, source }: Explanation): boolean {
  return source === 'status of an EtcdGuard' && reason in FAILURE_REASONS;
}

function getTitle({ source = 'answers and Events' }: Explanation): string {
  return source === 'auto-protect' ? 'From auto-protect' : `In the ${source}`;
}

const COLUMN_ROWS = Object.keys(FAILURE_REASONS).flatMap(listExplanations).filter(isInReasonColumn);
const OTHER_ROWS = EXPLANATIONS.filter((explanation) => !isInReasonColumn(explanation));

/** A row has no heading, so a reason's first row gets the anchor that links expect. */
function formatFirstCell(explanation: Explanation): string {
  const { reason, denialKinds } = explanation;
  const first = [...COLUMN_ROWS, ...OTHER_ROWS].find((row) => row.reason === reason);
  const anchor = first === explanation ? `<a id="${reason.toLowerCase()}"></a>` : '';
  return anchor + (denialKinds.length > 0 ? linkTo(reason, 'operate/refused.md') : reason);
}

/** Keeps the whole meaning if its first sentence would not tell the reason from another one in the table. */
function shortenMeaning({ reason, meaning }: Explanation, table: readonly Explanation[]): string {
  const [firstSentence = ''] = meaning.split(/(?<=\.) /);
  const isShared = table.some((other) => other.reason !== reason && other.meaning.startsWith(firstSentence));
  return isShared || EXPLAINED_IN_FULL.has(reason) ? meaning : firstSentence;
}

function formatRows(table: readonly Explanation[]): readonly (readonly string[])[] {
  return table.map((explanation) => formatRow(explanation, shortenMeaning(explanation, table)));
}

function formatRow(explanation: Explanation, meaning: string): readonly string[] {
  const { source, outcome, next } = explanation;
  const cells = [
    formatFirstCell(explanation),
    outcome.replace(` (${source})`, ''),
    addLinks(meaning),
    ...(isInReasonColumn(explanation) ? [addLinks(next.join('<br>'))] : []),
  ];
  return cells.map((cell) => cell.replaceAll('|', String.raw`\|`));
}

test('docs/reference/reasons.md says what explain says, or links to it', async () => {
  const columns = ['reason', 'result', 'meaning'];
  const parts = [
    INTRODUCTION,
    '## In the REASON column',
    '`kubectl get etcdguards` shows the first of these reasons that applies. In the commands, replace words in capitals,\nsuch as NS and POD, with your own names.',
    renderTable([...columns, 'next step'], formatRows(COLUMN_ROWS)),
    ...[...new Set(OTHER_ROWS.map(getTitle))].flatMap((title) => [
      `## ${title}`,
      renderTable(columns, formatRows(OTHER_ROWS.filter((row) => getTitle(row) === title))),
    ]),
  ];
  const made = `${parts.join('\n\n')}\n`;
  expect(await readPart('reference/reasons.md', /.*/s, made)).toBe(made);
});

test('docs/reference/reasons.md has exactly one anchor for each reason', async () => {
  const anchors = (await read('reference/reasons.md')).toLowerCase().match(/(?<=<a id=")\w+/g) ?? [];
  expect(anchors.toSorted()).toEqual(EXPLAINED_REASONS.map((reason) => reason.toLowerCase()).toSorted());
});

test('no table of docs/reference/reasons.md gives two reasons the same meaning', async () => {
  const tables = (await read('reference/reasons.md')).match(/(?:^\|.+\n)+/gm) ?? [];
  expect(tables).not.toEqual([]);
  for (const table of tables) {
    const meanings = table.split('\n').flatMap((row) => row.split(' | ')[2] ?? []);
    expect(meanings.filter((meaning, index) => meanings.indexOf(meaning) !== index)).toEqual([]);
  }
});

test('docs/operate/refused.md says what explain says about each refusal', async () => {
  const parts = Object.entries(DENIALS).flatMap(([reason, denialKinds]) => {
    const { meaning = '', next = [] } = EXPLANATIONS.find((one) => one.reason === reason) ?? {};
    const each = denialKinds.flatMap(([heading, cause, ...steps]) => [
      `### ${heading}`,
      addLinks(cause),
      formatBullets(steps),
    ]);
    const title = denialKinds.length > 1 ? `**Override for any pod under ${reason}**` : '**Override**';
    const overrides = next.map((step) => addLinks(step).replace('Override', title));
    return [`## ${reason}`, meaning, ...each, ...overrides];
  });
  const made = parts.join('\n\n');
  expect(await readPart('operate/refused.md', /(?<=-->\n\n).*(?=\n\n## While)/s, made)).toBe(made);
});

test.each([
  'POD has to wait',
  "… MEMBER doesn't answer",
  '… MEMBER has no pod',
  'etcd cluster NAME has no leader',
  '… Its node NODE is not Ready',
  "etcd-guard can't reach etcd cluster NAME",
])('docs/operate/refused.md leads from "%s", which a lost node causes, to the repairs', async (heading) => {
  const section = (await read('operate/refused.md')).split(/^#+ /m).find((text) => text.startsWith(`${heading}\n`));
  expect(section).toContain(LOST_NODE_LINK);
});

// Kubernetes deletes the pods of a deleted Node by itself, and the StatefulSet may not have recreated them yet.
test('the steps that replace a member tolerate a pod that is already gone', async () => {
  const sections = (await read('repair/members.md')).match(/```sh (node|pending).+?\n##/gs) ?? [];
  expect(sections).toHaveLength(2);
  for (const steps of sections) {
    const deletions = steps.match(/kubectl delete pod [^`&\n]+/g);
    expect.soft(deletions?.filter((command) => !command.includes('--ignore-not-found'))).toEqual([]);
  }
});
