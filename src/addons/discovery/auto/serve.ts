import { AUTO_MADE_LABELS } from '../../../kubernetes/guards/auto-made.ts';
import type { AddOnContext, RunningAddOn } from '../../../serve/add-on.ts';
import { createConnectionTest } from '../connection-check.ts';
import { AutoProtectController } from './controller.ts';
import { isUnprotected, type Finding } from './findings.ts';
import { metricDescriptions } from './metrics.ts';

/**
 * The timeout of a connection test, which gives each member about half a second. It is short because etcd-guard's own
 * NetworkPolicy might drop all packets to the etcd until its namespace is labelled `etcd-guard.io/protect`.
 */
const CONNECTION_TEST_TIMEOUT_MS = 1_700;
/** With a finding of one of these reasons, a guard is not expected to reach its etcd, so alerts skip it as idle. */
const IDLE_REASONS: ReadonlySet<Finding['reason']> = new Set([
  'Pending',
  'NotReached',
  'ScaledToZeroOrPaused',
  'LabelRemoved',
]);

/** With `--auto-protect`, creates an EtcdGuard for each etcd that has none. */
export function serveKubernetes(context: AddOnContext): RunningAddOn {
  const { config, metrics, reader } = context;
  const { autoProtect, readsAllSecrets } = config;
  if (autoProtect === null) return {};
  let controller: AutoProtectController | null = null;
  const getFindings = (): readonly Finding[] => controller?.findings ?? [];
  const { idleGuards } = metrics.add(metricDescriptions);
  metrics.onScrape(() => {
    idleGuards.reset();
    for (const { involvedObject, reason } of getFindings()) {
      if (IDLE_REASONS.has(reason))
        idleGuards.set({ namespace: involvedObject.namespace, guard: involvedObject.name }, 1);
    }
  });
  metrics.collectUnguardedPods(() =>
    getFindings()
      .filter(({ reason }) => isUnprotected(reason))
      .map(
        ({ involvedObject, podCount: pods, reason }) =>
          [involvedObject.namespace, pods, reason] as const,
      ),
  );
  // These labels keep the connection test, like an auto-made guard, from connecting to pods on the host network.
  const testConnection = createConnectionTest(reader, CONNECTION_TEST_TIMEOUT_MS, AUTO_MADE_LABELS);
  return {
    onStartedLeading() {
      controller = new AutoProtectController({
        ...context,
        ...autoProtect,
        readsAllSecrets,
        testConnection,
      });
    },
    onStoppedLeading() {
      controller?.stop();
      controller = null;
    },
  };
}
