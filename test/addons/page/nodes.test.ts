import { describe, expect, test } from 'vitest';
import { groupByNode, renderNodeTable } from '../../../src/addons/page/nodes.ts';
import { buildObservation } from './observations.ts';

describe('nodes on the status page', () => {
  test('group the pods of several EtcdGuards, and take the most severe decision', () => {
    const spared = buildObservation({ nodes: true });
    const needed = buildObservation({
      name: 'other',
      prefix: 'other-',
      nodes: true,
      drain: { decision: 'deny', reason: 'QuorumAtRisk' },
    });
    const nodes = groupByNode([spared, needed]);
    expect(nodes.map(({ node, decision }) => `${node} ${decision}`)).toEqual([
      'node-0 deny',
      'node-1 deny',
      'node-2 deny',
    ]);
    expect(nodes[0]?.pods).toMatchObject([
      { guard: 'default/etcd', pod: 'etcd-0', reason: 'Spared' },
      { guard: 'default/other', pod: 'other-0', reason: 'QuorumAtRisk' },
    ]);
    expect(renderNodeTable(nodes, 'enforce').toString()).toContain('<code>QuorumAtRisk</code>');
  });

  test('have one verdict each, and name what holds up the drain', () => {
    const drain = { decision: 'deny', reason: 'QuorumAtRisk', message: 'It is needed.' } as const;
    const needed = buildObservation({ name: 'other', prefix: 'other-', voters: 1, nodes: true, drain });
    const table = renderNodeTable(groupByNode([buildObservation({ nodes: true }), needed]), 'enforce').toString();
    expect(table.match(/node-\d|\b(Yes|No)\b|default\/other|It is needed/g)?.join(', ')).toBe(
      'node-0, No, default/other, It is needed, node-1, Yes, node-2, Yes',
    );
  });

  test('are left out when no node is known', () => {
    expect(groupByNode([buildObservation()])).toEqual([]);
    expect(renderNodeTable([], 'enforce').toString()).not.toContain('Nodes');
  });
});
