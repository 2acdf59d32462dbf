import type { Command } from './arguments.ts';

const SHELLS = ['bash', 'zsh', 'fish'] as const;

/** `etcd-guard completion` */
export const COMPLETION = {
  help: `Usage: etcd-guard completion bash|zsh|fish

Prints a shell completion script. It completes commands, options and their values, and the names of
EtcdGuards and pods. Names are looked up in the cluster or the files that you have selected earlier
on the command line.

Examples:
  # bash: for this shell; for every shell, add it to ~/.bashrc
  source <(etcd-guard completion bash)

  # zsh: for this shell; for every shell, add it to ~/.zshrc after compinit
  source <(etcd-guard completion zsh)

  # fish: for every shell
  etcd-guard completion fish > ~/.config/fish/completions/etcd-guard.fish

  # kubectl 1.26 and newer: complete kubectl etcd-guard, too. ~/.local/bin must be in your PATH.
  mkdir -p ~/.local/bin
  file=~/.local/bin/kubectl_complete-etcd_guard
  printf '#!/bin/sh\\nexec kubectl etcd-guard __complete "$@"\\n' > "$file"
  chmod +x "$file"

Exit codes: 0 success, 2 wrong usage.
`,
  options: [],
  positional: {
    choices: SHELLS,
    missingMessage: 'the name of a shell is missing: bash, zsh or fish',
  },
  parse({ positionals: [word], problems }) {
    const shell = SHELLS.find((candidate) => candidate === word);
    if (word !== undefined && shell === undefined) {
      problems.push(`no completion for '${word}'; the shells are ${SHELLS.join(', ')}`);
    }
    return { command: 'completion' as const, shell: shell ?? 'bash' };
  },
} satisfies Command;
