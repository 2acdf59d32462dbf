import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { runProgram } from '../harness/guard/command-line.ts';
import { createTemporaryDirectory } from '../harness/processes/reaper.ts';
import { answerWith, FakeApiServer, object } from '../kubernetes/api/fake-api-server.ts';

test('init asks for gzip, and reads a page of pods that is larger than its heap', async () => {
  const [directory, server] = await Promise.all([createTemporaryDirectory('pods'), FakeApiServer.start()]);
  onTestFinished(() => server.stop());
  onTestFinished(() => directory.remove());
  const spec = { containers: [{ name: 'web', image: 'web', env: [{ name: 'DATA', value: 'x'.repeat(140_000) }] }] };
  const pods = Array.from({ length: 500 }, (_, index) => ({ ...object(`web-${index}`, 1), spec }));
  server.enqueue(answerWith(200, { kind: 'PodList', metadata: {}, items: pods }));
  await server.access(directory.path);
  const environment = { KUBECONFIG: join(directory.path, 'kubeconfig'), NODE_OPTIONS: '--max-old-space-size=64' };
  expect(await runProgram(['init'], environment)).toMatchObject({ exitCode: 4 });
  expect(server.requests).toMatchObject([{ headers: { 'accept-encoding': 'gzip' } }]);
});

// Only root can delay a TCP handshake, so this test reads Node's setting.
test("the program waits a second for a connection before it tries the host's next address", async () => {
  const probe = `import net from 'node:net';
    process.on('exit', () => console.error(net.getDefaultAutoSelectFamilyAttemptTimeout()));`;
  const NODE_OPTIONS = `--import=data:text/javascript,${encodeURIComponent(probe)}`;
  expect(await runProgram(['--version'], { NODE_OPTIONS })).toMatchObject({ stderr: '1000\n' });
});
