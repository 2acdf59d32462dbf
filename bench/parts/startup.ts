import { execa } from 'execa';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { createTemporaryDirectory } from '../../test/harness/processes/reaper.ts';
import type { Bench } from '../bench.ts';
import { Guard, type GuardOptions } from '../guard.ts';
import { none, noTarget, type PartResult } from '../result.ts';
import { median } from '../statistics.ts';

/** Measures start-up time, alternating with a Node process that does nothing. Neither is pinned to a processor. */
export async function measureStartup(bench: Bench): Promise<PartResult> {
  const { starts } = bench.options.lengths;
  const { guardOptions } = await bench.getStage();
  const ready: number[] = [];
  const bareNode: number[] = [];
  while (ready.length < starts) {
    const guard = await Guard.start(guardOptions);
    ready.push(guard.startMs);
    await guard.stop();
    const begin = performance.now();
    await execa(process.execPath, ['--eval', '0'], { env: guardOptions.env });
    bareNode.push(performance.now() - begin);
  }
  const { loaded, withKubernetesClient } = await listLoadedFiles(guardOptions);
  const [readyMs, bareNodeMs] = [median(ready), median(bareNode)];
  const rows = [
    // No target: even the ratio depends on the machine's disk and on the version of Node.
    noTarget({
      what: 'Time until it listens, relative to an empty Node.js script',
      measured: `${readyMs.toFixed(0)} ms`,
      against: `${bareNodeMs.toFixed(0)} ms for an empty script`,
      figure: readyMs / bareNodeMs,
    }),
    none({
      what: 'Files of the Kubernetes client that are loaded in file mode',
      measured: withKubernetesClient.length === 0 ? 'not loaded' : 'loaded',
      against: `${loaded.length} files loaded`,
      figure: withKubernetesClient.length,
    }),
  ];
  const figures = { startup: { readyMs, bareNodeMs } };
  return { rows, tables: [], figures, data: { ready, bareNode, loaded, withKubernetesClient } };
}

/** A method of that client. */
const KUBERNETES_CLIENT = 'makeApiClient';

async function listLoadedFiles(guardOptions: GuardOptions) {
  const directory = await createTemporaryDirectory('etcd-guard-bench');
  const list = join(directory.path, 'loaded');
  const guard = await Guard.start({
    ...guardOptions,
    env: { ...guardOptions.env, LOADED_MODULES_FILE: list },
    execArgv: ['--import', new URL('../log-loaded-modules.ts', import.meta.url).href],
  });
  await guard.stop();
  const urls = (await readFile(list, 'utf8')).split('\n');
  await directory.remove();
  const loaded = urls.filter((url) => url.startsWith('file:')).map((url) => fileURLToPath(url));
  const withKubernetesClient: string[] = [];
  for (const file of loaded) {
    const code = await readFile(file, 'utf8');
    if (code.includes(KUBERNETES_CLIENT)) withKubernetesClient.push(file);
  }
  return { loaded, withKubernetesClient };
}
