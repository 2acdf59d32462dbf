import { execa } from 'execa';
import { inject } from 'vitest';
import { checkNodes } from '../../../src/cli/check/check-nodes.ts';
import { check } from '../../../src/cli/check/check.ts';
import { handOff } from '../../../src/cli/handoff/handoff.ts';
import { parseConfig, type Config } from '../../../src/cli/options.ts';
import { status } from '../../../src/cli/status/status.ts';
import type { CommandContext } from '../../../src/cli/context.ts';
import { wait } from '../../../src/cli/wait/wait.ts';
import { captureOutput } from '../../cli/capture-output.ts';
import type { CommandResult } from '../etcd/etcd-cluster.ts';

type Variables = Readonly<Record<string, string>>;

const { PATH, NODE_COMPILE_CACHE } = process.env;

/** Runs the built program with these variables. It inherits none that select a cluster or a proxy. */
export async function runProgram(
  args: readonly string[],
  environment: Variables = {},
  node = process.execPath,
): Promise<CommandResult> {
  const result = await execa(node, [inject('program'), ...args], {
    reject: false,
    timeout: 60_000,
    stripFinalNewline: false,
    extendEnv: false,
    env: { PATH, NODE_COMPILE_CACHE, ...environment },
  });
  return { exitCode: result.exitCode ?? -1, stdout: result.stdout, stderr: result.stderr };
}

/** Runs a CLI command in this process, without add-ons. That saves the second that the program takes to start. */
export async function runCommand(args: readonly string[], environment: Variables): Promise<CommandResult> {
  const { streams, out, err } = captureOutput();
  const exitCode = await run(parseConfig(args), { streams, environment, addOns: [] });
  return { exitCode, stdout: out(), stderr: err() };
}

function run(config: Config, around: CommandContext): Promise<number> {
  switch (config.command) {
    case 'status':
      return status(config, around);
    case 'check':
      return check(config, around);
    case 'check-nodes':
      return checkNodes(config, around);
    case 'wait':
      return wait(config, around);
    case 'handoff':
      return handOff(config, around);
    default:
      throw new Error(`only the program runs this: ${JSON.stringify(config)}`);
  }
}
