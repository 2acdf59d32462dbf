/* Reaches the members through `kubectl port-forward`, with the client and the credentials that the webhook uses. */
import type { Cause } from '../../decision/cause.ts';
import type { MemberId } from '../../decision/member-id.ts';
import { describeCause } from '../../decision/messages/causes.ts';
import type { Answer } from '../../decision/situation.ts';
import { connectEtcd } from '../../etcd/connect.ts';
import type { ConnectionSettings, EtcdAdministration, EtcdCluster, MemberEndpoint, Result } from '../../etcd/types.ts';
import { ApiError, type ApiGetter } from '../../kubernetes/api/api.ts';
import { Connections } from '../../kubernetes/connections/connections.ts';
import type { EtcdGuard, GuardSpec } from '../../kubernetes/guards/guard-resource.ts';
import {
  areContainersDown,
  explainStoppedMembers,
  getMemberPort,
  getPodFacts,
  isUnready,
  type LivePod,
} from '../../kubernetes/members/live-pod.ts';
import { ExpectedError, getErrorMessage } from '../../text/error.ts';
import { refuse } from '../plan/refusals.ts';
import type { Etcd } from '../run/ports.ts';
import type { ReplaceKubectl } from './kubectl.ts';
import { PortForward } from './port-forward.ts';

/** Longer than the webhook's, because each request crosses the user's connection, the API server and a kubelet. */
const ASK_TIMEOUT_MS = 5_000;
/** Longer than etcd's own limit of 7 s for a proposal, so that etcd's error arrives. */
const REQUEST_TIMEOUT_MS = 15_000;

type Client = EtcdCluster & EtcdAdministration;
type Kubectl = Pick<ReplaceKubectl, 'stream' | 'readObject' | 'isDenial'>;

export class ForwardedEtcd implements Etcd {
  readonly #kubectl: Kubectl;
  readonly #login: ConnectionSettings['auth'];
  readonly #connections: Connections<Client>;
  #client: Client | null = null;
  /** By the pod's UID. */
  readonly #forwards = new Map<string | null, PortForward>();
  #endpoints: readonly MemberEndpoint[] = [];

  /** `login` replaces that of the EtcdGuard. */
  constructor(kubectl: Kubectl, login: ConnectionSettings['auth']) {
    this.#kubectl = kubectl;
    this.#login = login;
    const observer = { observeEtcdRequest: () => undefined };
    this.#connections = new Connections(toApiGetter(kubectl), ({ tls, auth }) =>
      connectEtcd({ tls, auth: login ?? auth }, observer, { keepAllConnections: true }),
    );
  }

  async ask(guard: EtcdGuard, pods: readonly LivePod[]): ReturnType<Etcd['ask']> {
    const client = (this.#client ??= await this.#connect(guard));
    const stopped = explainStoppedMembers(pods, guard.spec, Date.now());
    const failures = new Map<string, Answer>();
    const endpoints = pods.map(async (pod): Promise<MemberEndpoint> => {
      const address = await this.#forward(pod, guard.spec).catch((error: unknown) => {
        failures.set(pod.name, { kind: 'silent', cause: { kind: 'NoPortForward', text: getErrorMessage(error) } });
        return null;
      });
      // The certificate is for the member's real address.
      return { pod: pod.name, address, dnsNames: [...pod.dnsNames, ...getPodFacts(pod, guard.spec).hosts] };
    });
    this.#endpoints = await Promise.all(endpoints);
    const answers = new Map([...(await client.ask(this.#endpoints, ASK_TIMEOUT_MS)), ...failures]);
    const answering = pods.filter(({ name }) => answers.get(name)?.kind === 'status');
    // A forward does not outlast a restart of its member, or a break of the user's connection.
    this.#closeForwards(answering.map(({ uid }) => uid));
    for (const { name } of pods.filter(isUnready)) {
      const answer = answers.get(name);
      if (answer !== undefined) answers.set(name, explainClosedPort(answer));
    }
    for (const [pod, cause] of stopped) {
      if (answers.get(pod)?.kind !== 'status') answers.set(pod, { kind: 'silent', cause });
    }
    return answers;
  }

  prove(pods: readonly string[]): ReturnType<Etcd['prove']> {
    const endpoints = pods.map((pod) => this.#getEndpoint(pod));
    return this.#getClient().prove(endpoints, ASK_TIMEOUT_MS);
  }

  async countKeys(pod: string): ReturnType<Etcd['countKeys']> {
    const result = await this.#getClient().countKeys(this.#getEndpoint(pod), REQUEST_TIMEOUT_MS);
    return result.ok ? result.value : null;
  }

  async findRootProblem(pod: string): Promise<Cause | null> {
    const result = await this.#getClient().checkRoot(this.#getEndpoint(pod), REQUEST_TIMEOUT_MS);
    return result.ok ? null : result.cause;
  }

  moveLeader(leader: string, to: MemberId): Promise<void> {
    return this.#getClient().moveLeader(this.#getEndpoint(leader), to, REQUEST_TIMEOUT_MS);
  }

  async removeMember(via: string, id: MemberId): Promise<void> {
    check('MemberRemove', await this.#getClient().removeMember(this.#getEndpoint(via), id, REQUEST_TIMEOUT_MS));
  }

  async addMember(via: string, peerUrls: readonly string[]): Promise<void> {
    check('MemberAdd', await this.#getClient().addMember(this.#getEndpoint(via), peerUrls, REQUEST_TIMEOUT_MS));
  }

  close(): void {
    this.#connections.close();
    this.#closeForwards([]);
  }

  async #connect(guard: EtcdGuard): Promise<Client> {
    // With a password of their own, users need no permission to read the EtcdGuard's.
    const members = { ...guard.spec.members, ...(this.#login && { auth: undefined }) };
    const { etcd, failure } = await this.#connections.connectTo({ ...guard, spec: { ...guard.spec, members } }, 0);
    return etcd ?? refuse({ kind: 'credentials', detail: failure });
  }

  #getClient(): Client {
    if (this.#client === null) throw new Error('no member has been asked yet');
    return this.#client;
  }

  #getEndpoint(pod: string): MemberEndpoint {
    return this.#endpoints.find((endpoint) => endpoint.pod === pod) ?? { pod, address: null };
  }

  /** Returns null if the pod runs no etcd. */
  async #forward(pod: LivePod, spec: GuardSpec): Promise<string | null> {
    const port = getMemberPort(spec, pod);
    if (pod.phase !== 'Running' || areContainersDown(pod, port)) return null;
    const forward = this.#forwards.get(pod.uid) ?? new PortForward(this.#kubectl, pod.name, port);
    this.#forwards.set(pod.uid, forward);
    return forward.address;
  }

  #closeForwards(keptUids: readonly (string | null)[]): void {
    for (const [uid, forward] of this.#forwards) {
      if (keptUids.includes(uid)) continue;
      forward.close();
      this.#forwards.delete(uid);
    }
  }
}

/** Where nothing listens, a forward accepts the connection and closes it, which looks like a problem with TLS. */
function explainClosedPort(answer: Answer): Answer {
  if (answer.kind === 'status' || !['ClosedAtOnce', 'ClosedInHandshake'].includes(answer.cause.kind)) return answer;
  return { ...answer, cause: { kind: 'Other', text: 'nothing answers on its port' } };
}

function check(method: string, result: Result<unknown>): void {
  if (!result.ok) throw new ExpectedError(`${method}: ${describeCause(result.cause)}`);
}

/** Reads Secrets and ConfigMaps with the user's permissions. kubectl has its own time limit. */
function toApiGetter(kubectl: Kubectl): ApiGetter {
  return {
    async get(resource, name) {
      const object = await kubectl.readObject(resource.plural, name).catch((error: unknown) => {
        throw kubectl.isDenial(error) ? new ApiError('invalid', getErrorMessage(error)) : error;
      });
      return object && resource.parse(object);
    },
  };
}
