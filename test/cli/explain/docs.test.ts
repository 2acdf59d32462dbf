import { readFile, writeFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { renderTable } from '../../../scripts/monitoring/tables.ts';
import { AUTO_PROTECT_REASONS } from '../../../src/cli/explain/auto-protect.ts';
import { EXPLAINED_REASONS, EXPLANATIONS } from '../../../src/cli/explain/reasons.ts';
import { DENIALS } from '../../../src/cli/explain/denials.ts';
import { REPLACEMENT_STEPS, SEE_REPLACEMENT_STEPS } from '../../../src/cli/explain/replacement.ts';
import {
  READINESS_GATE_REASONS,
  LOCK_CONDITION_REASONS,
  FAILURE_REASONS,
} from '../../../src/cli/explain/condition-reasons.ts';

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

function addLinks(text: string): string {
  return text
    .replaceAll(/docs\/(([\w-]+\.md)[#\w-]*)/g, '[$2]($1)')
    .replaceAll(SEE_REPLACEMENT_STEPS, '[steps](members.md)')
    .replaceAll(
      /see ([A-Z]\w+)/g,
      (_, reason: string) => `see ${linkTo(reason, reason in DENIALS ? 'refused.md' : 'reasons.md')}`,
    );
}

function linkTo(reason: string, page: string): string {
  return `[${reason}](${page}#${reason.toLowerCase()})`;
}

const TROUBLE_LINKS = Object.keys(FAILURE_REASONS).map((reason) => linkTo(reason, ''));

const INTRODUCTION = `# Reasons

<!-- Made from src/cli/explain by UPDATE_DOCS=1 npx vitest run --project unit test/cli/explain -->

etcd-guard gives a one-word reason in its admission responses, Events, conditions, metrics and logs. Search this page for
that word to see what it means and what to do about it. \`etcd-guard explain REASON\` prints the full explanation.

In the commands, replace words in capitals, such as NS and POD, with your own names.

| seen in | reasons |
|---|---|
| REASON of \`kubectl get etcdguards\`, the most severe first | ${TROUBLE_LINKS.join(', ')} |
| auto-protect's Events and alert | [${Object.keys(AUTO_PROTECT_REASONS).join(', ')}](auto-protect.md#an-etcd-cluster-is-not-protected) |`;

type Explanation = (typeof EXPLANATIONS)[number];

/** Other rows have only the first sentence of the meaning. For these, the rest is a limit or explains the next step. */
const EXPLAINED_IN_FULL = new Set([
  'CertificatesNotChecked',
  'DataNotPersistent',
  'ExemptCaller',
  'NoEtcdInName',
  'NotAsked',
  'NotInForceNotAsked',
  'UnverifiableAllowed',
  'VotersLost',
  'WouldDeny',
]);

const REASONS_ON_PAGE = EXPLAINED_REASONS.filter((reason) => !(reason in AUTO_PROTECT_REASONS));

function listExplanations(reason: string): readonly Explanation[] {
  return EXPLANATIONS.filter((one) => one.reason === reason);
}

/** A reason that several sources use appears once, under the first of them. */
function getSource(reason: string): string {
  return listExplanations(reason)[0]?.source ?? 'answers and Events';
}

/** Names the source only if it is not the one that the section's heading names. */
function formatOutcome({ reason, outcome }: Explanation): string {
  return outcome.replace(` (${getSource(reason)})`, '');
}

/** A row has no heading, so a reason's first row gets the anchor that links expect. */
function formatFirstCell(explanation: Explanation): string {
  const { reason } = explanation;
  return listExplanations(reason)[0] === explanation ? `<a id="${reason.toLowerCase()}"></a>${reason}` : reason;
}

function formatRow(explanation: Explanation): readonly string[] {
  const { reason, meaning, denialKinds, next } = explanation;
  const [firstSentence = ''] = meaning.split(/(?<=\.) /);
  const cells = [
    formatFirstCell(explanation),
    formatOutcome(explanation),
    EXPLAINED_IN_FULL.has(reason) ? meaning : firstSentence,
    denialKinds.length > 0 ? `See ${linkTo(reason, 'refused.md')}.` : addLinks(next.join('<br>')),
  ];
  return cells.map((cell) => cell.replaceAll('|', String.raw`\|`));
}

function formatSource(source: string): readonly string[] {
  const explanations = REASONS_ON_PAGE.filter((reason) => getSource(reason) === source).flatMap(listExplanations);
  return [
    `## In the ${source}`,
    renderTable(['reason', 'result', 'meaning', 'next step'], explanations.map(formatRow)),
  ];
}

test('docs/reasons.md says what explain says, or links to it', async () => {
  const parts = [...new Set(REASONS_ON_PAGE.map(getSource))].flatMap(formatSource);
  const made = `${[INTRODUCTION, ...parts].join('\n\n')}\n`;
  expect(await readPart('reasons.md', /.*/s, made)).toBe(made);
});

test('docs/reasons.md has exactly one anchor for each reason', async () => {
  const anchors = (await read('reasons.md')).toLowerCase().match(/(?<=<a id=")\w+/g) ?? [];
  expect(anchors.toSorted()).toEqual(REASONS_ON_PAGE.map((reason) => reason.toLowerCase()).toSorted());
});

test('docs/refused.md says what explain says about each refusal', async () => {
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
  expect(await readPart('refused.md', /(?<=-->\n\n).*(?=\n\n## While)/s, made)).toBe(made);
});

test('docs/auto-protect.md lists the reasons why an etcd cluster is not protected', async () => {
  const made = EXPLANATIONS.filter(({ outcome }) => outcome === 'not protected (auto-protect)')
    .map(({ reason }) => `\`${reason}\``)
    .join(', ');
  expect(await readPart('auto-protect.md', /(?<=-->\n\n).+/, made)).toBe(made);
});

test('docs/members.md replaces a member by the same commands, in the same order', async () => {
  const commands = /handoff|member remove|patch statefulset|set env|delete pvc|delete pod|member add/g;
  const [block = ''] = /```sh node.+?```sh add\n[^`]+/s.exec(await read('members.md')) ?? [];
  // The block `hold` is a variant of the one before it.
  const found = block
    .replace(/```sh hold.+?```/s, '')
    .replaceAll(/```sh .+/g, '')
    .match(commands);
  expect(found).toHaveLength(9);
  expect(found).toEqual(REPLACEMENT_STEPS.join('\n').match(commands));
});

test.each([
  ['POD has to wait', 'members.md'],
  ["… MEMBER doesn't answer", 'members.md'],
  ['… MEMBER has no pod', 'members.md'],
  ['etcd cluster NAME has no leader', 'repair.md#nodes-are-lost'],
  ['… Its node NODE is not Ready', 'repair.md#nodes-are-lost'],
  ["etcd-guard can't reach etcd cluster NAME", 'repair.md#nodes-are-lost'],
])('docs/refused.md leads from "%s", which a lost node causes, to %s', async (heading, link) => {
  const section = (await read('refused.md')).split(/^#+ /m).find((text) => text.startsWith(`${heading}\n`));
  expect(section).toContain(`(${link})`);
});

// Kubernetes deletes the pods of a deleted Node by itself, and the StatefulSet may not have recreated them yet.
test('the steps that replace a member tolerate a pod that is already gone', async () => {
  const sections = (await read('members.md')).match(/```sh node.+?\n##/gs) ?? [];
  expect(sections).toHaveLength(2);
  for (const steps of [...sections, REPLACEMENT_STEPS.join('\n')]) {
    const deletions = steps.match(/kubectl delete pod [^`&\n]+/g);
    expect.soft(deletions?.filter((command) => !command.includes('--ignore-not-found'))).toEqual([]);
  }
});

test.each([
  ['locks.md', LOCK_CONDITION_REASONS],
  ['injection.md', READINESS_GATE_REASONS],
])('docs/%s links to each reason of its conditions, and to no other', async (page, states) => {
  const links = (await read(page)).match(/\w+(?=\]\(reasons\.md#)/g);
  expect(new Set(links)).toEqual(new Set(Object.keys(states)));
});
