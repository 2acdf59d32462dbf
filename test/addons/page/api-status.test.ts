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
