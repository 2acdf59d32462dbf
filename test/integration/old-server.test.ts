import { execa } from 'execa';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { expect, inject, onTestFinished, test } from 'vitest';
import { findFreePort } from '../harness/network/loopback.ts';
import { createTemporaryDirectory } from '../harness/processes/reaper.ts';

/** Starts `serve --auto-protect` against a server that answers only for its version. */
async function serve(version: { readonly status: number; readonly minor?: string }) {
  const paths: string[] = [];
  const server = createServer(({ url = '' }, response) => {
    paths.push(url);
    response.writeHead(url.startsWith('/version') ? version.status : 404).end(JSON.stringify({ minor: version.minor }));
  });
  const port = await findFreePort();
  await once(server.listen(port, '127.0.0.1'), 'listening');
  const directory = await createTemporaryDirectory('old-server');
  const kubeconfig = join(directory.path, 'kubeconfig');
  const settings = {
    clusters: [{ name: 'old', cluster: { server: `http://127.0.0.1:${port}` } }],
    contexts: [{ name: 'old', context: { cluster: 'old' } }],
    'current-context': 'old',
  };
  await writeFile(kubeconfig, JSON.stringify(settings));
  const flags = ['--listen=127.0.0.1:0', '--metrics-listen=127.0.0.1:0', `--kubeconfig=${kubeconfig}`];
  const replica = execa(process.execPath, [inject('program'), 'serve', '--auto-protect', ...flags], { reject: false });
  onTestFinished(async () => {
    replica.kill('SIGKILL');
    await replica;
    server.close();
    await directory.remove();
  });
  return { ended: Promise.resolve(replica), paths };
}

test('auto-protect does not start on a server older than 1.30, and names that minimum', async () => {
  const { ended, paths } = await serve({ status: 200, minor: '29+' });
  expect(await ended).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining('needs Kubernetes 1.30 or newer, and this cluster has 1.29'),
  });
  expect(paths).toEqual([expect.stringMatching(/^\/version/)]);
});

test.each([{ status: 200, minor: '30' }, { status: 200 }, { status: 403 }])(
  'it starts if the server answers %j',
  async (version) => {
    const { paths } = await serve(version);
    await expect.poll(() => paths.join(), { timeout: 30_000 }).toContain('/etcdguards');
  },
);
