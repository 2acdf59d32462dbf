import { describe, expect, test } from 'vitest';
import { collectImports, isOfProcesses, mapToNeededParts, NEEDS, readText, TEST_FILES } from './needs.ts';
import { findIncomplete, findMissingPart, NEEDS_ON_OLDEST, listNeeds } from './parts.ts';
import { MissingBinary } from '../programs/require-binary.ts';

describe('the table of parts', () => {
  test('has what a file requires itself, and what it requires through the harness', () => {
    expect(NEEDS['test/integration/terminal.test.ts']).toEqual(['etcd', 'etcdctl', 'tmux']);
    expect(NEEDS['test/e2e/claims.test.ts']).toEqual(['etcd', 'etcdctl', 'kube-controller-manager', 'kubernetes']);
  });

  test('lists no other tests, which need no parts', () => {
    // This file mentions parts, but does not use them.
    const own = 'test/harness/runner/parts.test.ts';
    const others = TEST_FILES.filter((file) => !isOfProcesses(file) && file !== own);
    expect(others.length).toBeGreaterThan(100);
    expect(mapToNeededParts(others)).toEqual({});
  });

  test('can be checked, since tests require their programs by literal name', () => {
    const unnamed = TEST_FILES.filter((file) => isOfProcesses(file))
      .flatMap((file) => [...collectImports(file)])
      .filter((file) => /(?<!function )requireBinary\((?!')/.test(readText(file)));
    // These tests build their own PATH from programs that every system has.
    expect([...new Set(unnamed)]).toEqual([
      'test/integration/deploy-scripts.test.ts',
      'test/integration/download.test.ts',
      'test/integration/prometheus-script.test.ts',
    ]);
  });
});

function lackTerminal(part: string): Promise<string | undefined> {
  return Promise.resolve(['tmux', 'fish'].includes(part) ? `no ${part}` : undefined);
}

function lackOldest(part: string): Promise<string | undefined> {
  return Promise.resolve(part === 'oldest kubernetes' ? 'none' : undefined);
}

describe('without a part', () => {
  test('a file that needs it is skipped, and everything it lacks is named', async () => {
    expect([...(await findIncomplete(listNeeds('test/integration/'), lackTerminal))]).toEqual([
      ['test/integration/completion.test.ts', 'no fish. no tmux'],
      ['test/integration/terminal.test.ts', 'no tmux'],
    ]);
    expect([...(await findIncomplete(listNeeds('test/e2e/webhook'), lackTerminal))]).toEqual([]);
  });

  test('each part is looked up once, and a shared cause is reported once', async () => {
    const asked: string[] = [];
    const files = await findIncomplete(listNeeds('test/e2e/'), (part) => {
      asked.push(part);
      return Promise.resolve(part.startsWith('kube') ? 'no Kubernetes' : undefined);
    });
    expect(new Set(asked).size).toBe(asked.length);
    expect(files.get('test/e2e/controllers.test.ts')).toBe('no Kubernetes');
  });

  test('files that run again on the oldest Kubernetes also need that version', async () => {
    const files = [...(await findIncomplete(NEEDS_ON_OLDEST, lackOldest)).keys()];
    expect(files).toEqual(NEEDS_ON_OLDEST.map(([file]) => file));
    expect(files.filter((file) => NEEDS[file]?.includes('kubernetes') !== true)).toEqual([]);
    const firstRun = await findIncomplete(listNeeds('test/e2e/'), lackOldest);
    expect(files.filter((file) => firstRun.has(file))).toEqual([]);
  });

  test.each(['kube-controller-manager', 'kube-scheduler'])('only Linux is told to fetch %s', (name) => {
    expect(new MissingBinary(name, 'linux').message).toContain('scripts/kubernetes.sh');
    expect(new MissingBinary(name, 'darwin').message).not.toContain('scripts/kubernetes.sh');
  });

  test('the message names the program that is not installed', async () => {
    expect(await findMissingPart('no-such-program')).toBe('no-such-program is not installed');
    expect(await findMissingPart('sh')).toBeUndefined();
  });
});
