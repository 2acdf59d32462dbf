import { isMemberId, parseMemberId, type MemberId } from '../../decision/member-id.ts';
import type { MemberMetrics } from '../../decision/metrics/member-metrics.ts';

const SERVER_METRICS =
  'server_(?:id|is_leader|has_leader|is_learner|proposals_committed_total|proposals_applied_total)';
const NETWORK_METRICS = 'network_(?:known_peers|active_peers|peer_sent_failures_total)';
const SAMPLE = new RegExp(
  String.raw`\netcd_(?<name>${SERVER_METRICS}|${NETWORK_METRICS})(?:\{(?<labels>[^}\n]{0,200})\})? (?<value>[\d.e+]{1,32})(?=\n)`,
  'g',
);
const ID_LABEL = /(?:^|,)(?:server_id|Remote|To)="(?<id>\w+)"/;
/** Longer than any line that SAMPLE matches. */
const MAX_LINE_LENGTH = 512;
/** The member's own samples and its member list. */
const MAX_SAMPLES = 320;
/**
 * The limit for connected peers, and for disconnected ones. Until it restarts, a member keeps each removed peer as one or
 * the other. Further disconnected peers are dropped: any that are kept can stand for the dead voters.
 */
const MAX_PEERS = 2_000;

interface Sample {
  readonly name: string;
  /** The member that the sample is about, if it has a label for one. */
  readonly id: MemberId | null;
  readonly value: number;
}

/**
 * Parses Prometheus' text format as it arrives. A tenant's pod writes the page, so this keeps only ids and numbers, and
 * its memory does not grow with the page.
 */
export class MetricsParser {
  readonly #samples: Sample[] = [];
  readonly #connectedPeers = new Set<MemberId>();
  /** The peers that are disconnected, or to which a message has ever failed. */
  readonly #failedPeers = new Set<MemberId>();
  /** The incomplete last line with the line break before it, or nothing if that line is too long. */
  #rest = '\n';

  write(chunk: string): void {
    const text = this.#rest + chunk;
    // Most chunks have only the metrics of Go and gRPC, and this search is much faster than the regular expression.
    if (text.includes('\netcd_')) this.#addSamples(text);
    const lineStart = text.lastIndexOf('\n');
    this.#rest = lineStart >= 0 && text.length - lineStart <= MAX_LINE_LENGTH ? text.slice(lineStart) : '';
  }

  /** Returns null unless the page is that of one etcd member. */
  end(): MemberMetrics | null {
    const [id, otherId] = this.#listIds('server_id');
    const [isLeader, hasLeader] = [this.#findFlag('server_is_leader'), this.#findFlag('server_has_leader')];
    if (id === undefined || otherId !== undefined || isLeader === null || hasLeader === null) return null;
    if (this.#isOverLimit()) return null;
    const appliedIndex = this.#findIndex('server_proposals_applied_total');
    const committedIndex = this.#findIndex('server_proposals_committed_total');
    return {
      id,
      isLeader,
      hasLeader,
      isLearner: this.#findFlag('server_is_learner') ?? false,
      // After a restart, the committed index stays 0 until the next commit.
      raftIndex: committedIndex > appliedIndex ? committedIndex : appliedIndex,
      appliedIndex,
      ...this.#getPeers(id),
    };
  }

  #addSamples(text: string): void {
    for (const { groups: { name = '', labels = '', value } = {} } of text.matchAll(SAMPLE)) {
      if (this.#isOverLimit()) break;
      this.#addSample({ name, id: parseIdLabel(labels), value: Number(value) });
    }
  }

  #addSample(sample: Sample): void {
    const { name, id, value } = sample;
    const isPositive = value > 0;
    switch (name) {
      case 'network_active_peers':
        return isPositive ? this.#addConnectedPeer(id) : this.#addFailedPeer(id);
      case 'network_peer_sent_failures_total':
        return isPositive ? this.#addFailedPeer(id) : undefined;
      default:
        // etcd 3.6 has a 0 for each member that was ever removed, also after a restart.
        if (isPositive || name !== 'network_known_peers') this.#samples.push(sample);
    }
  }

  #addConnectedPeer(id: MemberId | null): void {
    if (id !== null) this.#connectedPeers.add(id);
  }

  #addFailedPeer(id: MemberId | null): void {
    if (id === null || this.#connectedPeers.has(id)) return;
    if (this.#failedPeers.size < MAX_PEERS) this.#failedPeers.add(id);
  }

  #isOverLimit(): boolean {
    return this.#samples.length > MAX_SAMPLES || this.#connectedPeers.size > MAX_PEERS;
  }

  #getPeers(ownId: MemberId): Pick<MemberMetrics, 'members' | 'connectedPeers' | 'disconnectedPeers'> {
    const members = this.#listIds('network_known_peers');
    return {
      members: members.length === 0 ? null : members,
      connectedPeers: [...this.#connectedPeers].filter((id) => id !== ownId),
      disconnectedPeers: [...this.#failedPeers].filter((id) => id !== ownId && !this.#connectedPeers.has(id)),
    };
  }

  /** Returns the members whose sample of this metric is positive. */
  #listIds(metric: string): readonly MemberId[] {
    const samples = this.#samples.filter(({ name, value }) => name === metric && value > 0);
    return [...new Set(samples.flatMap(({ id }) => id ?? []))];
  }

  #findFlag(metric: string): boolean | null {
    const sample = this.#samples.find(({ name }) => name === metric);
    return sample === undefined ? null : sample.value === 1;
  }

  #findIndex(metric: string): bigint {
    const { value = 0 } = this.#samples.find(({ name }) => name === metric) ?? {};
    return Number.isSafeInteger(value) ? BigInt(value) : 0n;
  }
}

function parseIdLabel(labels: string): MemberId | null {
  const id = ID_LABEL.exec(labels)?.groups?.['id'] ?? '';
  // The id is copied, because a slice of the page would keep that whole text in memory.
  return isMemberId(id) ? parseMemberId(Buffer.from(id).toString()) : null;
}
