import { expect, test } from 'vitest';
import { guessEtcdSettings } from '../../../src/pods/etcd-config/settings.ts';
import { UNKNOWN_VALUE } from '../../../src/pods/etcd-config/environment.ts';

test('treats variables that expand exponentially as unknown', () => {
  const doubling = Array.from({ length: 20 }, (_, at) => ({
    name: `V${at + 1}`,
    value: `$(V${at})$(V${at})`,
  }));
  const env = [{ name: 'V0', value: 'x' }, ...doubling];
  const { getValue } = guessEtcdSettings({ name: 'etcd', env, args: ['--data-dir=$(V20)', '--name=a'] }, {}, new Map());
  expect([getValue('data-dir') === UNKNOWN_VALUE, getValue('name')]).toEqual([true, 'a']);
});

test('does not read a config file that is too long', () => {
  const container = {
    args: ['--config-file=/config/file'],
    volumeMounts: [{ name: 'config', mountPath: '/config' }],
  };
  const pod = { spec: { volumes: [{ name: 'config', configMap: { name: 'kv' } }] } };
  const parseWithComments = (comments: number) => {
    const file = `${'#\n'.repeat(comments)}listen-client-urls: http://0.0.0.0:2379`;
    return guessEtcdSettings({ name: 'etcd', ...container }, pod, new Map([['kv', { file }]])).unreadableConfigFile;
  };
  expect([parseWithComments(4_000), parseWithComments(9_000)]).toEqual([null, '/config/file']);
});

test.each([
  ['etcd --name=a # was --name=old --auto-tls', 'a'],
  ["# it's --auto-tls\netcd --name=a;# ETCD_NAME=old", 'a'],
  ['etcd\r\n\t# --name old\r\n', null],
  [`echo "step #1" 'step #2' $# \${#A} \\ #; etcd --name=a#b`, 'a#b'],
])('ignores only the comments in %j', (script, name) => {
  const { getValue, isOn } = guessEtcdSettings({ name: 'etcd', command: ['sh', '-c', script] }, {}, new Map());
  expect([getValue('name'), isOn('auto-tls')]).toEqual([name, false]);
});

test('does not read a script that only a comment names', () => {
  const command = ['sh', '-c', 'etcd --name=a # was /config/start.sh'];
  const container = { name: 'etcd', command, volumeMounts: [{ name: 'config', mountPath: '/config' }] };
  const pod = { spec: { volumes: [{ name: 'config', configMap: { name: 'kv' } }] } };
  const configMaps = new Map([['kv', { 'start.sh': 'etcd --name=old' }]]);
  expect(guessEtcdSettings(container, pod, configMaps).getValue('name')).toBe('a');
});
