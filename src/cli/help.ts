import { COMMANDS, type Option } from './options.ts';
import { wrapParagraph } from './table.ts';

const OVERVIEW = `etcd-guard keeps etcd pods from being deleted while they lead or are needed for the quorum.

Inspect (nothing is changed):
  etcd-guard status [NAME]   the state of each cluster, and how many members may go
  etcd-guard check POD       whether POD may be deleted now, and why
  etcd-guard check node/NAME whether the node can be drained now
  etcd-guard explain REASON  what a reason means, and what to do
  etcd-guard wait POD        wait until POD may be deleted, or is healthy

Set up (nothing is changed):
  etcd-guard init [NAME]...  find etcd clusters, and print manifests to protect them

Act:
  etcd-guard handoff [POD]   move leadership off POD, or off the current leader
  etcd-guard restore NAME    restore all members from one member or a snapshot

Run:
  etcd-guard serve           answer admission reviews
  etcd-guard completion SHELL
                             completion for bash, zsh or fish
  etcd-guard --version
  etcd-guard help COMMAND    options, examples and exit codes

EtcdGuards are read from the cluster or, with --guards FILE (repeatable), from files.
Installed as kubectl-etcd_guard, it also runs as kubectl etcd-guard ...
NO_COLOR=1 turns colours off.
`;

const WIDTH = 100;
const DESCRIPTION_COLUMN = 28;

/** Returns the `--help` text of a command, or the overview if the topic is not a command. */
export function formatHelp(topic: string | null): string {
  const command = COMMANDS.get(topic ?? '');
  if (command === undefined) return OVERVIEW;
  // The line `OPTIONS` in a command's help text is replaced by its list of options.
  return command.help.replace('OPTIONS\n', () => command.options.map(formatOption).join(''));
}

function formatOption(option: Option): string {
  const { flags, repeatable, default: defaultValue } = option;
  const notes = [
    ...(repeatable === true ? ['repeatable'] : []),
    ...(defaultValue === undefined ? [] : [`default ${defaultValue}`]),
  ];
  // Strip Markdown links and backticks.
  const description = option.description.replace(/\[([^\]]+)\]\([^)]+\)/g, '$1').replaceAll('`', '');
  const [first = '', ...others] = description.split('\n');
  const firstWithNotes = notes.length === 0 ? first : `${first} (${notes.join(', ')})`;
  const lines = [firstWithNotes, ...others].flatMap((part) => wrapParagraph(part, WIDTH - DESCRIPTION_COLUMN));
  const flag = `  ${flags}`;
  const indented = lines.map((line) => `${' '.repeat(DESCRIPTION_COLUMN)}${line}\n`).join('');
  return flag.length >= DESCRIPTION_COLUMN
    ? `${flag}\n${indented}`
    : flag.padEnd(DESCRIPTION_COLUMN) + indented.trimStart();
}
