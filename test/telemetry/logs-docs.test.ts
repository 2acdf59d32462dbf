import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import type { Mode } from '../../src/webhook/admission/mode.ts';
import { createPodReviewHandler } from '../../src/webhook/admission/pod-handler.ts';
import { createLogger } from '../../src/telemetry/logger.ts';
import { Metrics } from '../../src/telemetry/metrics.ts';
import { FakeEtcd } from '../fakes/etcd.ts';
import { loadedGuard, createSource } from '../fakes/guards.ts';
import { deadlineReview, deleteReview, evictionReview, imageReview } from '../harness/guard/guard-process.ts';
import { NEVER_BUSY } from '../fakes/flow-control.ts';

const ROOT = join(import.meta.dirname, '../..');
const DOCS = readFileSync(join(ROOT, 'docs/reference/observability.md'), 'utf8');
const [CATALOG = '', OTHER_DECISIONS = ''] = readFileSync(join(ROOT, 'docs/dev/logs.md'), 'utf8').split(
  '\n## Decisions about other objects\n',
);
const PODS = ['etcd-0', 'etcd-1', 'etcd-2'];

function readSection(title: string): string {
  const [, section = ''] = DOCS.split(`\n### ${title}\n`);
  const [body = ''] = section.split(/\n#+ /);
  return body;
}

/** The rows of the tables in this text, cell by cell, without their heads. */
function parseRows(text: string): readonly (readonly string[])[] {
  return text
    .split('\n')
    .filter((line) => line.startsWith('| `') && !line.startsWith('| `msg` |'))
    .map((line) => line.split('|').map((cell) => cell.trim()))
    .map((cells) => cells.slice(1, -1));
}

function listQuoted(cell = ''): readonly string[] {
  return [...cell.matchAll(/`([^`]+)`/g)].map(([, text = '']) => text);
}

/** Each message that the program may log, with its levels; what is put in stands as `…`. */
function findLogCalls(source: string): readonly (readonly [string, string])[] {
  const calls = source.matchAll(/\b(?:log|warnings)\.(debug|info|warn|error)\(/g);
  return [...calls].flatMap(({ index, 0: begin, 1: level = '' }) => {
    const args = source.slice(index + begin.length, endOfCall(source, index + begin.length));
    const text = [...args.matchAll(/'([^']*)'|"([^"]*)"|`([^`]*)`/g)]
      .map(([, ...kinds]) => kinds.find((kind) => kind !== undefined) ?? '')
      .at(-1);
    return text === undefined ? [] : [[text.replaceAll(/\$\{[^}]*\}/g, '…'), level] as const];
  });
}

function endOfCall(source: string, from: number): number {
  let depth = 1;
  let at = from;
  for (; depth > 0 && at < source.length; at += 1) {
    if (source[at] === '(') depth += 1;
    if (source[at] === ')') depth -= 1;
  }
  return at - 1;
}

function collectLogCalls(): ReadonlyMap<string, ReadonlySet<string>> {
  const files = readdirSync(join(ROOT, 'src'), { recursive: true, encoding: 'utf8' });
  const found = new Map<string, Set<string>>();
  for (const file of files.filter((name) => name.endsWith('.ts'))) {
    for (const [message, level] of findLogCalls(readFileSync(join(ROOT, 'src', file), 'utf8'))) {
      found.set(message, (found.get(message) ?? new Set()).add(level));
    }
  }
  return found;
}

describe('the documentation of the log', () => {
  test("lists exactly the fields of a decision's log line", async () => {
    const fields = new Set<string>();
    const reviews: readonly (readonly [unknown, Parameters<typeof loadedGuard>[0]?, Mode?])[] = [
      [deleteReview('etcd-0')],
      [deleteReview('etcd-1', { dryRun: true })],
      [deleteReview('web-0')],
      [deleteReview('etcd-0'), { pods: PODS }, 'audit'],
      [imageReview('etcd-1')],
      [deadlineReview('etcd-1')],
      [evictionReview('etcd-0'), { pods: PODS, policy: { handOff: ['Evictions'] } }],
    ];
    for (const [review, guard = { pods: PODS }, mode = 'enforce'] of reviews) {
      const handle = createPodReviewHandler({
        ...NEVER_BUSY,
        guards: createSource(new FakeEtcd(PODS), loadedGuard(guard)),
        mode,
        metrics: new Metrics('test'),
        log: createLogger('debug', {
          write: (line) => {
            const logged: unknown = JSON.parse(line);
            for (const field of Object.keys(Object(logged))) fields.add(field);
          },
        }),
        recordEvent: () => undefined,
        nowMs: () => Date.now(),
        monotonicMs: () => performance.now(),
      });
      await handle(review, { timeoutMs: 10_000, arrivedAtMs: performance.now() });
    }
    const documented = parseRows(readSection('Decisions')).flatMap(([cell]) => listQuoted(cell));
    expect([...fields].toSorted()).toStrictEqual([...documented, 'level', 'time', 'msg'].toSorted());
  });

  const logged = collectLogCalls();
  const otherDecisions = parseRows(OTHER_DECISIONS).flatMap(([message, levels, , failure]) => [
    [message, levels],
    [failure, 'error'],
  ]);
  const rows = [...otherDecisions, ...parseRows(CATALOG)].map(([messages, levels = '']) => ({
    messages: listQuoted(messages),
    levels: levels.split(/\W+/),
  }));

  /** These have a section of their own. */
  const decisions = new Set(['decided', 'could not decide']);

  test('names the lines about decisions', () => {
    for (const message of decisions) expect(DOCS).toContain(`\`${message}\``);
  });

  test.each([...logged].filter(([message]) => !decisions.has(message)))(
    'names the line `%s`, with its level',
    (message, levels) => {
      const row = rows.find(({ messages }) => messages.includes(message));
      expect(row?.levels).toStrictEqual(expect.arrayContaining([...levels]));
    },
  );

  test('names no log line that does not exist', () => {
    const documented = rows.flatMap(({ messages }) => messages);
    expect(documented.filter((message) => !logged.has(message))).toStrictEqual([]);
  });
});
