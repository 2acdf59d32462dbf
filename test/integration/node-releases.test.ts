import { describe, expect, inject, test } from 'vitest';
import { runProgram } from '../harness/guard/command-line.ts';
import { deleteReview, guardFile, startGuard } from '../harness/guard/guard-process.ts';
import { findOtherNode } from '../harness/programs/other-node.ts';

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

describe('on a Node that is newer than all supported ones', () => {
  const script = "Object.defineProperty(process.versions, 'node', { value: '99.0.0' })";
  const environment = { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(script)}` };

  test('a command runs as usual, with a warning on stderr', async () => {
    expect(await runProgram(['version'], environment)).toStrictEqual({
      ...(await runProgram(['version'])),
      stderr: 'etcd-guard: warning: Node 99.0.0 is untested; if a command fails, use Node 22.19+, 24 or 26\n',
    });
  });

  test.each([
    ['completion', 'bash'],
    ['__complete', 'sta'],
  ])('%s prints no warning', async (...args) => {
    expect(await runProgram(args, environment)).toMatchObject({ exitCode: 0, stderr: '' });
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
