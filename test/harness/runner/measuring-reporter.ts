import { writeFileSync } from 'node:fs';
import { relative } from 'node:path';
import type { Reporter, TestModule, Vitest } from 'vitest/node';
import type { Measurement } from './measurements.ts';

/** Writes the measurements to the file in `--outputFile.measurements`. The JSON report lacks imports, hooks and projects. */
// oxlint-disable-next-line import/no-default-export -- Vitest loads a reporter's default export
export default class MeasuringReporter implements Reporter {
  #path: string | undefined;

  onInit({ config: { outputFile } }: Vitest): void {
    this.#path = typeof outputFile === 'object' ? outputFile['measurements'] : undefined;
  }

  onTestRunEnd(modules: readonly TestModule[]): void {
    if (this.#path !== undefined) writeFileSync(this.#path, JSON.stringify(modules.map(measure)));
  }
}

function measure(module: TestModule): Measurement {
  const { setupDuration, collectDuration, duration } = module.diagnostic();
  return {
    project: module.project.name,
    file: relative(module.project.config.root, module.moduleId),
    seconds: (setupDuration + collectDuration + duration) / 1_000,
    tests: [...module.children.allTests()].length,
  };
}
