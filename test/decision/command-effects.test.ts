import { globSync, readFileSync } from 'node:fs';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { EXPLANATIONS } from '../../src/cli/explain/reasons.ts';
import { REPLACEMENT_STEPS } from '../../src/cli/explain/replacement.ts';
import { decide } from '../../src/decision/decide.ts';
import { findUnannouncedEffects, listCommands, MENTIONS_DATA_LOSS } from './command-effects.ts';
import { scenes } from './random-situation.ts';
import { countCases } from '../fuzz/random.ts';

const ROOT = new URL('../../', import.meta.url);

const listFiles = (...patterns: readonly string[]) => globSync(patterns, { cwd: ROOT });
const read = (file: string) => readFileSync(new URL(file, ROOT), 'utf8');

describe('the check of printed commands', () => {
  test.each([
    'kubectl delete node NODE',
    'kubectl -n NS delete pod -l app=etcd',
    'kubectl delete pvc --all -n NS',
    'kubectl annotate pods --selector=app=etcd a=b',
    'kubectl get pods && kubectl cordon NODE',
    'kubectl taint node NODE a=b:NoExecute',
    'kubectl delete pvc PVC -n NS',
    'kubectl -n NS exec POD -- etcdctl del --prefix /',
    'kubectl -n NS exec POD -- rm -r /data',
  ])('finds %s', (command) => {
    expect(findUnannouncedEffects(`Run this:\n  ${command}`)).toHaveLength(1);
  });

  test('accepts a notice before the command, and not after it', () => {
    const [notice, command] = ['This affects all pods on the node.', '`kubectl taint node NODE a=b:NoExecute`'];
    expect(findUnannouncedEffects(`${notice} ${command}`)).toEqual([]);
    expect(findUnannouncedEffects(`${command} ${notice}`)).toHaveLength(1);
  });
});

describe('a command that reaches beyond its etcd cluster, or deletes data, is announced', () => {
  test.each(listFiles('test/decision/cases/*.txt', 'test/claims/cases.txt'))('in the messages of %s', (file) => {
    const outcomes = read(file).match(/(?<=^----\n)(?:.+\n)+/gm) ?? [];
    expect(outcomes).not.toEqual([]);
    expect(outcomes.flatMap(findUnannouncedEffects)).toEqual([]);
  });

  test('in what explain prints', () => {
    const steps = EXPLANATIONS.flatMap(({ meaning, denialKinds, next }) => [meaning, ...denialKinds.flat(), ...next]);
    expect([...steps, REPLACEMENT_STEPS.join('\n')].flatMap(findUnannouncedEffects)).toEqual([]);
  });

  const pages = listFiles(
    'docs/operate/{refused,operating,overrides,remove-etcd,guard-down}.md',
    'docs/protect/deletion-protection.md',
    'docs/runbooks/*.md',
  );
  test.each(pages)('in the same section of %s', (page) => {
    const sections = read(page).split(/^#+ /m);
    expect(sections.flatMap(findUnannouncedEffects)).toEqual([]);
  });

  test.each(listFiles('test/decision/cases/*.txt', 'test/claims/cases.txt'))('before suspend in %s', (file) => {
    const steps = read(file).match(/.+(?=\n {2}.*"suspend":true)/g) ?? [];
    expect(steps.filter((step) => !/keeps etcd running|etcd stops|mean to stop etcd/.test(step))).toEqual([]);
  });

  // This also finds the commands of messages that no text case shows. In the source, a notice may follow its command.
  test('in the source file that prints it', () => {
    const files = listFiles('src/{decision,status,webhook,claims,statefulsets}/**/*.ts');
    const sources = files.map((file) =>
      read(file)
        .replaceAll(/\/\*.*?\*\/|^\s*\/\/[^\n]*/gms, '')
        .replaceAll(/\$\{[^{}]*\}/g, 'VALUE'),
    );
    expect(sources.flatMap(listCommands).length).toBeGreaterThan(20);
    const withNoticesFirst = sources.map((source) => `${source.replaceAll(/kubectl|etcdctl|helm/g, '')}\n${source}`);
    expect(withNoticesFirst.flatMap(findUnannouncedEffects)).toEqual([]);
  });

  test('in random denials, where turning off the checks deletes data if the pod does not keep it', () => {
    let checked = 0;
    const property = fc.property(scenes, ({ situation, answers, proof }) => {
      const decision = decide({ ...situation, answers, proof });
      if (decision.kind !== 'deny') return;
      expect(findUnannouncedEffects(decision.message)).toEqual([]);
      if (situation.target.data.kind === 'retained' || situation.guards[0]?.membersRunOnNodes) return;
      for (const [step] of decision.message.matchAll(/.+\n {2}.*(?:break-glass=|"suspend":true)/g)) {
        checked += 1;
        expect(step).toMatch(MENTIONS_DATA_LOSS);
      }
    });
    fc.assert(property, { numRuns: countCases(2_000) });
    expect(checked).toBeGreaterThan(20);
  }, 600_000);
});
