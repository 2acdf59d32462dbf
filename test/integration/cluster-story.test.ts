import { execa } from 'execa';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { ROOT } from '../deploy/manifests.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';

const LAST_WORDS = 'SyntaxError: Unexpected identifier';
const TIMEOUT_S = 2;

let scratch: TemporaryDirectory;

beforeEach(async () => {
  scratch = await createTemporaryDirectory('cluster-story');
});

afterEach(async () => {
  await scratch.remove();
});

/** Waits for what never comes, in a cluster with this pod: its namespace, name, state and restarts. */
async function waitBeside(pod: string) {
  const kubectl = join(scratch.path, 'kubectl');
  await writeFile(
    kubectl,
    `#!/usr/bin/env bash\ncase "$*" in\n'get pods -A '*) echo '${pod}' ;;\nlogs*) echo "${LAST_WORDS} ($*)" ;;\nesac\n`,
    { mode: 0o755 },
  );
  const script = [
    'set -euo pipefail',
    `root='${ROOT}' kubectl=('${kubectl}') story_timeout=${TIMEOUT_S}`,
    '. "$root/scripts/lib/cluster-story.sh"',
    'story_until etcd false',
  ].join('\n');
  const { exitCode, stderr } = await execa('bash', ['-c', script, 'story'], { reject: false });
  return { exitCode, stderr };
}

describe('a wait on a cluster', () => {
  test.each([
    ['etcd-guard', 'etcd-guard-7d9', '2'],
    ['etcd', 'etcd-0', '0 11'],
  ])('stops when a pod of %s crash-loops, and prints its last log lines', async (ns, pod, n) => {
    const { exitCode, stderr } = await waitBeside(`${ns}|${pod}|CrashLoopBackOff|${n}`);
    expect(exitCode).toBe(1);
    expect(stderr).toContain(`story: the last log lines of ${pod}:\n${LAST_WORDS} (logs -n ${ns} ${pod} `);
    expect(stderr).toContain(`${pod} is in a crash loop; giving up on waiting for etcd`);
  });

  test.each([
    ['has crashed once', 'etcd|etcd-0|CrashLoopBackOff|1'],
    ['has restarted often but is running', 'etcd|etcd-0||5'],
    ['belongs to another namespace', 'shop|etcd-0|CrashLoopBackOff|5'],
  ])('continues despite a pod that %s', async (_, pod) => {
    const { exitCode, stderr } = await waitBeside(pod);
    expect(exitCode).toBe(1);
    expect(stderr).toContain(`waited ${TIMEOUT_S} s for etcd`);
  });
});

test("prints kubectl's log lines, but leaves them out of the output that a step checks", async () => {
  const logLine = 'E0102 03:04:05.678901   16526 websocket.go:296] Unknown stream id 1, discarding message';
  const kubectl = join(scratch.path, 'kubectl');
  await writeFile(kubectl, `#!/bin/sh\necho '${logLine}' >&2\necho 'Warning: slow' >&2\necho value\n`, { mode: 0o755 });
  const script = [
    'set -euo pipefail',
    `root='${ROOT}' kubectl=('${kubectl}')`,
    '. "$root/scripts/lib/cluster-story.sh"',
    'story_run exec etcd-0',
    'echo "$story_output" >&2',
  ].join('\n');
  const { stdout: printed, stderr: checked } = await execa('bash', ['-c', script, 'story']);
  expect(printed).toContain(logLine);
  expect(checked).toBe('Warning: slow\nvalue');
});

async function runStory(kubectl: string, ...steps: readonly string[]) {
  // A shell function won't do: bash 3.2 would pass it the IFS of the `read` that takes its output.
  await writeFile(join(scratch.path, 'kubectl'), `#!/bin/sh\n${kubectl}\n`, { mode: 0o755 });
  const script = [
    'set -euo pipefail',
    `root='${ROOT}' kubectl=(./kubectl)`,
    '. "$root/scripts/lib/cluster-story.sh"',
    ...steps,
  ].join('\n');
  return execa('bash', ['-c', script, 'story'], { reject: false, cwd: scratch.path });
}

test('prints commands that a shell reads as the same arguments', async () => {
  const { stdout } = await runStory(
    `printf '[%s]' "$@"`,
    `shown="$(story_show exec 'up{job="a"} > 0' "it's" '' '$HOME' | sed -n 's|^. kubectl|./kubectl|p')"`,
    'eval "$shown"',
  );
  expect(stdout).toBe(`[exec][up{job="a"} > 0][it's][][$HOME]`);
});

test.each([
  ['is ready once its old pods are gone', '', 0],
  ['is not ready while an old pod is terminating', '2030-01-31T12:00:00Z', 1],
])('etcd-guard %s', async (_, deletionTimestamp, expected) => {
  const kubectl = `case "$*" in
    'get deployment'*) echo '3|3|2|2|2|2' ;;
    *deletionTimestamp*) echo '${deletionTimestamp}' ;;
    *caBundle*) echo bundle ;;
  esac`;
  expect(await runStory(kubectl, 'story_guard_is_ready')).toMatchObject({ exitCode: expected, stderr: '' });
});
