import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { z } from 'zod';
import { findFreePort } from '../network/loopback.ts';
import { ManagedProcess } from '../processes/managed-process.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../processes/reaper.ts';
import { runProvider } from './provided.ts';
import { requireBinary } from './require-binary.ts';
import { until } from '../processes/until.ts';

const SCRIPT = 'prometheus.sh';
/** The script's exit code if there is no Prometheus. */
const NONE = 3;

export interface PrometheusOptions {
  /** The path of the server. By default, it comes from the PATH. */
  readonly binary?: string;
  /** The scrape_configs section of Prometheus' configuration. */
  readonly scrapeConfigs: readonly Readonly<Record<string, unknown>>[];
  /** Files of alerting and recording rules. */
  readonly ruleFiles?: readonly string[];
}

export interface Sample {
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

const answerSchema = z.object({
  data: z.object({
    result: z.array(
      z.object({
        metric: z.record(z.string(), z.string()),
        value: z.tuple([z.number(), z.string()]),
      }),
    ),
  }),
});

/** Returns the path of a Prometheus, and fetches one if needed. If there is none, the script prints the reason. */
export async function findPrometheusBinary(): Promise<string | undefined> {
  const { exitCode, stdout, stderr } = await runProvider(SCRIPT, [], true);
  if (exitCode === NONE) return undefined;
  if (exitCode !== 0) throw new Error(`${SCRIPT}: ${stderr}`);
  return stdout;
}

/** Starts a Prometheus on loopback with nothing in its database. */
export async function startPrometheus(options: PrometheusOptions): Promise<Prometheus> {
  const prometheus = options.binary ?? requireBinary('prometheus');
  const directory = await createTemporaryDirectory('prometheus');
  const config = join(directory.path, 'prometheus.yaml');
  await writeFile(
    config,
    stringify({
      global: {
        scrape_interval: '1s',
        scrape_timeout: '1s',
        evaluation_interval: '1s',
      },
      rule_files: options.ruleFiles ?? [],
      scrape_configs: options.scrapeConfigs,
    }),
  );
  const address = `127.0.0.1:${await findFreePort()}`;
  const url = `http://${address}`;
  try {
    const process = await ManagedProcess.start(
      prometheus,
      [
        `--config.file=${config}`,
        `--storage.tsdb.path=${join(directory.path, 'data')}`,
        `--web.listen-address=${address}`,
        '--log.level=warn',
      ],
      { ready: async () => (await fetch(`${url}/-/ready`)).ok },
    );
    return new Prometheus(url, process, directory);
  } catch (error) {
    await directory.remove();
    throw error;
  }
}

export class Prometheus {
  readonly url: string;
  readonly process: ManagedProcess;
  readonly #directory: TemporaryDirectory;

  constructor(url: string, process: ManagedProcess, directory: TemporaryDirectory) {
    this.url = url;
    this.process = process;
    this.#directory = directory;
  }

  /** conda-forge's build has no web pages, and Debian's has them only if its package is installed. */
  async hasWebPages(): Promise<boolean> {
    return (await fetch(this.url)).ok;
  }

  /** Evaluates an expression that returns an instant vector. */
  async query(expression: string): Promise<readonly Sample[]> {
    const parameters = new URLSearchParams({ query: expression });
    const response = await fetch(`${this.url}/api/v1/query?${parameters.toString()}`);
    if (!response.ok) throw new Error(`${expression}: ${await response.text()}`);
    const { data } = answerSchema.parse(await response.json());
    return data.result.map(({ metric, value }) => ({ labels: metric, value: Number(value[1]) }));
  }

  /** Repeats a query until its result satisfies the condition. By default, any sample does. */
  async waitFor(
    expression: string,
    condition: (samples: readonly Sample[]) => boolean = (samples) => samples.length > 0,
    timeoutMs = 20_000,
  ): Promise<readonly Sample[]> {
    const probe = async (): Promise<readonly Sample[] | undefined> => {
      const samples = await this.query(expression);
      return condition(samples) ? samples : undefined;
    };
    return until(`Prometheus answers ${expression}`, probe, { timeoutMs });
  }

  async stop(): Promise<void> {
    await this.process.kill();
    await this.#directory.remove();
  }
}
