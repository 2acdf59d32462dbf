import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseEnv } from 'node:util';
import { z } from 'zod';
import { readKustomization, findOnly, readOwnObjects, ROOT } from '../../deploy/manifests.ts';
import { parseBytes, workload } from '../../deploy/pods.ts';

const PERCENTAGE = /--max-old-space-size-percentage=(\d+)/;

/**
 * Returns the image's variables for Node and malloc. The heap size is computed from the Deployment's memory limit,
 * because outside a container Node would compute it from the machine's memory.
 */
export function readContainerEnvironment(): Readonly<Record<string, string>> {
  const variables = parseEnv(readFileSync(join(ROOT, 'deploy/webhook/node.env'), 'utf8'));
  const options = variables['NODE_OPTIONS'] ?? '';
  const percentage = Number(PERCENTAGE.exec(options)?.[1]);
  if (!(percentage > 0)) throw new Error(`no share of the memory in NODE_OPTIONS: ${options}`);
  const heapMiB = Math.floor((readMemoryLimitMiB() * percentage) / 100);
  return {
    ...variables,
    NODE_OPTIONS: options.replace(PERCENTAGE, `--max-old-space-size=${heapMiB}`),
  };
}

/** Returns the flags for Node in the image's entrypoint. */
export function readContainerNodeFlags(): string[] {
  const entrypoint = /^ENTRYPOINT (\[.*\])$/m.exec(readFileSync(join(ROOT, 'Dockerfile'), 'utf8'))?.[1] ?? '[]';
  const words = z.array(z.string()).min(2).parse(JSON.parse(entrypoint));
  return words.filter((word) => word.startsWith('--'));
}

/** Returns the memory limit of the shipped Deployment. */
export function readMemoryLimitMiB(): number {
  return parseBytes(readResources().limits.memory) / 2 ** 20;
}

/** Returns the CPU request of the shipped Deployment. */
export function readCpuRequestMillicores(): number {
  const { cpu } = readResources().requests;
  return cpu.endsWith('m') ? Number.parseInt(cpu, 10) : Number(cpu) * 1_000;
}

function readResources() {
  return workload(findOnly(readOwnObjects(readKustomization('webhook')), 'Deployment')).container.resources;
}
