import { DENIALS } from '../../../src/cli/explain/denials.ts';
import { EXPLANATIONS } from '../../../src/cli/explain/reasons.ts';

/** Returns the commands that `etcd-guard explain` prints for the reasons of denials, with their placeholders. */
export function listDenialCommands(): readonly string[] {
  const texts = Object.entries(DENIALS).flatMap(([reason, denialKinds]) => [
    ...denialKinds.flat(),
    ...(EXPLANATIONS.find((one) => one.reason === reason)?.next ?? []),
  ]);
  return texts.join('\n').match(/(?<=`)(?:kubectl|etcdctl) [^`\n]+(?=`)/g) ?? [];
}
