import assert from 'node:assert/strict';
import { kubectl } from '../../driver/programs.ts';
import { findPrintedBlocks, Terminal } from '../../driver/terminal.ts';
import { awaitDenial, awaitHealthyVoters } from '../protection.ts';
import { keepingQuorum } from '../quorum.ts';
import type { Scenario, Stage } from '../scenario.ts';

const HALF_SWITCHED = 'only some members serve TLS';

const setVariables = ({ etcd }: Stage, ...variables: readonly string[]) =>
  kubectl('set', 'env', 'statefulset/etcd', '-n', etcd.namespace, ...variables);
const rollout = ({ etcd }: Stage, verb: string) => kubectl('rollout', verb, 'statefulset/etcd', '-n', etcd.namespace);

async function switchPeersToo(stage: Stage): Promise<void> {
  await keepingQuorum(stage, async () => {
    await setVariables(stage, 'SCHEME=https', 'ETCD_AUTO_TLS=true', 'ETCD_PEER_AUTO_TLS=true');
    const denial = await awaitDenial(stage, 'pod/etcd-1', HALF_SWITCHED);
    assert.deepEqual(findPrintedBlocks(denial), []);
    assert.match(denial, /Next: undo the rollout/);
    await stage.writer.awaitWrite();
    await rollout(stage, 'undo');
    await rollout(stage, 'status');
  });
}

/** It switches back too, because the writer has no TLS. */
async function switchClients(stage: Stage): Promise<void> {
  const terminal = new Terminal();
  for (const scheme of ['https', 'http']) {
    const urls = [
      `ETCD_LISTEN_CLIENT_URLS=${scheme}://0.0.0.0:2379`,
      `ETCD_ADVERTISE_CLIENT_URLS=${scheme}://$(ETCD_NAME).$(DOMAIN):2379`,
    ];
    await keepingQuorum(stage, async () => {
      await setVariables(stage, ...urls, `ETCD_AUTO_TLS=${scheme === 'https'}`);
      const commands = findPrintedBlocks(await awaitDenial(stage, 'pod/etcd-1', HALF_SWITCHED));
      assert.equal(commands.length, 3);
      for (const command of commands) await terminal.paste(command);
      await awaitHealthyVoters(stage, 3);
    });
  }
}

export const TLS_SWITCHES: readonly Scenario[] = [
  { name: 'tls-for-peers', run: switchPeersToo },
  { name: 'tls-for-clients', run: switchClients },
];
