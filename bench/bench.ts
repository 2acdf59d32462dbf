import { buildEarlierProgram } from '../test/harness/programs/earlier-program.ts';
import { LATEST_RELEASE } from '../test/harness/programs/releases.ts';
import { buildProgram } from '../test/harness/runner/built-program.ts';
import type { Options } from './options.ts';
import type { Processors } from './placement.ts';
import type { ByVersion } from './versions.ts';
import { ETCD_TIMES, setStage, SHOTS, type Stage } from './stage.ts';

/** What the parts share. */
export class Bench {
  readonly options: Options;
  readonly processors: Processors;
  readonly #started: Stage[] = [];
  #common: Promise<Stage> | null = null;
  #built: ReturnType<typeof buildProgram> | null = null;

  constructor(options: Options, processors: Processors) {
    this.options = options;
    this.processors = processors;
  }

  reportProgress(line: string): void {
    process.stderr.write(`${line}\n`);
  }

  /** Returns the warmed-up stage with three members that most parts share. */
  getStage(): Promise<Stage> {
    this.#common ??= this.createStage(3).then(async (stage) => {
      await this.warmUp(stage);
      return stage;
    });
    return this.#common;
  }

  /** Returns the path of main.js, which is built at the first call. */
  async getProgram(): Promise<string> {
    if (this.#built === null) this.reportProgress('building');
    this.#built ??= buildProgram();
    return (await this.#built).program;
  }

  /** Returns the path of main.js for this checkout and for its baseline, the latest release. */
  async getPrograms(): Promise<ByVersion<string>> {
    return { current: await this.getProgram(), released: await buildEarlierProgram(LATEST_RELEASE) };
  }

  /** Creates a separate stage for one part, which has to stop it. */
  async createStage(members: number): Promise<Stage> {
    const { processors } = this;
    const main = await this.getProgram();
    const reportProgress = (line: string): void => this.reportProgress(line);
    const stage = await setStage({ main, members, processors, reportProgress });
    this.#started.push(stage);
    return stage;
  }

  /** Runs everything once at full speed, so that V8 has compiled the hot code. */
  async warmUp(stage: Stage): Promise<void> {
    const ms = this.options.lengths.warmUpMs;
    this.reportProgress('warming up');
    const spared = (await stage.etcd.listFollowers()).length > 1;
    for (const name of SHOTS) {
      if (name === 'spared' && !spared) continue;
      await stage.load.measureRate([name], { connections: 32, ms });
      await stage.load.measureRate([name], { connections: 1, ms: ms / 4 });
    }
    for (const kind of ETCD_TIMES) await stage.measureEtcd(kind, { ms });
  }

  async stop(): Promise<void> {
    for (const stage of this.#started) await stage.stop();
    await (await this.#built)?.remove();
  }
}
