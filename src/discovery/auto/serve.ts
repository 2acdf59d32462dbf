import { AUTO_MADE_LABELS } from '../../kubernetes/guards/auto-made.ts';
import type { AddOnContext, RunningAddOn } from '../../serve/add-on.ts';
import { createConnectionTest } from '../connection-check.ts';
import { AutoProtectController } from './controller.ts';
import { isUnprotected, toAuditEvent, type Finding } from './findings.ts';
import { metricDescriptions } from './metrics.ts';

/**
 * The timeout of a connection test. It gives each member about half a second, since a longer wait may be in vain:
 * a NetworkPolicy might drop all packets.
 */
const CONNECTION_TEST_TIMEOUT_MS = 1_700;
/** A guard whose finding has one of these reasons is idle: it is not expected to reach its etcd. */
const IDLE_REASONS: ReadonlySet<Finding['reason']> = new Set([
  'Pending',
  'NotReached',
  'ScaledToZeroOrPaused',
  'EtcdDeleted',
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
    for (const { involvedObject, reason, access } of getFindings()) {
      if (IDLE_REASONS.has(reason) || access === 'none')
        idleGuards.set({ namespace: involvedObject.namespace, guard: involvedObject.name }, 1);
    }
  });
  metrics.collectUnguardedPods(() =>
    getFindings()
      .filter(({ reason }) => isUnprotected(reason))
      .map(({ involvedObject, podCount: pods, reason }) => [involvedObject.namespace, pods, reason] as const),
  );
  // Auto-made guards don't connect to pods on the host network. Their labels put the same limit on the connection test.
  const testConnection = createConnectionTest(reader, CONNECTION_TEST_TIMEOUT_MS, AUTO_MADE_LABELS);
  return {
    onStartedLeading() {
      controller = new AutoProtectController({
        ...context,
        ...autoProtect,
        readsAllSecrets,
        testConnection,
        isAuditing: config.mode === 'audit',
        recordEvent: (event) => context.recordEvent(config.mode === 'audit' ? toAuditEvent(event) : event),
      });
    },
    onStoppedLeading() {
      controller?.stop();
      controller = null;
    },
  };
}
