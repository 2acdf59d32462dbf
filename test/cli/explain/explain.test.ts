import { readdir, readFile } from 'node:fs/promises';
import { describe, expect, test } from 'vitest';
import { EVENT_TYPES } from '../../../src/webhook/admission/events.ts';
import { explain } from '../../../src/cli/explain/explain.ts';
import { EXPLAINED_REASONS, EXPLANATIONS } from '../../../src/cli/explain/reasons.ts';
import { DENIALS } from '../../../src/cli/explain/denials.ts';
import { GUARD_CONDITION_REASONS } from '../../../src/cli/explain/condition-reasons.ts';
import { REASONS } from '../../../src/decision/situation.ts';
import { captureOutput } from '../capture-output.ts';

test("has a heading for each refusal of the decision's cases", async () => {
  const folder = new URL('../../decision/cases/', import.meta.url);
  const texts = await Promise.all((await readdir(folder)).map((file) => readFile(new URL(file, folder), 'utf8')));
  const refusals = [...texts.join('\n').matchAll(/^deny (\w+).*\n.*\nmessage: (.+)/gm)];
  expect(refusals.length).toBeGreaterThan(100);
  const without = refusals.filter(
    ([, reason = '', message = '']) =>
      !DENIALS[reason]?.some(([heading]) =>
        new RegExp(`^${heading.replaceAll(/…|\b[A-Z]+\b/g, '.+')}`).test(message.replace('may lead', 'leads')),
      ),
  );
  expect(without.map(([all]) => all)).toEqual([]);
});

test('knows exactly the reasons that a condition of an EtcdGuard can have', async () => {
  const files = [
    'status/cluster-status',
    'status/in-force',
    'status/leftovers/overrides',
    'status/leftovers/replacement',
    'status/leftovers/restore',
    'status/mode',
    'status/guard-snapshot',
    'status/data-kept',
    'status/deleted-owners',
    'status/deletion-protection',
    'status/alarms',
    'status/held-rollout',
    'status/metrics-condition',
    'status/missing-credentials',
    'status/missing-service',
    'status/password-check',
    'status/weaknesses',
    'status/accepted-condition',
    'kubernetes/guards/protection',
    'kubernetes/guards/unprotected-pods',
    'status/data-only',
  ];
  const texts = await Promise.all(
    files.map((file) => readFile(new URL(`../../../src/${file}.ts`, import.meta.url), 'utf8')),
  );
  const found = texts
    .join('\n')
    .matchAll(
      /(?:reason: (?:whole \? )?|build(?:True|False|Unknown)Condition\(\s*|reason \?\? |reason = |[/)]i?, )'(?<reason>[A-Z]\w+)'(?!,\s+action:)/g,
    );
  const reasons = new Set(Array.from(found, ({ groups }) => groups?.['reason']));
  expect(reasons).toEqual(new Set(Object.keys(GUARD_CONDITION_REASONS)));
});

describe('every reason', () => {
  test.each([...new Set([...REASONS, 'BadRequest', ...Object.keys(EVENT_TYPES)])])(
    '%s is explained when given in lower case',
    (reason) => {
      const { streams, out, err } = captureOutput();
      expect(explain({ command: 'explain', reason: reason.toLowerCase() }, streams)).toBe(0);
      expect(err()).toBe('');
      expect(out()).toMatch(new RegExp(`^${reason}: .+\n\n.+\n(.+\n)*\nWhat to do\n  - .+`));
    },
  );

  test('is listed once for each kind of result that uses it', () => {
    const { streams, out } = captureOutput();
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
      NeedsSecrets: 2,
      Learner: 2,
      NamespaceNotLabelled: 2,
      WebhookNotRegistered: 2,
      NoLeader: 2,
      Accepted: 2,
    });
    expect(EXPLAINED_REASONS).toEqual([...times.keys()]);
  });

  test('that a verdict and a pod’s condition have in common is explained for both', () => {
    const { streams, out } = captureOutput();
    expect(explain({ command: 'explain', reason: 'Learner' }, streams)).toBe(0);
    expect(out()).toMatch(
      /^Learner: allowed\n[^]+\n\nLearner: the pod is not Ready \(condition etcd-guard.io\/InSync\)\n/,
    );
  });

  test('that EtcdGuards and locks have in common is explained for both', () => {
    const { streams, out } = captureOutput();
    expect(explain({ command: 'explain', reason: 'NamespaceNotLabelled' }, streams)).toBe(0);
    expect(out()).toMatch(
      /^NamespaceNotLabelled: .+ \(status of an EtcdGuard\)\n[^]+\n\nNamespaceNotLabelled: .+ \(status of an ExclusiveLock\)\n/,
    );
  });

  test('keeps its commands on one line when the output is piped', () => {
    const { streams, out } = captureOutput();
    explain({ command: 'explain', reason: 'LeaderProtected' }, streams);
    expect(out()).toMatch(/`kubectl exec .+ handoff POD -n NS --yes`/);
  });

  test('has steps that need only kubectl and name the namespace of their object', () => {
    const steps = EXPLANATIONS.flatMap(({ denialKinds, next }) => [...denialKinds.flat(), ...next]).join('\n');
    const commands = steps.match(/(?<=`)(kubectl|etcd-guard) [^`]+/g) ?? [];
    expect(commands.length).toBeGreaterThan(40);
    const failing = commands.filter(
      (command) =>
        command.startsWith('etcd-guard') ||
        (/\b(POD|MEMBER|NAME|GUARD|PVC|LOCK)\b/.test(command) && !command.includes(' -n NS')),
    );
    expect(failing).toEqual([]);
  });

  test('is explained in full sentences that fit a narrow terminal', () => {
    for (const { reason, meaning, next } of EXPLANATIONS) {
      const texts = [meaning, ...next];
      expect(texts.filter((text) => !/^([A-Z]|etcd).*[.>)"\w-]$/.test(text))).toEqual([]);
      const { streams, out } = captureOutput(40);
      explain({ command: 'explain', reason }, streams);
      expect(
        Math.max(
          ...out()
            .split('\n')
            .filter((line) => !/^ *(?:- )?\S*(?:`[^`]+`|https:)\S*$/.test(line))
            .map(({ length }) => length),
        ),
      ).toBeLessThanOrEqual(40);
    }
  });
});

describe('the steps that replace a member', () => {
  // Refusals, warnings and conditions send people to these for them.
  test.each(['QuorumAtRisk', 'DataInUse', 'ClaimTerminating'])('are printed with %s', (reason) => {
    const { streams, out } = captureOutput();
    explain({ command: 'explain', reason }, streams);
    expect(out()).toMatch(/steps below[^]+\nTo replace a member\n.+`etcd-guard replace POD -n NS`/);
  });

  test('are left out when no step refers to them', () => {
    const { streams, out } = captureOutput();
    explain({ command: 'explain', reason: 'LeaderProtected' }, streams);
    expect(out()).not.toContain('etcd-guard replace');
  });
});

describe('an unknown reason', () => {
  test.each([
    ['QuorumRisk', ' did you mean QuorumAtRisk or QuorumLost?'],
    ['leader', ' did you mean LeaderProtected or LeadershipMoved or RolloutHeldLeaderProtected?'],
    ['Spard', ' did you mean Spared?'],
  ])('%s gets suggestions of similar reasons', (reason, hint) => {
    const { streams, out, err } = captureOutput();
    expect(explain({ command: 'explain', reason }, streams)).toBe(2);
    expect(out()).toBe('');
    expect(err()).toBe(`etcd-guard: unknown reason '${reason}';${hint}\nTry: etcd-guard explain\n`);
  });

  test('gets no suggestion when no reason is similar', () => {
    const { streams, err } = captureOutput();
    expect(explain({ command: 'explain', reason: 'xyzzy' }, streams)).toBe(2);
    expect(err()).toBe("etcd-guard: unknown reason 'xyzzy'\nTry: etcd-guard explain\n");
  });
});
