/*
 * The API server's audit log records the URL of each request, which for `kubectl exec` has the command's arguments. It
 * may also record the command and the variables of a container that kubectl creates. This test reads the commands as
 * text. printed-commands.test.ts runs those that the program puts together.
 */
import { globSync } from 'node:fs';
import { expect, test } from 'vitest';
import { readPage } from '../harness/docs/pages.ts';
import { ROOT } from './manifests.ts';

const FILES = globSync(['*.md', 'docs/**/*.md', 'deploy/**/*.{md,txt,tpl,yaml,sh}', 'src/**/*.{ts,sh}'], { cwd: ROOT });

/** The arguments in which etcdctl takes a password. They count anywhere, since a page may say to add them to a command. */
const PASSWORD_ARGUMENT = /--user[= ](?:"\$\(.*\)"|[^\s`])*:\S+|--(?:new-user-)?password[= ]\S+|\buser add \S+:\S+/g;

/** A kubectl command that sends its arguments to a container, up to the end of its line, a backtick or a shell operator. */
const RECORDED_COMMAND = /\bkubectl\}? (?:-\S+ (?:[^-\s]\S* )?)*(?:exec|debug|run|set env) (?:(?! [|&]|; )[^`\n])*/g;

/** What the user's shell or the user fills in, and may be a password: a command's output, a variable or a placeholder. */
const FILLED_IN = /\$\(|\$[A-Za-z_]|\$\{[A-Z_]+\}|\bPASSWORD\b/;

function findLeaks(text: string): readonly string[] {
  const joined = text.replaceAll(/\\\n */g, '');
  const commands = joined.split('\n').flatMap((line) => {
    // The user's shell expands nothing in single quotes, so only the placeholder counts there.
    const unquoted = line.replaceAll(/(?<=[ =])'[^']*'/g, (quoted) =>
      /\bPASSWORD\b/.test(quoted) ? 'PASSWORD' : 'TEXT',
    );
    return unquoted.match(RECORDED_COMMAND) ?? [];
  });
  return [...(joined.match(PASSWORD_ARGUMENT) ?? []), ...commands.filter((command) => FILLED_IN.test(command))];
}

test('no command in the manual, the chart or the program puts a password into the audit log', () => {
  expect(FILES).toEqual(expect.arrayContaining(['docs/repair/README.md', 'deploy/chart/templates/NOTES.txt']));
  expect(FILES.flatMap((file) => findLeaks(readPage(file)).map((leak) => `${file}: ${leak}`))).toEqual([]);
});

test.each([
  '--user=root:"$(kubectl get secret SECRET -o json)"',
  'Add `--user root:secret` to the command.',
  'etcdctl --user=root --password=secret member list',
  'etcdctl user add reader:secret',
  'etcdctl user add reader --new-user-password secret',
  'kubectl exec POD -- env ETCDCTL_USER="root:$(cat FILE)" etcdctl member list',
  'kubectl -n NS exec POD -- sh -c "echo $new | etcdctl user passwd root"',
  "kubectl exec POD -n NS -- \\\n  sh -c 'ETCDCTL_USER=root:PASSWORD etcdctl member list'",
  'kubectl debug POD --env=ETCDCTL_PASSWORD="$password" --image=etcd',
  'kubectl --context=a run client --image=etcd --env=ETCDCTL_PASSWORD=PASSWORD',
])('%j is a leak', (text) => {
  expect(findLeaks(text)).not.toEqual([]);
});

test.each([
  `printf %s "$(cat FILE)" | kubectl exec -i POD -- sh -c 'ETCDCTL_USER=$(cat) "$@"' sh etcdctl member list`,
  'ETCDCTL_USER="root:$(cat FILE)" etcdctl member list',
  'kubectl exec POD -- etcdctl member list && echo "$(date)"',
  'etcd-guard restore NAME --user admin --password-file FILE',
])('%j is no leak', (text) => {
  expect(findLeaks(text)).toEqual([]);
});
