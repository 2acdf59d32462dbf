import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { getClaimName } from '../../harness/kubernetes/claims.ts';
import type { KubeObject } from '../../harness/kubernetes/kube-client.ts';
import { readWrites } from './data-directory.ts';
import { toRanges, type History, type Ranges } from './history.ts';

/** The storage behind one claim. */
export interface Volume {
  readonly name: string;
  readonly uid: string;
  readonly directory: string;
  state: 'bound' | 'terminating' | 'removed';
  /** The writes that the volume held when its PVC was removed. */
  finalWrites?: Ranges;
}

/** Gives each claim a directory, and records what the directories hold. */
export class Volumes {
  readonly #root: string;
  readonly #history: History;
  readonly #acknowledged: ReadonlySet<number>;
  readonly #volumes = new Map<string, Volume>();

  constructor(root: string, history: History, acknowledged: ReadonlySet<number>) {
    this.#root = root;
    this.#history = history;
    this.#acknowledged = acknowledged;
  }

  /** Returns the volume of the pod's claim, or undefined if there is no such claim. */
  find(pod: string): Volume | undefined {
    return [...this.#volumes.values()].find(({ name, state }) => name === getClaimName(pod) && state !== 'removed');
  }

  hasData(pod: string): boolean {
    const volume = this.find(pod);
    return volume !== undefined && existsSync(join(volume.directory, 'member/wal'));
  }

  /** Records the PVCs that exist now. After a deletion it takes a census at once, before etcd can make new copies. */
  update(claims: readonly KubeObject[]): void {
    for (const {
      metadata: { name, uid = '' },
    } of claims) {
      if (this.#volumes.has(uid)) continue;
      this.#volumes.set(uid, { name, uid, directory: join(this.#root, uid), state: 'bound' });
    }
    const deleted = [...this.#volumes.values()].filter((volume) => {
      const before = volume.state;
      volume.state = getState(claims.find(({ metadata }) => metadata.uid === volume.uid));
      return before === 'bound' && volume.state !== 'bound';
    });
    if (deleted.length > 0) this.takeCensus();
  }

  /** Records the writes on each volume. It is synchronous, so no acknowledgement or wipe can happen in between. */
  takeCensus(): void {
    const claims = [...this.#volumes.values()].map((volume) => {
      const { name, uid, state } = volume;
      const writes = volume.finalWrites ?? toRanges(readWrites(volume.directory));
      if (state === 'removed') volume.finalWrites = writes;
      return { name, uid, deleted: state !== 'bound', writes };
    });
    this.#history.add({ kind: 'census', acknowledged: toRanges(this.#acknowledged), claims });
  }

  /** Deletes the files of removed claims that a census has read. No member may run on them. */
  prune(): void {
    for (const { directory, finalWrites } of this.#volumes.values()) {
      if (finalWrites !== undefined) rmSync(directory, { recursive: true, force: true });
    }
  }

  /** Returns how many acknowledged writes the pod's volume lacks. */
  countMissing(pod: string): number {
    const volume = this.find(pod);
    const writes = volume === undefined ? new Set() : readWrites(volume.directory);
    return [...this.#acknowledged].filter((write) => !writes.has(write)).length;
  }

  /** Empties the pod's volume, as the loss of a local disk does. Its member must be stopped. */
  wipe(pod: string): void {
    const volume = this.find(pod);
    if (volume === undefined) return;
    const { name, uid, directory } = volume;
    // A deleted claim's copies were lost with its deletion, not now.
    const writes = volume.state === 'bound' ? toRanges(readWrites(directory)) : [];
    this.#history.add({ kind: 'wipe', name, uid, writes });
    rmSync(directory, { recursive: true, force: true });
  }
}

function getState(claim: KubeObject | undefined): Volume['state'] {
  if (claim === undefined) return 'removed';
  return claim.metadata.deletionTimestamp === undefined ? 'bound' : 'terminating';
}
