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
  facts = {},
  item,
}: Partial<Pick<ObjectReport, 'title' | 'item'>> & {
  readonly facts?: ObjectReport['facts'];
} = {}): ObjectReport {
  const [namespace = '', name = ''] = title.split('/');
  return {
    kind: KIND,
    title,
    facts: {
      selector: 'aura=red',
      exclusive: 'nobody',
      matched: '?',
      until: '',
      'in force': 'yes (Enforced)',
      ...facts,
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
