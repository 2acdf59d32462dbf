import { expect, inject, test } from 'vitest';
import { runProgram } from '../harness/command-line.ts';
import { deleteReview, guardFile, startGuard } from '../harness/guard-process.ts';
import { findOtherNode } from '../harness/other-node.ts';

const GUARDS = guardFile({
  apiVersion: 'etcd-guard.io/v1alpha1',
  kind: 'EtcdGuard',
  metadata: { name: 'etcd', namespace: 'default' },
  spec: { members: { addresses: { 'etcd-0': '127.0.0.1:1' } } },
});

test('names the Node versions that it needs when run on an unsupported one', async () => {
  expect(await runProgram(['status', '--guards=none'], {}, await findOtherNode(20))).toStrictEqual({
    exitCode: 2,
    stdout: '',
    stderr: expect.stringMatching(/^etcd-guard: needs Node 22\.19\+, 24 or 26, and this is 20\.[^\n]+\n$/),
  });
});

// Real members, and the commands, are in test/e2e/node-releases.test.ts.
test.each([22, 26] as const)('Node %i serves EtcdGuards from a file, with a self-signed certificate', async (line) => {
  const node = await findOtherNode(line);
  const guard = await startGuard({
    program: inject('program'),
    guards: GUARDS,
    selfSigned: true,
    node,
  });
  expect(await guard.review(deleteReview('etcd-0'))).toMatchObject({
    allowed: false,
    auditAnnotations: { guard: 'default/etcd', reason: 'Unverifiable' },
  });
  expect(await guard.readMetrics()).toContain(`node="v${line}.`);
  await guard.stop();
});
