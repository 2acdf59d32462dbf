// The admission policy of deletion protection. test/e2e/other-names.test.ts has the real one.
import type { Claim, SimulatedCluster } from './simulated-cluster.ts';

export class DeletionPolicy {
  readonly #cluster: SimulatedCluster;
  readonly #delayMs: number;
  /** False if no member has ever answered etcd-guard, as behind a NetworkPolicy. The status alone decides then. */
  readonly #haveMembersAnswered: boolean;
  /** When each PVC was last needed, by its UID: its member was healthy, or too few others would keep their data. */
  readonly #neededAtMs = new Map<string, number>();

  constructor(cluster: SimulatedCluster, delayMs: number, haveMembersAnswered: boolean) {
    this.#haveMembersAnswered = haveMembersAnswered;
    this.#cluster = cluster;
    this.#delayMs = delayMs;
    this.tick();
  }

  tick(): void {
    const cluster = this.#cluster;
    const remaining = cluster.pods.filter(
      (pod) => cluster.isRunning(pod) && !pod.claims?.some(({ isTerminating }) => isTerminating),
    );
    const hasQuorum = 2 * remaining.length > cluster.members.length;
    for (const pod of cluster.pods) {
      const isListed = cluster.members.some(({ id }) => id === cluster.getDisk(pod).member);
      if (!cluster.isRunning(pod) && (hasQuorum || !isListed)) continue;
      for (const { uid } of pod.claims ?? []) this.#neededAtMs.set(uid, cluster.nowMs);
    }
  }

  /** Any break-glass annotation counts as expired. */
  keeps({ uid, labels = {}, annotations = {}, isTerminating }: Claim): boolean {
    const hasOverride = 'etcd-guard.io/break-glass' in annotations || labels['etcd-guard.io/protect'] === 'disabled';
    const isLeftToWebhook = this.#haveMembersAnswered && Object.values(labels).includes('etcd') && !hasOverride;
    if (isTerminating || isLeftToWebhook) return false;
    return this.#cluster.nowMs - (this.#neededAtMs.get(uid) ?? -Infinity) < this.#delayMs;
  }
}

/** Turns the policy on, with a status that takes this long to show a removal or a crash. */
export function protect(cluster: SimulatedCluster, delayMs = 60_000): void {
  cluster.policy = new DeletionPolicy(cluster, delayMs, true);
}

/** Turns the policy on, with records of PVCs whose members have never answered. */
export function protectWithoutAnswers(cluster: SimulatedCluster): void {
  cluster.policy = new DeletionPolicy(cluster, 60_000, false);
}
