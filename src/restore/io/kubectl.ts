import { setTimeout as delay } from 'node:timers/promises';
import { Kubectl, type KubectlOptions } from '../../repair/io/kubectl.ts';
import type { Node, Pod, StatefulSet } from '../../repair/objects.ts';
import { getField, toList, toRecord, toText } from '../../text/json.ts';
import type { Member } from '../plan/members.ts';
import { IMAGE_ANNOTATION } from '../plan/record.ts';
import type { Kubernetes } from '../run/ports.ts';

const BATCH_MS = 100;

/** The requests that only a restore sends. */
export class RestoreKubectl extends Kubectl implements Kubernetes {
  #selector = '';
  #lastList: Promise<unknown> = Promise.resolve();
  #nextList: Promise<readonly Pod[]> | undefined;

  constructor(options: Omit<KubectlOptions, 'fieldManager'>) {
    super({ ...options, fieldManager: 'etcd-guard-restore' });
  }

  override async readStatefulSet(): Promise<StatefulSet> {
    const set = await super.readStatefulSet();
    this.#selector = Object.entries(set.spec?.selector.matchLabels ?? {})
      .map((label) => label.join('='))
      .join(',');
    return set;
  }

  /**
   * The steps of all members poll the pods, so concurrent callers share one request. That request starts after the last
   * of them has called, so no caller gets a list from before its call.
   */
  listPods(): Promise<readonly Pod[]> {
    return (this.#nextList ??= this.#lastList.then(async () => {
      await delay(BATCH_MS);
      this.#nextList = undefined;
      const list = this.get<{ items: Pod[] }>('pods', '-l', this.#selector);
      this.#lastList = list.catch(() => undefined);
      return (await list).items;
    }));
  }

  async readPod(name: string): Promise<Pod | null> {
    if (name.replace(/-\d+$/, '') === this.statefulSet)
      return (await this.listPods()).find(({ metadata }) => metadata?.name === name) ?? null;
    return this.get('pod', name, '--ignore-not-found');
  }

  async readSeenIndexes(): Promise<ReadonlyMap<string, number>> {
    const guards = toList(getField(await this.get('etcdguards'), 'items'));
    const records = guards.flatMap((guard) => Object.entries(toRecord(getField(getField(guard, 'status'), 'volumes'))));
    const indexes = records.map(([uid, record]) => [uid, Number(toText(getField(record, 'raftIndex')))] as const);
    return new Map(indexes.filter(([, index]) => index > 0).toSorted((a, b) => a[1] - b[1]));
  }

  async listNodes(labelSelector: string): Promise<readonly Node[]> {
    return (await this.get<{ items: Node[] }>('nodes', '-l', labelSelector)).items;
  }

  async setImage({ name, uid, container, image: realImage }: Member, image: string, mode?: 'dry-run'): Promise<void> {
    const metadata = { uid, annotations: { [IMAGE_ANNOTATION]: image === realImage ? null : realImage } };
    const patch = { metadata, spec: { containers: [{ name: container.name, image }] } };
    await this.patch('pod', name, patch, ...(mode === 'dry-run' ? ['--dry-run=server'] : []));
  }

  async deletePod({ name, uid }: Member): Promise<void> {
    await this.deleteByUid(`pods/${name}`, uid);
  }
}
