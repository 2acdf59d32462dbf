import { readFileSync, writeFileSync } from 'node:fs';
import { expect, test, vi } from 'vitest';
import { decideClaim, ROWS, type ClaimSituation } from '../../src/claims/table.ts';
import { formatVerdict } from '../../src/claims/messages.ts';
import { getDenialCause } from '../../src/text/denial.ts';
import { findWrongCitations } from '../decision/citations.ts';
import { buildCluster, type Cluster } from '../decision/described-cluster.ts';
import { parse, type Description } from '../decision/dsl.ts';
import { PROMISE } from '../harness/guard/promises.ts';

const CASES = new URL('cases.txt', import.meta.url);
const PAGE = new URL('../../docs/dev/decision.md', import.meta.url);
const TABLE = /(^## PVCs\n[^|]*\| row \| reason \| .*\n\|[-|]+\|\n)(?:\|.*\n)*/m;

function buildSituation(cluster: Cluster, parsed: Description): ClaimSituation {
  const { target, ...rest } = cluster.situation;
  const { namespace, name, breakGlass, terminating } = target;
  const pods = [name, ...(parsed.words.get('sharedWith') ?? []).map((pod) => pod.name)];
  const claim = { namespace, name: `data-${name}`, breakGlass, terminating, pods };
  const noSignOfEtcd = target.noSignOfEtcd === true;
  const { dataRecord } = rest.pods.find((pod) => pod.name === name) ?? {};
  const isUnused = parsed.words.has('unused');
  const byRecord = {
    ...(dataRecord && { dataRecord }),
    ...(isUnused && { unused: true as const }),
    isVolumeLost: parsed.words.has('volumeLost'),
    ...(target.customOwner && { customOwner: target.customOwner }),
    ...(target.shutDown && { shutDown: true as const }),
    memberRemoved: parsed.words.has('markedRemoved'),
    ...(parsed.words.has('protected') && {
      protectedBy: { namespace, name: 'etcd', managedBy: null },
    }),
  };
  return {
    ...rest,
    pods: rest.pods.filter((pod) => !isUnused || pod.name !== name),
    claim: { ...claim, ...byRecord, hasNoVolume: false, dataAlreadyLost: false, noSignOfEtcd },
  };
}

/** What becomes of the claim of a described pod, by the words of test/decision/dsl.ts; `going` is the claim's. */
function getOutcome(description: string, isAuditMode = false): string {
  const parsed = parse(description);
  const cluster = buildCluster(parsed);
  const asked = buildSituation(cluster, parsed);
  let { answers, proof }: Pick<ClaimSituation, 'answers' | 'proof'> = asked;
  const steps: string[] = [];
  for (;;) {
    const decision = decideClaim({ ...asked, answers, proof, isAuditMode });
    if (decision.kind === 'ask') {
      steps.push('asked');
      answers = cluster.answers(cluster.leader);
    } else if (decision.kind === 'prove') {
      const { pods } = decision;
      steps.push(`proved ${pods.join(' ')}`);
      const given = [...cluster.proof(cluster.leader)].filter(([pod]) => pods.includes(pod));
      proof = new Map(given);
    } else {
      const { kind, reason, reserve } = decision;
      const { message, warnings } = formatVerdict(decision);
      const verdict = `${kind} ${reason}${reserve ? ' reserve' : ''}`;
      const warned = warnings.map((warning) => `warning: ${warning}`);
      const details = kind === 'deny' ? [`message: ${message}`] : warned;
      return [verdict, steps.join(', ') || 'asked nothing', ...details].join('\n');
    }
  }
}

test('decides each PVC deletion in cases.txt as the case expects', () => {
  const text = readFileSync(CASES, 'utf8');
  const decided = text.replaceAll(
    /^(delete .*)\n----\n(?:.+\n)+/gm,
    (_, description: string) => `${description}\n----\n${getOutcome(description)}\n`,
  );
  if (process.env['UPDATE_CASES']) writeFileSync(CASES, decided);
  expect(decided).toBe(readFileSync(CASES, 'utf8'));
});

/** The row that gave the case its verdict. There is none if protection or the operator changed the row's reason. */
function findDecidingRows({ description }: { readonly description: string }): readonly string[] {
  const spies = ROWS.map((row) => ({ row, spy: vi.spyOn(row, 'applies') }));
  try {
    const [kind, reason] = getOutcome(description).split(/\s/, 2);
    const matched = spies.filter(({ spy }) => spy.mock.results.some(({ value }) => value === true));
    return matched.filter(({ row }) => row.kind === kind && row.reason === reason).map(({ row }) => row.name);
  } finally {
    for (const { spy } of spies) spy.mockRestore();
  }
}

test('cases.txt cites the rows that decide its cases', () => {
  const paragraphs = readFileSync(CASES, 'utf8').split(/\n\n+/);
  const cases = paragraphs.map((paragraph) => ({
    comment: paragraph.match(/^#.*/gm)?.join('\n') ?? '',
    description: paragraph.match(/^delete .*/m)?.[0] ?? '',
  }));
  expect(findWrongCitations(cases, findDecidingRows)).toEqual([]);
});

test('in audit mode each case has the same verdict, and promises nothing', () => {
  const descriptions = readFileSync(CASES, 'utf8').match(/^delete .*/gm) ?? [];
  expect(descriptions.filter((description) => PROMISE.test(getOutcome(description))).length).toBeGreaterThan(5);
  for (const description of descriptions) {
    const audited = getOutcome(description, true);
    expect(audited.split('\n', 2)).toStrictEqual(getOutcome(description).split('\n', 2));
    expect(getDenialCause(audited)).not.toMatch(PROMISE);
  }
});

test('docs/dev/decision.md lists the rows of the PVC decision table', () => {
  const rows = ROWS.map(({ name, reason, when, kind }) => `| \`${name}\` | ${reason} | ${when} | ${kind} |\n`);
  const page = readFileSync(PAGE, 'utf8');
  const text = page.replace(TABLE, (_, head: string) => head + rows.join(''));
  if (process.env['UPDATE_DOCS']) writeFileSync(PAGE, text);
  expect(text).toContain(rows.join(''));
  expect(readFileSync(PAGE, 'utf8')).toBe(text);
});
