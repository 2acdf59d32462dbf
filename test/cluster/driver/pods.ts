import type { V1Pod } from '@kubernetes/client-node';

/** The pods of a namespace by name, kept up to date by a watch. */
export type Pods = ReadonlyMap<string | undefined, V1Pod>;

export const getName = (pod: V1Pod): string => pod.metadata?.name ?? '';
export const getNode = (pod: V1Pod | undefined): string => pod?.spec?.nodeName ?? '';
export const isTerminating = (pod: V1Pod | undefined): boolean => pod?.metadata?.deletionTimestamp !== undefined;

/** As far as its kubelet has said: the pods of a lost node go on running. */
export function isRunning(pod: V1Pod | undefined): boolean {
  return pod?.status?.containerStatuses?.[0]?.state?.running !== undefined;
}

export function isReady(pod: V1Pod | undefined): boolean {
  return pod?.status?.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True') ?? false;
}
