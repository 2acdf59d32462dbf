import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { z } from 'zod';
import { DENIALS } from '../../../src/cli/explain/denials.ts';
import { explain } from '../../../src/cli/explain/explain.ts';
import { Arguments } from '../../../src/cli/options/arguments.ts';
import { EXPLAIN } from '../../../src/cli/options/explain.ts';
import { formatDenial } from '../../../src/text/denial.ts';
import { allowEverything } from '../../../src/webhook/admission/audit-mode.ts';
import { badRequest, denied, errored, type ReviewResponse } from '../../../src/webhook/admission/response.ts';
import { captureOutput } from '../capture-output.ts';

const REVIEW_ID = { uid: 'u1' };
const DENIAL = formatDenial({ why: ['No.'], next: [['override', 'kubectl annotate pod etcd-0']] });

/** Returns the reason that `etcd-guard explain` explains when these words are pasted after it. */
function explainPasted(words: string): string {
  const { streams, out, err } = captureOutput();
  const args = new Arguments(EXPLAIN, words.split(' '));
  explain(EXPLAIN.parse(args), streams);
  expect([...args.problems, err()]).toEqual(['']);
  return out().split(':')[0] ?? '';
}

function listLines({ response }: ReviewResponse): readonly string[] {
  return response.status?.message.split('\n') ?? [];
}

test.each(Object.keys(DENIALS))('a denial for %s ends with a line that explain accepts', (reason) => {
  for (const operation of ['delete', 'eviction'] as const) {
    const lines = listLines(denied(REVIEW_ID, { operation, message: DENIAL, reason }));
    expect(lines.slice(0, -1).join('\n')).toBe(DENIAL);
    expect(explainPasted(lines.at(-1) ?? '')).toBe(reason);
  }
});

test.each([
  ['InternalError', errored(REVIEW_ID, 'It failed.')],
  ['BadRequest', badRequest(REVIEW_ID, 'It failed.')],
])('a failed review names %s, and its warning in audit mode does so once', async (reason, body) => {
  expect(explainPasted(listLines(body).at(-1) ?? '')).toBe(reason);
  const audited = await allowEverything(() => ({ status: 200, body }))({}, { timeoutMs: 1, arrivedAtMs: 0 });
  expect(audited.body).toMatchObject({
    response: { warnings: [`etcd-guard (audit mode) would deny this request (${reason}): It failed.`] },
  });
});

test.each(['Locked', 'Locked.', '(Locked):', '[Locked]', 'reason:locked'])('explain accepts %s', (words) => {
  expect(explainPasted(words)).toBe('Locked');
});

const policySchema = z.object({
  spec: z.object({ validations: z.array(z.object({ message: z.string().optional(), messageExpression: z.string() })) }),
});

test.each([
  ['components/role-floor/policy.yaml', 'LeaderProtected'],
  ['80-deletion-protection.yaml', 'DeletionProtected'],
])('each message of the policy in %s names %s before any command', (path, reason) => {
  const file = new URL(`../../../deploy/webhook/${path}`, import.meta.url);
  const { validations } = policySchema.parse(parseAllDocuments(readFileSync(file, 'utf8'))[0]?.toJS()).spec;
  expect(validations).not.toEqual([]);
  for (const text of validations.flatMap(({ message, messageExpression }) => [
    messageExpression,
    ...(message ? [message] : []),
  ])) {
    const [beforeCommands = ''] = text.split(/kubectl|variables\.lift/);
    expect(explainPasted(/Reason: \S+/.exec(beforeCommands)?.[0] ?? 'none')).toBe(reason);
  }
});
