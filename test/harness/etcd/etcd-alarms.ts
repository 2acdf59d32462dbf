import type { EtcdCluster } from './etcd-cluster.ts';
import { askGateway } from './etcd-gateway.ts';
import { until } from '../processes/until.ts';

/** Raises an alarm by etcd's API, for which etcdctl has no command. `memberId` is hex; '0' names no member. */
export async function raiseAlarm(cluster: EtcdCluster, alarm: 'CORRUPT' | 'NOSPACE', memberId: string): Promise<void> {
  const request = { action: 'ACTIVATE', alarm, memberID: BigInt(`0x${memberId}`).toString() };
  await until(`the ${alarm} alarm is raised`, async () => {
    const { clientUrl } = await cluster.waitForLeader();
    return (await askGateway([clientUrl], 'maintenance/alarm', request)).length > 0;
  });
}
