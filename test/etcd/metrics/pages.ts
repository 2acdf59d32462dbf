import type { MemberMetrics } from '../../../src/decision/metrics/member-metrics.ts';
import { MetricsParser } from '../../../src/etcd/metrics/page.ts';

/** A leader of etcd 3.5 with one connected peer, one that it has lost, and one that it has never reached. */
export const PAGE_OF_3_5 = `# HELP etcd_cluster_version The version of the cluster.
# TYPE etcd_cluster_version gauge
etcd_cluster_version{cluster_version="3.5"} 1
# TYPE etcd_network_active_peers gauge
etcd_network_active_peers{Local="f00d00000000000a",Remote="b0b"} 1
etcd_network_active_peers{Local="f00d00000000000a",Remote="dead"} 0
# TYPE etcd_network_disconnected_peers_total counter
etcd_network_disconnected_peers_total{Local="f00d00000000000a",Remote="b0b"} 2
# TYPE etcd_network_peer_round_trip_time_seconds histogram
etcd_network_peer_round_trip_time_seconds_bucket{To="5ca1e",le="+Inf"} 4
# TYPE etcd_network_peer_sent_bytes_total counter
etcd_network_peer_sent_bytes_total{To="0"} 5120
# TYPE etcd_network_peer_sent_failures_total counter
etcd_network_peer_sent_failures_total{To="ab5e"} 31
etcd_network_peer_sent_failures_total{To="b0b"} 3
etcd_network_peer_sent_failures_total{To="dead"} 12
# HELP etcd_server_has_leader 1 if it has one.
# TYPE etcd_server_has_leader gauge
etcd_server_has_leader 1
# TYPE etcd_server_id gauge
etcd_server_id{server_id="f00d00000000000a"} 1
# TYPE etcd_server_is_leader gauge
etcd_server_is_leader 1
# TYPE etcd_server_is_learner gauge
etcd_server_is_learner 0
# TYPE etcd_server_proposals_applied_total gauge
etcd_server_proposals_applied_total 1.234566e+06
# TYPE etcd_server_proposals_committed_total gauge
etcd_server_proposals_committed_total 1.234567e+06
# TYPE etcd_server_version gauge
etcd_server_version{server_version="3.5.21"} 1
# TYPE go_goroutines gauge
go_goroutines 180
`;

/** A learner of etcd 3.6, which lists itself among the known peers. The member `1d` has been removed. */
export const PAGE_OF_3_6 = `# HELP etcd_network_active_peers The connections to peers.
# TYPE etcd_network_active_peers gauge
etcd_network_active_peers{Local="c3",Remote="1d"} 0
etcd_network_active_peers{Local="c3",Remote="a1"} 1
# TYPE etcd_network_known_peers gauge
etcd_network_known_peers{Local="c3",Remote="1d"} 0
etcd_network_known_peers{Local="c3",Remote="a1"} 1
etcd_network_known_peers{Local="c3",Remote="b2"} 1
etcd_network_known_peers{Local="c3",Remote="c3"} 1
# TYPE etcd_server_feature_enabled gauge
etcd_server_feature_enabled{name="LeaseCheckpoint",stage="ALPHA"} 0
# TYPE etcd_server_has_leader gauge
etcd_server_has_leader 1
# TYPE etcd_server_id gauge
etcd_server_id{server_id="c3"} 1
# TYPE etcd_server_is_leader gauge
etcd_server_is_leader 0
# TYPE etcd_server_is_learner gauge
etcd_server_is_learner 1
# TYPE etcd_server_proposals_applied_total gauge
etcd_server_proposals_applied_total 40
# TYPE etcd_server_proposals_committed_total gauge
etcd_server_proposals_committed_total 42
# TYPE etcd_server_version gauge
etcd_server_version{server_version="3.6.4"} 1
`;

export function parsePage(...chunks: readonly string[]): MemberMetrics | null {
  const parser = new MetricsParser();
  for (const chunk of chunks) parser.write(chunk);
  return parser.end();
}
