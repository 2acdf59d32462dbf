import type { NewEvent } from '../../webhook/admission/events.ts';
import type { GuardSource } from '../../webhook/admission/guard-source.ts';
import type { PodSnapshot } from '../../pods/pod.ts';
import type { KubernetesConnection } from '../../kubernetes/api/client.ts';
import type { ObjectReport, SkippedCluster, UnguardedCluster } from '../status/report.ts';
import type { GuardSnapshot } from '../../status/observation.ts';

/** The API server operations that commands use. */
export type CommandApi = Pick<KubernetesConnection, 'get' | 'list' | 'dryRun' | 'failFast' | 'logIn' | 'isLoggingIn'>;

/** A command's access to guards, backed by files or by the EtcdGuards in Kubernetes. */
export interface GuardAccess {
  /** The requested namespace, otherwise the kubeconfig's, otherwise `default`. */
  readonly namespace: string;
  /** Finds the guards that select a pod, as for a review in the webhook. */
  readonly source: GuardSource;
  /** Null if the guards come from files. */
  readonly api: CommandApi | null;
  /**
   * Reads the guards of a namespace (all namespaces if null), optionally only those with the given
   * name or, in Kubernetes, labels.
   */
  find(namespace: string | null, name?: string | null, labelSelector?: string): Promise<readonly GuardSnapshot[]>;
  /** Lists the custom resources of add-ons, such as ExclusiveLocks. Absent if the guards come from files. */
  listAddOnObjects?(namespace: string | null): Promise<readonly ObjectReport[]>;
  /** Lists the etcd clusters that auto-protect has skipped. Absent if the guards come from files. */
  listSkippedClusters?(namespace: string | null): Promise<readonly SkippedCluster[]>;
  /** Searches the pods for etcd clusters that no EtcdGuard selects. Absent if the guards come from files. */
  searchUnguardedClusters?(namespace: string | null): Promise<readonly UnguardedCluster[]>;
  /** Reads a pod in `namespace`. Returns null if it does not exist. */
  readPod(name: string): Promise<PodSnapshot | null>;
  /**
   * Writes an Event. Returns the failure message, or null if the Event was written or there is no API
   * server.
   */
  recordEvent(newEvent: NewEvent): Promise<string | null>;
  close(): void;
}
