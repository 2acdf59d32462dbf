import { readBlock } from './blocks.ts';

/** Returns the command that the docs give to switch etcd-guard off. */
export function readOffSwitch(): string {
  return readBlock('docs/operate/guard-down.md:switch-off').trim();
}

/** Returns kubectl's arguments for the off switch. */
export function readOffSwitchArguments(): readonly string[] {
  return readOffSwitch().split(' ').slice(1);
}
