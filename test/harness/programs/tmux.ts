import { execa } from 'execa';
import { join } from 'node:path';
import { ManagedProcess } from '../processes/managed-process.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../processes/reaper.ts';
import { requireBinary } from './require-binary.ts';
import { until } from '../processes/until.ts';

export interface TmuxOptions {
  readonly columns: number;
  readonly rows?: number;
  /** The shell's environment, in addition to PATH. */
  readonly env?: Readonly<Record<string, string>>;
  /** The default is bash without start-up files. */
  readonly shell?: readonly string[];
}

/** A terminal of that size with a shell in it, whose prompt is `$ `. */
export class Tmux {
  readonly #server: ManagedProcess;
  readonly #directory: TemporaryDirectory;
  readonly #tmux: (...args: readonly string[]) => Promise<string>;

  private constructor(
    server: ManagedProcess,
    directory: TemporaryDirectory,
    tmux: (...args: readonly string[]) => Promise<string>,
  ) {
    this.#server = server;
    this.#directory = directory;
    this.#tmux = tmux;
  }

  static async start({ columns, rows = 24, env = {}, shell }: TmuxOptions): Promise<Tmux> {
    const binary = requireBinary('tmux');
    const directory = await createTemporaryDirectory('tmux');
    const socket = join(directory.path, 'socket');
    const own = {
      PATH: process.env['PATH'] ?? '',
      HOME: directory.path,
      LC_ALL: 'C.UTF-8',
      TERM: 'xterm-256color',
      PS1: '$ ',
      ...env,
    };
    const tmux = async (...args: readonly string[]): Promise<string> => {
      const words = ['-S', socket, '-f', '/dev/null', ...args];
      const { stdout } = await execa(binary, words, { env: own, extendEnv: false });
      return stdout;
    };
    // In the foreground, so that it ends with the tests.
    const server = await ManagedProcess.start(binary, ['-u', '-S', socket, '-f', '/dev/null', '-D'], {
      name: 'tmux',
      env: own,
    });
    const size = ['-x', String(columns), '-y', String(rows)];
    const command = shell ?? ['bash', '--noprofile', '--norc', '-i'];
    try {
      await until('tmux answers', async () => {
        await tmux('new-session', '-d', ...size, ...command);
        return true;
      });
    } catch (error) {
      await server.kill();
      await directory.remove();
      throw error;
    }
    const started = new Tmux(server, directory, tmux);
    await started.waitForScreen(/^\$ ?$/m);
    return started;
  }

  /** Returns the text on the screen, without trailing spaces and trailing empty lines. */
  async readScreen(): Promise<string> {
    return (await this.#tmux('capture-pane', '-p')).trimEnd();
  }

  /** Like `readScreen`, with colours as escape sequences. */
  async readColored(): Promise<string> {
    return (await this.#tmux('capture-pane', '-p', '-e')).trimEnd();
  }

  /** Returns the scrollback buffer and the screen. */
  async readScrollback(): Promise<string> {
    return (await this.#tmux('capture-pane', '-p', '-S', '-')).trimEnd();
  }

  /** Writes to this file whatever the terminal is sent from now on. */
  async record(file: string): Promise<void> {
    await this.#tmux('pipe-pane', `exec cat >'${file}'`);
  }

  /** A tmux variable of the pane, such as `cursor_flag`. */
  async readVariable(name: string): Promise<string> {
    return this.#tmux('display-message', '-p', `#{${name}}`);
  }

  /** Types the text without pressing Enter. */
  async type(text: string): Promise<void> {
    await this.#tmux('send-keys', '-l', '--', text);
  }

  /** Presses keys by their tmux names, such as `Enter`, `Tab` or `C-c`. */
  async press(...keys: readonly string[]): Promise<void> {
    await this.#tmux('send-keys', ...keys);
  }

  async run(command: string): Promise<void> {
    await this.type(command);
    await this.press('Enter');
  }

  async resize(columns: number, rows: number): Promise<void> {
    await this.#tmux('resize-window', '-x', String(columns), '-y', String(rows));
  }

  /** The screen, as soon as it matches. */
  async waitForScreen(pattern: RegExp, timeoutMs = 20_000): Promise<string> {
    let last = '';
    return until(
      `the terminal shows ${String(pattern)}`,
      async () => {
        last = await this.readScreen();
        return pattern.test(last) ? last : undefined;
      },
      { timeoutMs },
    ).catch((error: unknown) => {
      throw new Error(`${String(error)}; it shows:\n${last}`, { cause: error });
    });
  }

  async stop(): Promise<void> {
    await this.#tmux('kill-server').catch(() => undefined);
    await this.#server.kill();
    await this.#directory.remove();
  }
}
