import { expect, test } from 'vitest';
import { redactSpec } from '../../../src/addons/page/status-page.ts';

test('leaves the references to credentials out of a spec', () => {
  const open = {
    selector: { matchLabels: { app: 'etcd' } },
    suspend: true,
    members: { port: 2379, voters: 3, runOn: 'Nodes' },
    policy: { leader: 'HandOff' },
  };
  const hidden = { tls: { secretName: 'client' }, auth: { secretName: 'root' } };
  const spec = { ...open, members: { ...open.members, ...hidden }, inject: { files: [] } };
  expect(JSON.parse(JSON.stringify(redactSpec(spec)))).toEqual(open);
});

test('leaves users and groups out of a policy, and keeps all else', () => {
  const open = { leader: 'Deny', quorum: 'Warn', shutdown: 'Allow', deletionProtection: false, maxRaftLag: 5 };
  const policy = { ...open, exempt: ['jane'], handOff: ['Controllers', 'group:sre', 'john', 'Evictions'] };
  expect(redactSpec({ policy })).toHaveProperty('policy', { ...open, handOff: ['Controllers', 'Evictions'] });
});
