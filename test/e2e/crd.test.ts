import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { KubernetesObject } from '../../src/kubernetes/api/api.ts';
import { parseGuard, type GuardStatus } from '../../src/kubernetes/guards/guard-resource.ts';
import { parseMemberId } from '../../src/decision/member-id.ts';
import { waitForCrds } from '../harness/kubernetes/crds.ts';
import { startKubeApiserver, type KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import { KubeError, type KubeObject } from '../harness/kubernetes/kube-client.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';
import { DEFAULT_SPEC, FULL_SPEC, INVALID_SPECS } from '../kubernetes/guards/guard-resource-specs.ts';

const GUARDS = '/apis/etcd-guard.io/v1alpha1/namespaces/default/etcdguards';
const MANIFESTS = fileURLToPath(new URL('../../deploy/webhook/', import.meta.url));

const selector = { matchLabels: { app: 'etcd' } };

function guard(name: string, spec: unknown = { selector }): Readonly<Record<string, unknown>> {
  return {
    apiVersion: 'etcd-guard.io/v1alpha1',
    kind: 'EtcdGuard',
    metadata: { name, namespace: 'default' },
    spec,
  };
}

/** The API server's answer as the program gets it. */
function toKubernetesObject(object: KubeObject): KubernetesObject {
  const { metadata, ...rest } = object;
  const { uid = '', resourceVersion = '' } = metadata;
  return { ...rest, metadata: { ...metadata, uid, resourceVersion } };
}

describe('EtcdGuards on a real API server', () => {
  let api: KubeApiserver;
  let directory: TemporaryDirectory;

  beforeAll(async () => {
    [api, directory] = await Promise.all([startKubeApiserver(), createTemporaryDirectory('crd')]);
    const { exitCode, stderr } = await api.kubectl('apply', '-f', join(MANIFESTS, '10-crd.yaml'));
    if (exitCode !== 0) throw new Error(stderr);
    await waitForCrds(api);
  });

  afterAll(async () => {
    await api.stop();
    await directory.remove();
  });

  async function apply(object: unknown, ...args: readonly string[]): Promise<string> {
    const file = join(directory.path, 'object.json');
    await writeFile(file, JSON.stringify(object));
    const { exitCode, stdout, stderr } = await api.kubectl('apply', '-f', file, ...args);
    return exitCode === 0 ? stdout : stderr;
  }

  test('are tested on Kubernetes 1.30 in the project "oldest"', async ({ task }) => {
    const isOldest = (await api.admin.requestText('GET', '/version')).includes('"v1.30.');
    expect([task.file.projectName, isOldest]).not.toEqual(['oldest', false]);
  });

  test('have a CRD that is established and structural', async () => {
    const crd = await api.kubectl('get', 'crd', 'etcdguards.etcd-guard.io', '-o', 'json');
    expect(JSON.parse(crd.stdout)).toHaveProperty(
      'status.conditions',
      expect.arrayContaining([expect.objectContaining({ type: 'Established', status: 'True' })]),
    );
    // The API server reports schema problems in the condition NonStructuralSchema.
    expect(crd.stdout).not.toContain('NonStructural');
  });

  test('get their defaults', async () => {
    const minimal = await api.admin.create(GUARDS, guard('minimal'));
    expect(minimal.spec).toEqual({ selector, ...DEFAULT_SPEC });
    const partial = await api.admin.create(GUARDS, guard('partial', { selector, policy: { quorum: 'Warn' } }));
    expect(partial.spec?.['policy']).toEqual({ ...DEFAULT_SPEC.policy, quorum: 'Warn' });
  });

  test('keep every field', async () => {
    const full = await api.admin.create(GUARDS, guard('full', FULL_SPEC));
    expect(full.spec).toEqual(FULL_SPEC);
    expect(parseGuard(toKubernetesObject(full)).guard?.spec).toEqual(FULL_SPEC);
  });

  async function answerTo(spec: unknown): Promise<string> {
    const creating = api.admin.create(`${GUARDS}?dryRun=All`, guard('invalid', spec));
    return creating.then(() => 'created', String);
  }

  test.each(INVALID_SPECS.filter(({ cel }) => cel === undefined))('are refused with $name', async ({ spec, field }) => {
    const answer = await answerTo(spec);
    expect(answer).toContain('EtcdGuard.etcd-guard.io "invalid" is invalid: ');
    expect(answer).toContain(`${field}: `);
  });

  test.each(INVALID_SPECS.filter(({ cel }) => cel === true))(
    'are refused by CEL with $name',
    async ({ spec, field }) => {
      expect(await answerTo(spec)).toContain(`${field}: Invalid value`);
    },
  );

  test.each([
    { given: undefined, callers: ['Evictions', 'Controllers'] },
    { given: [], callers: [] },
    { given: ['kate'], callers: ['kate'] },
    { given: ['kate', 'Controllers'], callers: ['kate', 'Controllers'] },
  ])('keep the handOff callers of each server-side apply, starting from $given', async ({ given, callers }) => {
    const name = `applied-${callers.length}-${given?.length ?? 'default'}`;
    const applyWithHandOff = async (handOff: readonly string[] | undefined): Promise<unknown> => {
      const document = guard(name, { selector, ...(handOff && { policy: { handOff } }) });
      const asked = await api.kubectlWith(
        JSON.stringify(document),
        'apply',
        '--server-side',
        '--filename=-',
        '--output=jsonpath={.spec.policy.handOff}',
      );
      expect(asked).toMatchObject({ exitCode: 0 });
      return JSON.parse(asked.stdout);
    };
    expect(await applyWithHandOff(given)).toEqual(callers);
    for (const next of [['jane'], ['Controllers', 'jane'], [], ['Evictions']]) {
      expect(await applyWithHandOff(next)).toEqual(next);
    }
    expect(await applyWithHandOff(given)).toEqual(callers);
  });

  test('with a misspelt field are refused by kubectl, and pruned by the API server', async () => {
    const misspelt = guard('misspelt', { selector, policy: { quorom: 'Warn' }, polcy: {} });
    expect(await apply(misspelt)).toMatch(/unknown field .*quorom/);
    const { spec } = await api.admin.create(GUARDS, misspelt);
    expect(spec).toEqual({ selector, ...DEFAULT_SPEC });
  });

  async function putStatus(name: string, content: unknown): Promise<KubeObject> {
    const { metadata } = await api.admin.get(`${GUARDS}/${name}`);
    return api.admin.request('PUT', `${GUARDS}/${name}/status`, {
      ...guard(name, { selector: { matchLabels: { app: 'other' } } }),
      metadata,
      status: content,
    });
  }

  describe('their status', () => {
    const status: GuardStatus = {
      observedGeneration: 1,
      reason: 'NamespaceNotLabelled',
      leader: 'etcd-0',
      voters: 3,
      healthyVoters: 3,
      health: '3/3',
      quorum: 2,
      disruptionsAllowed: 1,
      members: [
        {
          pod: 'etcd-0',
          name: 'etcd-0',
          id: parseMemberId('2943212f5e2cf73'),
          role: 'Leader',
          health: 'Healthy',
          lag: 0,
        },
        { pod: 'etcd-1', health: 'Unknown' },
      ],
      disruptedPods: {
        '0f7fa6c9-6a0c-4b8f-9df0-2f1b1ef9c9a4': {
          pod: 'etcd-2',
          time: '2026-03-04T05:06:07.089123Z',
          by: 'kate',
          handOffTo: parseMemberId('f1a2'),
          reason: 'Spared',
        },
      },
      conditions: [
        {
          type: 'Reachable',
          status: 'True',
          observedGeneration: 1,
          lastTransitionTime: '2026-03-04T05:06:07Z',
          reason: 'Answered',
          message: 'All 3 members answer.',
        },
      ],
    };

    test('is written separately from the spec, and neither changes the other', async () => {
      const created = await api.admin.create(GUARDS, { ...guard('apart'), status });
      expect(created.status).toBeUndefined();
      const written = await putStatus('apart', { ...status, unheardOf: 1 });
      expect(written.status).toEqual(status);
      expect(written.spec?.['selector']).toEqual(selector);
      const changed = await api.admin.patch(`${GUARDS}/apart`, {
        spec: { members: { port: 2379 } },
        status: { leader: 'nobody' },
      });
      expect(changed.status).toEqual(status);
      const decoded = parseGuard(toKubernetesObject(changed)).guard;
      const { disruptedPods, ...shown } = status;
      expect(decoded).toMatchObject({ generation: 2, ledger: disruptedPods, status: shown });
    });

    test.each([
      ['an entry without a time', { disruptedPods: { a: { pod: 'a', by: 'b', reason: 'C' } } }],
      ['an entry with an invalid time', { disruptedPods: { a: { pod: 'a', by: 'b', reason: 'C', time: 'today' } } }],
      ['a member with an invalid health value', { members: [{ health: 'Fine' }] }],
      ['a decimal id', { members: [{ health: 'Healthy', id: '18446744073709551615' }] }],
    ])('is refused with %s', async (_, content) => {
      await api.apply(guard('refused'));
      const refused = putStatus('refused', content);
      await expect(refused).rejects.toBeInstanceOf(KubeError);
      await expect(refused).rejects.toMatchObject({ code: 422 });
    });

    test('is what kubectl get prints', async () => {
      await api.admin.create(GUARDS, guard('printed'));
      const lastCheckTime = new Date(Date.now() - 12 * 60_000).toISOString();
      await putStatus('printed', { ...status, lastCheckTime, mode: 'Audit' });
      const age = expect.stringMatching(/^\d+s$/);
      for (const kind of ['etcdguards', 'etcdguard', 'eg']) {
        const { stdout } = await api.kubectl('get', kind, 'printed');
        const rows = stdout.split('\n').map((line) => line.split(/ {2,}/));
        expect(rows).toEqual([
          ['NAME', 'LEADER', 'HEALTHY', 'QUORUM', 'DISRUPTIONS ALLOWED', 'AGE', 'REASON', 'LAST CHECK', 'MODE'],
          ['printed', 'etcd-0', '3/3', '2', '1', age, 'NamespaceNotLabelled', '12m', 'Audit'],
        ]);
      }
    });
  });

  test('are not in the category "all", so kubectl delete all skips them', async () => {
    await api.apply(guard('not-in-all'));
    const { stdout } = await api.kubectl('get', 'all', '-o', 'name');
    expect(stdout).toContain('service/kubernetes');
    expect(stdout).not.toContain('etcdguard');
  });

  test('are described by kubectl explain', async () => {
    const policy = await api.kubectl('explain', 'etcdguard.spec.policy');
    const text = policy.stdout.replaceAll(/\s+/g, ' ');
    expect(text).toContain('Every field has a default.');
    expect(text).toContain('raft entries');
    const port = await api.kubectl('explain', 'eg.spec.members.port');
    expect(port.stdout.replaceAll(/\s+/g, ' ')).toContain('--listen-client-urls');
  });
});
