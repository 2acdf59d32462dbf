import { describe, expect, test } from 'vitest';
import { formatStatus } from '../../../src/cli/status/output.ts';
import { listObjects } from '../../../src/addons/locks/list-locks.ts';
import { ApiError } from '../../../src/kubernetes/api/api.ts';
import { FakeKubernetes } from '../../fakes/fake-kubernetes.ts';
import { lockObject } from './cluster/lock-objects.ts';

const NOW = Date.parse('2026-05-01T12:00:00Z');

function lockWithCondition(reason: string, status = 'True') {
  const condition = {
    type: 'InForce',
    status,
    reason,
    message: 'words',
    lastTransitionTime: '2026-05-01T11:00:00Z',
  };
  return { matched: 3, denials: 1, conditions: [condition] };
}

const HELD = { ...lockObject(), status: lockWithCondition('Enforced') };
const OTHERS = [
  {
    ...lockObject({ until: '2026-05-01T12:00:00Z' }, { name: 'over' }),
    status: lockWithCondition('Enforced'),
  },
  {
    ...lockObject({ exclusive: [] }, { name: 'unlabelled' }),
    status: lockWithCondition('NamespaceNotLabelled', 'False'),
  },
  lockObject({ until: '2027-01-01T00:00:00Z' }, { name: 'fresh' }),
  lockObject({ selector: {} }, { name: 'void' }),
  lockObject({}, { name: 'foreign', namespace: 'shop' }),
];

describe('the locks that status shows', () => {
  test('are those of the namespace, with whether each is in force', async () => {
    const locks = await listObjects(new FakeKubernetes(HELD, ...OTHERS), 'default', NOW);
    expect(formatStatus({ guards: [], addOnObjects: locks }, 'table')).toBe(
      `LOCK                SELECTOR  EXCLUSIVE                        MATCHED  UNTIL                 IN FORCE
default/lockred     aura=red  ServiceAccount default/jonny-op  3                              yes (Enforced)
default/over        aura=red  ServiceAccount default/jonny-op  3        2026-05-01T12:00:00Z  no (Expired)
default/unlabelled  aura=red  nobody                           3                              no (NamespaceNotLabelled)
default/fresh       aura=red  ServiceAccount default/jonny-op  ?        2027-01-01T00:00:00Z  ?
default/void        ?         nobody                           ?                              no (InvalidSpec)
`,
    );
    expect(await listObjects(new FakeKubernetes(...OTHERS), null, NOW)).toHaveLength(5);
  });

  test('are not in force in audit mode', async () => {
    const api = new FakeKubernetes({ ...lockObject(), status: lockWithCondition('AuditMode') });
    const [lock] = await listObjects(api, 'default', NOW);
    expect(lock?.cells['in force']).toBe('no (AuditMode)');
  });

  test('appear beside the items in JSON, and are left out when there are none', async () => {
    const locks = await listObjects(new FakeKubernetes(HELD), 'default', NOW);
    expect(JSON.parse(formatStatus({ guards: [], addOnObjects: locks }, 'json'))).toMatchObject({
      items: [],
      locks: [{ kind: 'ExclusiveLock', metadata: { name: 'lockred' }, status: { matched: 3 } }],
    });
    expect(JSON.parse(formatStatus({ guards: [], addOnObjects: [] }, 'json'))).toEqual({
      items: [],
    });
    expect(formatStatus({ guards: [], addOnObjects: locks }, 'name')).toBe('exclusivelock.etcd-guard.io/lockred\n');
  });

  test.each(['not-found', 'forbidden'] as const)('are empty when listing them fails with %s', async (code) => {
    const api = new FakeKubernetes();
    api.fault = () => new ApiError(code, 'went wrong');
    await expect(listObjects(api, 'default', NOW)).resolves.toEqual([]);
  });

  test('fail the command when the API server does not answer', async () => {
    const api = new FakeKubernetes();
    api.fault = () => new ApiError('timeout', 'went wrong');
    await expect(listObjects(api, 'default', NOW)).rejects.toThrow('went wrong');
  });
});
