import { AUTO_MADE } from '../../../cluster/guards/auto-made.ts';
import type { AddOnContext, RunningAddOn } from '../../../serve/add-on.ts';
import { trialBy } from '../trial.ts';
import { AutoProtectController } from './controller.ts';
import { isUnprotected, type Finding } from './findings.ts';
import { metricDescriptions } from './metrics.ts';

/** Gives a member half a second: a NetworkPolicy may drop everything until the namespace has its label. */
const ASK_MS = 1_700;
const IDLE: ReadonlySet<Finding['reason']> = new Set([
  'Pending',
  'NotReached',
  'Asleep',
  'LabelRemoved',
]);

/** With `--auto-protect`, makes an EtcdGuard for each etcd that has none. */
export function serveCluster(context: AddOnContext): RunningAddOn {
  const { config, metrics, reader } = context;
  const { autoProtect, readsAllSecrets } = config;
  if (autoProtect === null) return {};
  let controller: AutoProtectController | null = null;
  const findings = (): readonly Finding[] => controller?.findings ?? [];
  const { idleGuards } = metrics.add(metricDescriptions);
  metrics.atScrape(() => {
    idleGuards.reset();
    for (const { about, reason } of findings()) {
      if (IDLE.has(reason)) idleGuards.set({ namespace: about.namespace, guard: about.name }, 1);
    }
  });
  metrics.unguardedAtScrape(() =>
    findings()
      .filter(({ reason }) => isUnprotected(reason))
      .map(({ about, pods, reason }) => [about.namespace, pods, reason] as const),
  );
  // With the label, since such a guard asks no pod on the host network.
  const trial = trialBy(reader, ASK_MS, AUTO_MADE);
  return {
    onStartedLeading() {
      controller = new AutoProtectController({
        ...context,
        ...autoProtect,
        readsAllSecrets,
        trial,
      });
    },
    onStoppedLeading() {
      controller?.stop();
      controller = null;
    },
  };
}
