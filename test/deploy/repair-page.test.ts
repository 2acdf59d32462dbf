// scripts/e2e-repairs.sh runs the blocks of docs/repair.md on a whole cluster. Here kubectl is a shell function, for
// what needs no cluster, and for states that are hard to bring about in one.
import { execa } from 'execa';
import { posix } from 'node:path';
import { expect, test } from 'vitest';
import { isBreakGlassActive } from '../../src/decision/rules/break-glass.ts';
import { readPage } from '../harness/installation-pages.ts';
import { readKustomization, findOnly, readOwnObjects } from './manifests.ts';
import { workload } from './pods.ts';

const BLOCKS = new Map(
  [...readPage('docs/repair.md').matchAll(/^```sh (\w+)\n(.+?)\n```$/gms)].map(([, name = '', block = '']) => [
    name,
    block,
  ]),
);
const SETTINGS = new Set(['setup', 'tls', 'login']);
const REPAIRS = [...BLOCKS.keys()].filter((name) => !SETTINGS.has(name));
const CHANGES = / (patch|delete|set env|annotate|member remove|compact|defrag|disarm) /;

/** Returns the block with these values filled in after its first line. */
function fillIn(name: string, values: string): string {
  return (BLOCKS.get(name) ?? '').replace('\n', `\n${values}\n`);
}

/**
 * Pastes the text into an interactive shell. `answers` are branches of a `case` on kubectl's arguments. Returns
 * kubectl's calls, and what the shell has printed.
 */
async function paste(text: string, answers = ''): Promise<{ calls: string; printed: string }> {
  const kubectl = `exec 3>&1 >&2
    kubectl() { echo "$*" >&3; case "$*" in ${answers} *spec.replicas*) echo 3 ;; *) false ;; esac; }`;
  const input = `${kubectl}\n${text}\necho "the shell is" open\n`;
  const { stdout, stderr } = await execa('bash', ['--norc', '--noediting', '-i'], {
    input,
    env: { HISTFILE: '/dev/null', PS1: '', PS2: '' },
    // Without the terminal of whoever runs the tests.
    detached: true,
  });
  expect(stderr).toContain('the shell is open');
  expect(stderr).not.toMatch(/syntax error|event not found/);
  return { calls: stdout, printed: stderr };
}

const SETUP = fillIn('setup', 'NS=etcd');

test.each(REPAIRS)('the block %s does nothing until its values are filled in', async (name) => {
  // As earlier blocks leave them. `rejoin` alone goes on with those of the block before it.
  const earlier = name === 'rejoin' ? '' : 'POD=etcd-0 VIA=etcd-1 LOST=(etcd-1 etcd-2) STAMP=1';
  const { calls, printed } = await paste(`${SETUP}\n${earlier}\n${BLOCKS.get(name)}`);
  expect(printed).toContain('STOPPED: fill in');
  expect(calls).toBe('');
});

test.each(REPAIRS)('the block %s does nothing in a shell without the setup', async (name) => {
  const { calls } = await paste(fillIn(name, 'NS=etcd POD=etcd-0 VIA=etcd-1 LOST=(etcd-1 etcd-2)'));
  expect(calls).toBe('');
});

const SURVIVOR = 'POD=etcd-2 LOST=(etcd-0 etcd-1)';
const ANSWERS = `*'exec etcd-2 '*'endpoint status'*) echo '"Revision" : 9' ;;`;
const PARALLEL = '*podManagementPolicy*) echo Parallel ;;';
const TERMINATING = "*' pvc '*) echo Bound2030-01-31T12:00:00Z ;;";

test.each([
  ['survivor', SURVIVOR, 'etcd-2 would lose its data', PARALLEL + ANSWERS + TERMINATING],
  ['survivor', SURVIVOR, 'etcd-2 would wait for etcd-0', ANSWERS],
  // etcdctl lacks the options for TLS, so a healthy member seems silent.
  ['survivor', SURVIVOR, 'etcd-0 answers', `${PARALLEL} *.ready*) echo true ;;`],
  [
    'survivor',
    SURVIVOR,
    'etcd-0 has more data than etcd-2',
    `${PARALLEL + ANSWERS} *.started*) echo true ;; *state.running*) echo files-1 ;; *' sh -c '* | *version) ;;
      *'snapshot status'*) echo '"Revision" : 10' ;;`,
  ],
  ['authority', 'DIR=/dev/null/new', 'etcd-0 would lose its data', TERMINATING],
  [
    'corrupt',
    'POD=etcd-2',
    'etcd-0 etcd-1 do not all answer with the same data_hash',
    `*'alarm list') echo CORRUPT ;; *'exec etcd-1 '*hashkv) echo 1 ;; *hashkv) echo 2 ;;`,
  ],
  ['nospace', 'VIA=etcd-0', 'repair the CORRUPT alarm', `*'alarm list') echo NOSPACE CORRUPT ;;`],
])('the block %s with %s stops in time: %s', async (name, values, cause, answers) => {
  const { calls, printed } = await paste(`${SETUP}\n${fillIn(name, values)}`, answers);
  expect(printed).toContain(`STOPPED: ${cause}`);
  expect(calls).not.toMatch(CHANGES);
});

/** Returns what the calls have done to claims: `set`, `delete` or `unset`, each with the claim. */
function listClaimChanges(calls: string): string[] {
  return [...calls.matchAll(/^.* (annotate|delete) .*pvc .*(data-etcd-\d)(.*)$/gm)].map(
    ([, verb, claim, rest = '']) => {
      if (verb === 'delete') return `delete ${claim}`;
      return `${rest.includes('break-glass=') ? 'set' : 'unset'} ${claim}`;
    },
  );
}

const SURVIVES = `${PARALLEL + ANSWERS} *phase*) echo Bound ;; *' patch '* | *' set env '* | *' annotate '*) ;;`;
const ONE_TRY = 'retry() { "$@"; }';

test('the block survivor sets break-glass only on the lost PVCs, and only for minutes', async () => {
  const { calls } = await paste(
    `${SETUP}\n${ONE_TRY}\n${fillIn('survivor', SURVIVOR)}`,
    `${SURVIVES} *' delete pvc '*) ;;`,
  );
  expect(listClaimChanges(calls)).toEqual(
    ['data-etcd-0', 'data-etcd-1'].flatMap((claim) => ['set', 'delete', 'unset'].map((change) => `${change} ${claim}`)),
  );
  const [, until = ''] = /break-glass-until=(\S+)/.exec(calls) ?? [];
  expect(isBreakGlassActive({ reason: 'any', until }, Date.now())).toBe(true);
  expect(isBreakGlassActive({ reason: 'any', until }, Date.now() + 3_600_000)).toBe(false);
});

test.each([
  ['fails', 'false'],
  ['is interrupted', 'kill -INT $BASHPID'],
])('break-glass is removed from a PVC whose deletion %s', async (_, deletion) => {
  const { calls } = await paste(
    `${SETUP}\n${ONE_TRY}\n${fillIn('survivor', SURVIVOR)}`,
    `${SURVIVES} *' delete pvc '*) ${deletion} ;;`,
  );
  expect(listClaimChanges(calls)).toEqual(['set data-etcd-0', 'delete data-etcd-0', 'unset data-etcd-0']);
  expect(calls).not.toContain('delete pod');
});

test('a step that is retried shows only its last error', async () => {
  const { printed } = await paste(
    `${SETUP}\nsleep() { :; }\nretry ctl etcd-0 version`,
    '*version) echo container not found >&2; false ;;',
  );
  expect(printed.match(/container not found/g)).toHaveLength(1);
});

test('the snapshot is saved where the pods of deploy/etcd can write', async () => {
  const { calls } = await paste(`${SETUP}\n${fillIn('snapshot', 'FROM=etcd-2')}`, ANSWERS);
  const [, name, file = ''] = /-c (\S+) -- etcdctl snapshot save (\S+)$/.exec(calls) ?? [];
  const { container } = workload(findOnly(readOwnObjects(readKustomization('etcd')), 'StatefulSet'));
  const writable = container.volumeMounts.filter(({ readOnly }) => readOnly !== true);
  expect(name).toBe(container.name);
  expect(writable.map(({ mountPath }) => mountPath)).toContain(posix.dirname(file));
});
