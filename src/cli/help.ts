import { COMMANDS, type Option } from './options.ts';
import { wrapParagraph } from './table.ts';

const OVERVIEW = `etcd-guard protects etcd clusters on Kubernetes. It denies the deletion of the leader's pod, and of
any pod that the quorum needs.

Inspect (changes nothing):
  etcd-guard status [NAME]   show the state of each etcd cluster, and which pods can be deleted
  etcd-guard check POD       check whether POD can be deleted now, and why
  etcd-guard check node/NAME check whether the node can be drained now
  etcd-guard explain REASON  explain a reason, and what to do about it
  etcd-guard wait POD        wait until POD can be deleted, or is healthy

Set up (changes nothing):
  etcd-guard init [NAME]...  find etcd clusters, and print manifests to protect them

Act:
  etcd-guard handoff [POD]   transfer leadership away from POD, or from the current leader
  etcd-guard replace POD     replace the member in POD with a new one, on an empty volume
  etcd-guard restore NAME    restore all members from one member or a snapshot (stops etcd)

Other:
  etcd-guard serve           run the admission webhook
  etcd-guard completion SHELL
                             print a completion script for bash, zsh or fish
  etcd-guard --version       print the version
  etcd-guard help COMMAND    show a command's options, examples and exit codes

EtcdGuards are read from Kubernetes or, with --guards FILE (repeatable), from files.
If the program is installed as kubectl-etcd_guard, you can also run it as kubectl etcd-guard.
NO_COLOR=1 turns colours off.
`;

const WIDTH = 100;
const DESCRIPTION_COLUMN = 28;

/** Returns the `--help` text of a command, or the overview if the topic is not a command. */
export function formatHelp(topic: string | null): string {
  const command = COMMANDS.get(topic ?? '');
  if (command === undefined) return OVERVIEW;
  // The line `OPTIONS` in a command's help text is replaced by its list of options.
  return command.help.replace('OPTIONS\n', () => formatOptions(command.options));
}

function formatOptions(options: readonly Option[]): string {
  const sections = [
    { title: 'Options:', listed: options.filter(({ isForConnection }) => !isForConnection) },
    { title: 'Connection options (as in kubectl):', listed: options.filter(({ isForConnection }) => isForConnection) },
  ];
  return sections
    .filter(({ listed }) => listed.length > 0)
    .map(({ title, listed }) => `${title}\n${listed.map(formatOption).join('')}`)
    .join('\n');
}

function formatOption(option: Option): string {
  const { flags, repeatable, default: defaultValue } = option;
  const notes = [
    ...(repeatable === true ? ['repeatable'] : []),
    ...(defaultValue === undefined ? [] : [`default ${defaultValue}`]),
  ];
  const description = option.description.replaceAll('`', '');
  const [first = '', ...others] = description.split('\n');
  const firstWithNotes = notes.length === 0 ? first : `${first} (${notes.join(', ')})`;
  const lines = [firstWithNotes, ...others].flatMap((part) => wrapParagraph(part, WIDTH - DESCRIPTION_COLUMN));
  const flag = `  ${flags}`;
  const indented = lines.map((line) => `${' '.repeat(DESCRIPTION_COLUMN)}${line}\n`).join('');
  return flag.length >= DESCRIPTION_COLUMN
    ? `${flag}\n${indented}`
    : flag.padEnd(DESCRIPTION_COLUMN) + indented.trimStart();
}
