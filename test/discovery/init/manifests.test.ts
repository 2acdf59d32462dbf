import { expect, test } from 'vitest';
import { SETTINGS_BY_DISTRIBUTION } from '../../../src/discovery/init/distributions.ts';
import { buildStandInObjects } from '../../../src/discovery/init/stand-ins.ts';
import { readKustomization, readOwnObjects } from '../../deploy/manifests.ts';

test('deploy/control-plane is what init prints for kubeadm', () => {
  const plane = {
    distribution: 'kubeadm',
    nodes: ['a', 'b', 'c'],
    settings: SETTINGS_BY_DISTRIBUTION.kubeadm,
    addresses: {},
    obstacles: [],
  } as const;
  expect(readOwnObjects(readKustomization('control-plane'))).toEqual(buildStandInObjects(plane));
});
