import type { Metadata } from './metadata.ts';

/** The labels and annotations with which tools mark the objects that they install and uninstall. */
const TOOL_KEYS: readonly (readonly [key: string, tool: string])[] = [
  ['meta.helm.sh/release-name', 'Helm'],
  ['argocd.argoproj.io/tracking-id', 'Argo CD'],
  ['argocd.argoproj.io/instance', 'Argo CD'],
  ['kustomize.toolkit.fluxcd.io/name', 'Flux'],
  ['kapp.k14s.io/app', 'kapp'],
  ['applyset.kubernetes.io/part-of', 'an ApplySet'],
];

/** Returns the tool that has marked an object as its own, such as `Helm`, or null if none has. */
export function findManagingTool({ labels, annotations }: Metadata = {}): string | null {
  const marks = { ...labels, ...annotations };
  return TOOL_KEYS.find(([key]) => Object.hasOwn(marks, key))?.[1] ?? null;
}
