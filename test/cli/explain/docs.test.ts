import { readFile, writeFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { renderTable } from '../../../scripts/monitoring/tables.ts';
import { EXPLAINED_REASONS, EXPLANATIONS } from '../../../src/cli/explain/reasons.ts';
import { DENIALS, type DenialCase } from '../../../src/cli/explain/denials.ts';
import { LOST_NODE_STEP, LOST_QUORUM_NODES_STEP, SEE_REPLACEMENT_STEPS } from '../../../src/cli/explain/replacement.ts';
import { FAILURE_REASONS } from '../../../src/cli/explain/condition-reasons.ts';
import {
  listStepsBeyondCondition,
  listStepsBeyondDenial,
  STEPS_BEYOND_DENIAL,
  STEPS_IN_CONDITION,
} from './page-steps.ts';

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

const LOST_NODE_LINK = "If a member's node is down, see [Repair etcd](../repair/README.md).";

/** `explain` spells out the procedures. A page links to their homes instead. */
function addLinks(text: string): string {
  return text
    .replaceAll(LOST_NODE_STEP, LOST_NODE_LINK)
    .replaceAll(LOST_QUORUM_NODES_STEP, LOST_NODE_LINK)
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
  const { reason, source, outcome, next } = explanation;
  const cells = [
    formatFirstCell(explanation),
    outcome.replace(` (${source})`, ''),
    addLinks(meaning),
    ...(isInReasonColumn(explanation)
      ? [addLinks(listStepsBeyondCondition(reason, next).join('<br>')) || 'None.']
      : []),
  ];
  return cells.map((cell) => cell.replaceAll('|', String.raw`\|`));
}

test('docs/reference/reasons.md says what explain says, or links to it', async () => {
  const columns = ['reason', 'result', 'meaning'];
  const parts = [
    INTRODUCTION,
    '## In the REASON column',
    '`kubectl get etcdguards` shows the first of these reasons that applies. Read the message of the condition first, with\n`kubectl describe etcdguard NAME -n NS`, and follow its advice. The table has only the further steps. In the commands, replace words in\ncapitals, such as NS and POD, with your own names.',
    renderTable([...columns, 'further steps'], formatRows(COLUMN_ROWS)),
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

/** The page has all steps for these, because a wrong step can stop etcd or lose its data. */
const PROCEDURES = new Set([
  '… only some members serve TLS',
  '… belongs to a removed member',
  '… the last good copy …',
]);

function formatDenialItem([heading, cause, ...steps]: DenialCase): string {
  return `- **${heading}**<br>${addLinks([cause, ...listStepsBeyondDenial(heading, steps)].join(' '))}`;
}

function formatProcedure([heading, cause, ...steps]: DenialCase): string {
  return [`### ${heading}`, addLinks(cause), steps.map((step) => `- ${addLinks(step)}`).join('\n')].join('\n\n');
}

test('docs/operate/refused.md has each kind of denial, and what its message does not say', async () => {
  const parts = Object.entries(DENIALS).flatMap(([reason, denialKinds]) => {
    const { meaning = '', next = [] } = EXPLANATIONS.find((one) => one.reason === reason) ?? {};
    const items = denialKinds.filter(([heading]) => !PROCEDURES.has(heading)).map(formatDenialItem);
    const procedures = denialKinds.filter(([heading]) => PROCEDURES.has(heading)).map(formatProcedure);
    // The page's introduction links to the steps for break-glass.
    const overrides = next
      .filter((step) => !step.includes('etcd-guard.io/break-glass='))
      .map((step) => addLinks(step).replace('Override', '**Override**'));
    return [`## ${reason}`, meaning, items.join('\n'), ...overrides, ...procedures];
  });
  const made = parts.join('\n\n');
  expect(await readPart('operate/refused.md', /(?<=-->\n\n).*(?=\n\n## While)/s, made)).toBe(made);
});

test('docs/operate/refused.md leads from a lost node to the repairs, before its first section', async () => {
  const [introduction] = (await read('operate/refused.md')).split(/^## /m);
  expect(introduction).toContain('(../repair/README.md)');
});

test('each step that is selected for a page, or left out of it, is a step of explain', () => {
  const denialKinds = Object.values(DENIALS).flat();
  const selections = [
    ...Object.entries(STEPS_BEYOND_DENIAL).map(([heading, starts]) => ({
      starts,
      steps: denialKinds.filter(([one]) => one === heading).flatMap((kind) => kind.slice(2)),
    })),
    ...Object.entries(STEPS_IN_CONDITION).map(([reason, starts]) => ({
      starts,
      steps: FAILURE_REASONS[reason]?.slice(2) ?? [],
    })),
  ];
  const unknown = selections.flatMap(({ starts, steps }) =>
    starts.filter((start) => !steps.some((step) => step.startsWith(start))),
  );
  expect(unknown).toEqual([]);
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
