import { readdir, readFile, writeFile } from 'node:fs/promises';
import { describe, expect, it } from 'vitest';
import { EVENT_TYPES } from '../../../src/webhook/admission/events.ts';
import { explain } from '../../../src/cli/explain/explain.ts';
import { EXPLAINED, EXPLANATIONS } from '../../../src/cli/explain/reasons.ts';
import { REFUSALS } from '../../../src/cli/explain/refusals.ts';
import { GATE_STATES, LOCK_STATES, STATES, TROUBLES } from '../../../src/cli/explain/states.ts';
import { REASONS } from '../../../src/decision/situation.ts';
import { said } from '../said.ts';

const DOCS = new URL('../../../docs/reasons.md', import.meta.url);

const INTRODUCTION = `# Reasons

<!-- Made from src/cli/explain/reasons.ts by UPDATE_DOCS=1 npx vitest run --project unit test/cli/explain -->

What each reason means that answers, Events, conditions, metrics and logs give, and what to do about it.
On the command line: \`etcd-guard explain REASON\`. [decision.md](decision.md) has the rules themselves.

In the column REASON of \`kubectl get etcdguards\`, the gravest first:
${Object.keys(TROUBLES)
  .map((one) => `[${one}](#${one.toLowerCase()})`)
  .join(', ')}.`;

function bullets(steps: readonly string[]): string {
  return steps.map((step) => `- ${step}`).join('\n');
}

function page(): string {
  const parts = EXPLAINED.flatMap((reason) => [
    `## ${reason}`,
    ...EXPLANATIONS.filter((one) => one.reason === reason).flatMap(
      ({ outcome, means, cases, next }) => [
        `_${outcome}_`,
        means,
        cases.length > 0
          ? `- [What to do, by message](refused.md#${reason.toLowerCase()}).`
          : bullets(next),
      ],
    ),
  ]);
  return `${[INTRODUCTION, ...parts].join('\n\n')}\n`;
}

it('docs/reasons.md says the same', async () => {
  if (process.env['UPDATE_DOCS']) await writeFile(DOCS, page());
  expect(await readFile(DOCS, 'utf8')).toBe(page());
});

const REFUSED = new URL('../../../docs/refused.md', import.meta.url);

it('docs/refused.md says the same of each refusal', async () => {
  const parts = Object.entries(REFUSALS).flatMap(([reason, cases]) => {
    const { means = '', next = [] } = EXPLANATIONS.find((one) => one.reason === reason) ?? {};
    const each = cases.flatMap(([heading, cause, ...steps]) => [
      `### ${heading}`,
      cause,
      bullets(steps),
    ]);
    const overrides = next.map((step) =>
      step.replace(
        'Override',
        cases.length > 1 ? `**Override for any pod under ${reason}**` : '**Override**',
      ),
    );
    return [`## ${reason}`, means, ...each, ...overrides];
  });
  const made = parts
    .join('\n\n')
    .replaceAll(
      /see ([A-Z]\w+)/g,
      (_, reason: string) =>
        `see [${reason}](${reason in REFUSALS ? '' : 'reasons.md'}#${reason.toLowerCase()})`,
    );
  const text = (await readFile(REFUSED, 'utf8')).replace(
    /(?<=-->\n\n).*(?=## While)/s,
    () => `${made}\n\n`,
  );
  if (process.env['UPDATE_DOCS']) await writeFile(REFUSED, text);
  expect(await readFile(REFUSED, 'utf8')).toContain(`-->\n\n${made}\n\n## While`);
});

it("has a heading for each refusal of the decision's cases", async () => {
  const folder = new URL('../../decision/cases/', import.meta.url);
  const texts = await Promise.all(
    (await readdir(folder)).map((file) => readFile(new URL(file, folder), 'utf8')),
  );
  const refusals = [...texts.join('\n').matchAll(/^deny (\w+).*\n.*\nmessage: (.+)/gm)];
  expect(refusals.length).toBeGreaterThan(100);
  const without = refusals.filter(
    ([, reason = '', message = '']) =>
      !REFUSALS[reason]?.some(([heading]) =>
        new RegExp(`^${heading.replaceAll(/…|\b[A-Z]+\b/g, '.+')}`).test(
          message.replace('may lead', 'leads'),
        ),
      ),
  );
  expect(without.map(([all]) => all)).toEqual([]);
});

const LOCKS = new URL('../../../docs/locks.md', import.meta.url);

it('docs/locks.md has a line for each reason why a lock holds less than it looks', async () => {
  const [, table = ''] =
    /^\| condition \| not True \|.*\n((?:\|.*\n)+)/m.exec(await readFile(LOCKS, 'utf8')) ?? [];
  const rows = [...table.matchAll(/^\|[^|]*\| `(\w+)` \|/gm)].map(([, reason]) => reason);
  const fine = new Set(['Accepted', 'Warns', 'Enforced', 'Counted']);
  expect(new Set(rows)).toEqual(new Set(Object.keys(LOCK_STATES).filter((one) => !fine.has(one))));
});

it('knows every reason that a condition of an EtcdGuard can have, and no other', async () => {
  const files = [
    'status/cluster-status',
    'status/in-force',
    'status/cluster-snapshot',
    'status/losing',
    'status/weaknesses',
    'status/spec-acceptance',
    'cluster/guards/protection',
    'cluster/guards/unprotected-pods',
  ];
  const texts = await Promise.all(
    files.map((file) => readFile(new URL(`../../../src/${file}.ts`, import.meta.url), 'utf8')),
  );
  const found = texts
    .join('\n')
    .matchAll(
      /(?:reason: (?:whole \? )?|is(?:True|False|Unknown)\(\s*|reason \?\? |reason = |[/)]i?, )'(?<reason>[A-Z]\w+)'/g,
    );
  const reasons = new Set(Array.from(found, ({ groups }) => groups?.['reason']));
  expect(reasons).toEqual(new Set(Object.keys(STATES)));
});

const INJECTION = new URL('../../../docs/injection.md', import.meta.url);

it('docs/injection.md has a line for each of them', async () => {
  const [, table = ''] =
    /^\| status \| reason \| the member \|\n\|---.*\n((?:\|.*\n)+)/m.exec(
      await readFile(INJECTION, 'utf8'),
    ) ?? [];
  const rows = table.split('\n').flatMap((row) => row.split('|')[2]?.trim().split(', ') ?? []);
  expect(rows.toSorted()).toEqual(Object.keys(GATE_STATES).toSorted());
});

describe('every reason', () => {
  it.each([...REASONS, 'BadRequest', 'InternalError', ...Object.keys(EVENT_TYPES)])(
    '%s is explained, however it is written',
    (reason) => {
      const { streams, out, err } = said();
      expect(explain({ command: 'explain', reason: reason.toLowerCase() }, streams)).toBe(0);
      expect(err()).toBe('');
      expect(out()).toMatch(new RegExp(`^${reason}: .+\n\n.+\n(.+\n)*\nWhat to do\n  - .+`));
    },
  );

  it('stands in the list, once, or once for each thing that it is said of', () => {
    const { streams, out } = said();
    expect(explain({ command: 'explain', reason: null }, streams)).toBe(0);
    const listed = out()
      .split('\n')
      .slice(1)
      .map((line) => line.split(' ')[0]);
    expect(listed.slice(0, REASONS.length)).toEqual(REASONS);
    const times = Map.groupBy(EXPLANATIONS, ({ reason }) => reason);
    const several = [...times].filter(([, all]) => all.length > 1);
    expect(Object.fromEntries(several.map(([reason, all]) => [reason, all.length]))).toEqual({
      Suspended: 2,
      NotAMember: 2,
      Learner: 2,
      NamespaceNotLabelled: 2,
      WebhookNotRegistered: 2,
      NoLeader: 2,
      Accepted: 2,
    });
    expect(EXPLAINED).toEqual([...times.keys()]);
  });

  it('that a verdict and a pod’s condition have in common is explained for both', () => {
    const { streams, out } = said();
    expect(explain({ command: 'explain', reason: 'Learner' }, streams)).toBe(0);
    expect(out()).toMatch(
      /^Learner: allowed\n[^]+\n\nLearner: the pod is not Ready \(condition etcd-guard.io\/InSync\)\n/,
    );
  });

  it('that guards and locks have in common is explained for both', () => {
    const { streams, out } = said();
    expect(explain({ command: 'explain', reason: 'NamespaceNotLabelled' }, streams)).toBe(0);
    expect(out()).toMatch(
      /^NamespaceNotLabelled: .+ \(status of an EtcdGuard\)\n[^]+\n\nNamespaceNotLabelled: .+ \(status of an ExclusiveLock\)\n/,
    );
  });

  it('keeps its commands whole in a pipe', () => {
    const { streams, out } = said();
    explain({ command: 'explain', reason: 'LeaderProtected' }, streams);
    expect(out()).toMatch(/`kubectl exec .+ handoff POD -n NS --yes`/);
  });

  it('is a sentence or more, and fits a narrow terminal', () => {
    for (const { reason, means, next } of EXPLANATIONS) {
      const texts = [means, ...next];
      expect(texts.filter((text) => !/^([A-Z]|etcd).*[.>)"\w-]$/.test(text))).toEqual([]);
      const { streams, out } = said(40);
      explain({ command: 'explain', reason }, streams);
      expect(
        Math.max(
          ...out()
            .split('\n')
            .map(({ length }) => length),
        ),
      ).toBeLessThanOrEqual(40);
    }
  });
});

describe('what is no reason', () => {
  it.each([
    ['QuorumRisk', ' did you mean QuorumAtRisk or QuorumLost?'],
    ['leader', ' did you mean LeaderProtected or LeadershipMoved or NoLeader?'],
    ['Spard', ' did you mean Spared?'],
  ])('%s: the near ones are named', (reason, hint) => {
    const { streams, out, err } = said();
    expect(explain({ command: 'explain', reason }, streams)).toBe(2);
    expect(out()).toBe('');
    expect(err()).toBe(
      `etcd-guard: no reason is called '${reason}';${hint}\nTry: etcd-guard explain\n`,
    );
  });

  it('may be near none', () => {
    const { streams, err } = said();
    expect(explain({ command: 'explain', reason: 'xyzzy' }, streams)).toBe(2);
    expect(err()).toBe("etcd-guard: no reason is called 'xyzzy'\nTry: etcd-guard explain\n");
  });
});
