import { z } from 'zod';
import type { KubeApiserver } from './kube-apiserver.ts';

/** Features are probed, not derived from the version, which says nothing about feature gates and backports. */
type Server = Pick<KubeApiserver, 'admin'>;

const resourcesSchema = z.object({
  resources: z.array(z.object({ name: z.string() })),
});

/** Whether containers of a running pod can be resized. */
export async function hasResize({ admin }: Server): Promise<boolean> {
  const { resources } = resourcesSchema.parse(JSON.parse(await admin.requestText('GET', '/api/v1')));
  return resources.some(({ name }) => name === 'pods/resize');
}

/** Whether the limits of a running pod as a whole can be resized. */
export async function hasPodResize({ admin }: Server): Promise<boolean> {
  const enabled = /^kubernetes_feature_enabled\{name="InPlacePodLevelResourcesVerticalScaling".* 1$/m;
  return enabled.test(await admin.requestText('GET', '/metrics'));
}

/** Whether the StatefulSet controller applies `maxUnavailable`, and so replaces unready pods first. */
export async function hasMaxUnavailable({ admin }: Server): Promise<boolean> {
  const enabled = /^kubernetes_feature_enabled\{name="MaxUnavailableStatefulSet".* 1$/m;
  return enabled.test(await admin.requestText('GET', '/metrics'));
}
