import type { ObjectReport } from '../../../src/cli/status/report.ts';

const KIND = {
  noun: 'lock',
  plural: 'locks',
  columns: ['LOCK', 'SELECTOR', 'EXCLUSIVE', 'MATCHED', 'UNTIL', 'IN FORCE'].map((title) => ({
    title,
  })),
};

/** A lock in force that lets nobody pass, and that nobody has counted yet. */
export function shownLock({
  title = 'default/lockred',
  cells = {},
  item,
}: Partial<Pick<ObjectReport, 'title' | 'item'>> & {
  readonly cells?: ObjectReport['cells'];
} = {}): ObjectReport {
  const [namespace = '', name = ''] = title.split('/');
  return {
    kind: KIND,
    title,
    cells: {
      selector: 'aura=red',
      exclusive: 'nobody',
      matched: '?',
      until: '',
      'in force': 'yes (Enforced)',
      ...cells,
    },
    item: item ?? {
      apiVersion: 'etcd-guard.io/v1alpha1',
      kind: 'ExclusiveLock',
      metadata: { name, namespace },
      spec: {},
      status: {},
    },
  };
}
