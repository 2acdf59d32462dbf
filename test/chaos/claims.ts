import { setTimeout as delay } from 'node:timers/promises';
import { bindClaim, getClaimName, CLAIMS } from '../harness/kubernetes/claims.ts';
import { claim } from '../harness/workloads/etcd-pods.ts';
import type { KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import type { KubeObject } from '../harness/kubernetes/kube-client.ts';
import type { History } from './history.ts';

/** The claims that members keep their data on, made as a StatefulSet makes them. */
export class Claims {
  readonly #api: KubeApiserver;
  readonly #history: History;
  readonly #current = new Map<string, KubeObject>();

  constructor(api: KubeApiserver, history: History) {
    this.#api = api;
    this.#history = history;
  }

  /** True if the member's PVC is bound and not being deleted. Creates the PVC if it is missing. */
  async has(member: string): Promise<boolean> {
    const found = this.#current.get(getClaimName(member));
    if (found !== undefined) {
      return found.metadata.deletionTimestamp === undefined && found.status?.['phase'] === 'Bound';
    }
    // The PVC already exists, or the API server is unreachable. The next call tries again.
    await this.#api.admin.create(CLAIMS, claim(getClaimName(member))).catch(() => undefined);
    return false;
  }

  /** Returns the members whose PVC is Terminating. They lose their data when their pod ends. */
  async listLosingData(members: readonly string[]): Promise<readonly string[]> {
    const all = await this.#api.admin.list(CLAIMS);
    const going = all.filter(({ metadata }) => metadata.deletionTimestamp !== undefined);
    const names = new Set(going.map(({ metadata }) => metadata.name));
    return members.filter((member) => names.has(getClaimName(member)));
  }

  /** Binds PVCs and records their changes until the signal aborts. */
  async watch(signal: AbortSignal): Promise<void> {
    const handlers = {
      synced: (claims: readonly KubeObject[]): void => {
        const uids = new Set(claims.map(({ metadata }) => metadata.uid));
        for (const one of this.#current.values()) if (!uids.has(one.metadata.uid)) this.#onDeleted(one);
        for (const one of claims) this.#onChanged(one);
      },
      changed: (one: KubeObject): void => this.#onChanged(one),
      deleted: (one: KubeObject): void => this.#onDeleted(one),
    };
    while (!signal.aborted) {
      try {
        await this.#api.admin.watch(CLAIMS, handlers, signal);
      } catch {
        await delay(100, undefined, { signal }).catch(() => {});
      }
    }
  }

  #onChanged(one: KubeObject): void {
    const { name, uid, deletionTimestamp } = one.metadata;
    const before = this.#current.get(name)?.metadata;
    this.#current.set(name, one);
    void bindClaim(this.#api, one);
    const wasGoing = before?.uid === uid && before?.deletionTimestamp !== undefined;
    if (deletionTimestamp !== undefined && !wasGoing) this.#record(one, 'terminating');
  }

  #onDeleted(one: KubeObject): void {
    if (this.#current.get(one.metadata.name)?.metadata.uid !== one.metadata.uid) return;
    this.#current.delete(one.metadata.name);
    this.#record(one, 'gone');
  }

  #record({ metadata: { name, uid = '' } }: KubeObject, state: 'terminating' | 'gone'): void {
    this.#history.add({ kind: 'claim', member: getMember(name), uid, state });
  }
}

/** Returns the member whose data is on this PVC. */
export function getMember(claimName: string): string {
  return claimName.replace(getClaimName(''), '');
}
