import { expect, test } from 'vitest';
import { onlyIdles } from '../../src/pods/idle.ts';

test.each<[readonly string[], readonly string[]]>([
  [['sleep'], ['infinity']],
  [['/bin/sleep', '3600'], []],
  [['tail', '-f', '/dev/null'], []],
  [['sh', '-c'], ['sleep 1d']],
  [['/bin/bash', '-ec', 'echo "debugging"\nexec tail -f /dev/null\n'], []],
  [['/bin/bash', '-c', '--'], ['while true; do sleep 30; done;']],
  [['sh', '-c', 'trap : TERM INT; sleep infinity & wait'], []],
])('the command %j with the arguments %j only idles', (command, args) => {
  expect(onlyIdles({ name: 'etcd', command, args })).toBe(true);
});

test.each<[readonly string[], readonly string[]]>([
  [[], []],
  [[], ['sleep', 'infinity']],
  [['/entrypoint.sh'], ['sleep', 'infinity']],
  [['sh', '-c', 'sleep 5; exec etcd'], []],
  [['sh', '-c', 'sleep 5\netcd'], []],
  [['sh', '-c', 'etcd & sleep infinity'], []],
  [['sh', '-c', '/start.sh; tail -f /dev/null'], []],
  [['sh', '-c', 'echo $(etcd); sleep 5'], []],
  [['sh', '-c', 'echo etcd | sh; sleep 5'], []],
  [['sh', '-c', 'trap etcd EXIT; sleep 5'], []],
  [['sh', '-c', 'sleep() { etcd; }; sleep 5'], []],
  [['sh', '-c', 'etcd'], ['sleep 5']],
  [['sh', '-c', 'true'], []],
])('the command %j with the arguments %j may start etcd, or does not wait', (command, args) => {
  expect(onlyIdles({ name: 'etcd', command, args })).toBe(false);
});
