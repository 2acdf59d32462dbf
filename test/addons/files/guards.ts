import { FileSource } from '../../../src/addons/files/file-source.ts';
import type { LoadedDocument } from '../../../src/addons/files/file-guards.ts';
import { parseGuards, type GuardDocument } from '../../../src/addons/files/document.ts';
import type { Policy } from '../../../src/decision/situation.ts';
import type { ConnectionSettings, EtcdCluster } from '../../../src/etcd/types.ts';
import { getAddress } from '../../fakes/etcd.ts';

/** The options of an EtcdGuard in a test. */
export interface GuardOptions {
  readonly namespace?: string;
  readonly name?: string;
  readonly pods?: readonly string[];
  readonly selector?: GuardDocument['spec']['selector'];
  readonly policy?: Partial<Policy>;
  readonly suspend?: boolean;
  readonly auth?: ConnectionSettings['auth'];
}

/** A guard as it comes from a file, `default/etcd` unless told otherwise. */
export function loadedGuard(options: GuardOptions): LoadedDocument {
  const { namespace = 'default', name = 'etcd', pods = [], selector } = options;
  const { policy = {}, suspend } = options;
  const parsed = parseGuards(
    'guards.json',
    JSON.stringify({
      apiVersion: 'etcd-guard.io/v1alpha1',
      kind: 'EtcdGuard',
      metadata: { namespace, name },
      spec: {
        selector,
        suspend,
        members: { addresses: Object.fromEntries(pods.map((pod) => [pod, getAddress(pod)])) },
        policy,
      },
    }),
  );
  const [first] = parsed.guards ?? [];
  if (first === undefined) throw new Error(JSON.stringify(parsed.problems));
  return { document: first.guard, settings: { tls: null, auth: options.auth ?? null } };
}

/** Guards in memory mode over the given cluster; time is `performance.now()`, real or faked. */
export function createSource(etcd: EtcdCluster, ...guards: readonly LoadedDocument[]): FileSource {
  return new FileSource(guards, {
    connect: () => etcd,
    activeMs: () => 0,
    onView: () => undefined,
  });
}
