import { execa } from 'execa';

export async function readEtcdVersion(program: string): Promise<string> {
  const { stdout } = await execa(program, ['--version']);
  return /etcd Version: (\S+)/.exec(stdout)?.[1] ?? stdout;
}
