import { z } from 'zod';
import { askGateway } from '../etcd/etcd-gateway.ts';

const statusSchema = z.object({
  header: z.object({ member_id: z.string() }),
  leader: z.string().optional(),
});
const listSchema = z.object({
  members: z.array(
    z.object({
      ID: z.string(),
      peerURLs: z.array(z.string()),
      isLearner: z.boolean().default(false),
    }),
  ),
});

export type ListedMember = z.infer<typeof listSchema>['members'][number];

/** Returns the loopback address of the pod with this name. */
export type GetAddress = (pod: string) => string;

/** The member list of an etcd as its leader has it, and the calls that change it. */
export class Membership {
  readonly leader: string;
  readonly members: readonly ListedMember[];
  readonly #getAddress: GetAddress;

  private constructor(getAddress: GetAddress, leader: string, members: readonly ListedMember[]) {
    this.#getAddress = getAddress;
    this.leader = leader;
    this.members = members;
  }

  /** Throws if none of these pods leads. */
  static async read(getAddress: GetAddress, pods: readonly string[]): Promise<Membership> {
    for (const pod of pods) {
      const answer = await callEtcd(getAddress(pod), 'maintenance/status').catch(() => undefined);
      const status = statusSchema.safeParse(answer).data;
      if (status === undefined || status.leader !== status.header.member_id) continue;
      const { members } = listSchema.parse(await callEtcd(getAddress(pod), 'cluster/member/list'));
      return new Membership(getAddress, pod, members);
    }
    throw new Error(`no leader among ${pods.join(', ')}`);
  }

  find(pod: string): ListedMember | undefined {
    return this.members.find(({ peerURLs }) => peerURLs.includes(this.#peerUrl(pod)));
  }

  async addLearner(pod: string): Promise<void> {
    await this.#call('cluster/member/add', { peerURLs: [this.#peerUrl(pod)], isLearner: true });
  }

  async promote({ ID }: ListedMember): Promise<void> {
    await this.#call('cluster/member/promote', { ID });
  }

  async remove({ ID }: ListedMember): Promise<void> {
    await this.#call('cluster/member/remove', { ID });
  }

  async moveLeadership(pod: string): Promise<void> {
    await this.#call('maintenance/transfer-leadership', { targetID: this.find(pod)?.ID });
  }

  #peerUrl(pod: string): string {
    return `http://${this.#getAddress(pod)}:2380`;
  }

  #call(method: string, body: object): Promise<unknown> {
    return callEtcd(this.#getAddress(this.leader), method, body);
  }
}

/** Calls a method of the JSON gateway at this address. Throws if it fails. */
export async function callEtcd(address: string, method: string, body = {}): Promise<unknown> {
  const [answer] = await askGateway([`http://${address}:2379`], method, body);
  if (answer === undefined) throw new Error(`${method} failed at ${address}`);
  return answer;
}
