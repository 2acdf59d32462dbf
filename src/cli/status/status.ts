import type { ConfigOf } from '../options.ts';
import { command } from '../command.ts';
import { openGuards, READ_MS } from '../guards/guards.ts';
import type { Guards } from '../guards/access.ts';
import { printed } from './output.ts';
import { lookAtAll, type StatusQuery } from './look.ts';
import type { AllShown } from './shown.ts';
import { watch } from './watch.ts';
import { NAMESPACES } from '../../cluster/api/resources.ts';

/** `etcd-guard status` */
export const status = command(openGuards, async (config: ConfigOf<'status'>, guards, streams) => {
  const wanted = { ...config, namespace: config.allNamespaces ? null : guards.namespace };
  const look = (timeoutMs?: number): Promise<AllShown> => lookAtAll(guards, wanted, timeoutMs);
  const first = await look();
  if (first.guards.length === 0) {
    streams.err(`etcd-guard: ${await nothingFound(wanted, guards)}\n`);
    if (config.name !== null) return 4;
    const isText = config.output === 'table' || config.output === 'name';
    if (isText && first.others.length === 0) return 0;
  }
  if (config.watch) {
    guards.api?.failFast();
    await watch({ look, first }, config.output, streams);
    return 0;
  }
  streams.out(printed(first, config.output, streams.terminal));
  return first.guards.every(({ sure }) => sure) ? 0 : 3;
});

async function nothingFound({ name, namespace }: StatusQuery, guards: Guards): Promise<string> {
  if (await isMissing(namespace, guards)) return `there is no namespace ${namespace} (-A for all)`;
  const where = namespace === null ? 'in any namespace' : `in namespace ${namespace} (-A for all)`;
  return name === null ? `no EtcdGuard ${where}` : `no EtcdGuard '${name}' ${where}`;
}

/** True if the namespace does not exist. False if that is unknown, as with guards from files. */
async function isMissing(namespace: string | null, { api }: Guards): Promise<boolean> {
  if (namespace === null || api === null) return false;
  return api.get(NAMESPACES, namespace, READ_MS).then(
    (found) => found === null,
    () => false,
  );
}
