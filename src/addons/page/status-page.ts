import { setTimeout as delay } from 'node:timers/promises';
import { Router, type Request } from 'express';
import { guardKey } from '../../cluster/guards/guard-name.ts';
import { recordOf } from '../../text/json.ts';
import { printableJson } from '../../text/plain.ts';
import type { ListedGuard } from '../../status/observation.ts';
import type { PageContext, RunningPage } from '../../serve/add-on.ts';
import type { Decided } from '../../webhook/admission/events.ts';
import { ExpiringCache } from '../../sharing/expiring-cache.ts';
import { chosenDecisions, decisionTable, DecisionLog } from './decisions.ts';
import { EventStreams } from './event-streams.ts';
import { Looks, type LastLook } from './looks.ts';
import { nodesOf, nodeTable, type DrainedNode } from './nodes.ts';
import {
  CONTENT_SECURITY_POLICY,
  guardList,
  guardSummary,
  pageDocument,
  type LiveParts,
} from './page.ts';
import { GUARDS_A_PAGE, guardPage, inOrder, readQuery, wrongIn, type PageQuery } from './query.ts';
import { ICON } from './style.ts';

/** A page is shown with what was seen this lately. */
const YOUNG_MS = 1_000;
/** How long a page waits for members that are slow to answer; what is still missing comes live. */
const WAIT_MS = { few: 2_500, many: 1_000 };
const FEW = 5;
/** Thousands of guards are put in order no more often than that, however many watch. */
const ORDER_MS = 1_000;

const HEADERS: Readonly<Record<string, string>> = {
  'Content-Security-Policy': CONTENT_SECURITY_POLICY,
  'Cross-Origin-Opener-Policy': 'same-origin',
  'Cross-Origin-Resource-Policy': 'same-origin',
  'Permissions-Policy': 'camera=(), geolocation=(), microphone=()',
  'Referrer-Policy': 'no-referrer',
  'X-Frame-Options': 'DENY',
};

export function servePage(context: PageContext): RunningPage {
  return new StatusPage(context);
}

/** The status page, its JSON and its events; costs nothing without clients. */
class StatusPage {
  readonly routes = Router();
  readonly #context: PageContext;
  readonly #looks: Looks;
  readonly #decisions = new DecisionLog();
  readonly #ordered = new ExpiringCache<readonly ListedGuard[]>(ORDER_MS);

  constructor(context: PageContext) {
    this.#context = context;
    this.#looks = new Looks(context.source);
    const streams = new EventStreams((query) => this.#watched(query));
    this.routes.use((_request, response, next) => {
      response.set(HEADERS);
      next();
    });
    this.routes.get('/', async (incoming, response) => {
      response.send(await this.#document(readQuery(parametersOf(incoming))));
    });
    this.routes.get('/api/status', async (incoming, response) => {
      const { status, body } = await this.#answerProgram(parametersOf(incoming));
      response
        .status(status)
        .type('json')
        .send(printableJson(`${JSON.stringify(body)}\n`));
    });
    this.routes.get('/icon.svg', (_request, response) => {
      response.type('svg').end(ICON);
    });
    this.routes.get('/events', (request, response) => {
      streams.open(request, response, readQuery(parametersOf(request)));
    });
  }

  onDecided(decided: Decided): void {
    this.#decisions.add(decided);
  }

  /** No more guards are looked at. */
  stop(): void {
    this.#looks.stop();
  }

  async #document(query: PageQuery): Promise<string> {
    const { version, replica, unready } = this.#context;
    await this.#look(query);
    return pageDocument({ version, replica, query, unready: unready() }, this.#parts(query));
  }

  async #answerProgram(given: URLSearchParams): Promise<{ status: number; body: object }> {
    const wrong = wrongIn(given);
    if (wrong !== null) return { status: 400, body: { error: wrong } };
    const query = readQuery(given);
    const { guard } = query;
    if (guard !== '' && !this.#guards().some((one) => guardKey(one) === guard)) {
      return { status: 404, body: { error: `no guard ${guard}` } };
    }
    return { status: 200, body: await this.#status(query) };
  }

  /** Gives what the page shows, for programs. */
  async #status(query: PageQuery): Promise<object> {
    const { version, replica } = this.#context;
    await this.#look(query);
    const { guards, ...numbers } = guardPage(this.#guards(), query);
    return {
      version,
      replica,
      time: new Date().toISOString(),
      ...numbers,
      perPage: GUARDS_A_PAGE,
      items: guards.map((guard) => statusItem(guard, this.#looks.get(guard))),
      nodes: this.#nodesOf(guards),
      decisions: chosenDecisions(this.#decisions.entries, query),
    };
  }

  /** Gives the nodes by what was last seen of these guards. */
  #nodesOf(guards: readonly ListedGuard[]): readonly DrainedNode[] {
    return nodesOf(guards.flatMap((guard) => this.#looks.get(guard)?.look ?? []));
  }

  /** Each client is a reason to ask etcd, within a bound for all of them together. */
  async #look(query: PageQuery): Promise<void> {
    const { guards } = guardPage(this.#guards(), query);
    const patience = guards.length <= FEW ? WAIT_MS.few : WAIT_MS.many;
    const enough = delay(patience, undefined, { ref: false });
    await Promise.race([this.#looks.freshen(guards, YOUNG_MS), enough]);
  }

  /** Markup of what a page shows now; has it looked at again for those who go on watching. */
  #watched(query: PageQuery): Readonly<Record<string, string>> {
    void this.#looks.freshen(guardPage(this.#guards(), query).guards, YOUNG_MS - 100);
    const parts = Object.entries(this.#parts(query));
    return Object.fromEntries(parts.map(([id, part]) => [id, part.toString()]));
  }

  #parts(query: PageQuery): LiveParts {
    const page = guardPage(this.#guards(), query);
    const { entries } = this.#decisions;
    return {
      summary: guardSummary(page),
      guards: guardList(page, query, (guard) => this.#looks.get(guard)),
      nodes: nodeTable(this.#nodesOf(page.guards)),
      decisions: decisionTable(chosenDecisions(entries, query), entries.length),
    };
  }

  #guards(): readonly ListedGuard[] {
    return this.#ordered.get('all', () => inOrder(this.#context.source.known()));
  }
}

/** Express reads none: a query of any content is bounded by `readQuery`. */
function parametersOf({ url }: Request): URLSearchParams {
  return new URLSearchParams(url.replace(/^[^?]*/, ''));
}

/**
 * One guard of `/api/status`: an item of `etcd-guard status -o json`, when it was seen, and why it could not be
 * looked at. null: not yet, or not known.
 */
function statusItem({ namespace, name }: ListedGuard, looked: LastLook | null) {
  const { look, atMs } = looked ?? { look: null, atMs: null };
  const pods = look?.pods ?? [];
  return {
    apiVersion: 'etcd-guard.io/v1alpha1',
    kind: 'EtcdGuard',
    metadata: { namespace, name },
    spec: look && openPart(look.object['spec']),
    status: look && look.status,
    pods: pods.map(({ pod, decision, reason, message }) => ({ pod, decision, reason, message })),
    seen: atMs === null ? null : new Date(atMs).toISOString(),
    failure: looked && look === null ? (looked.failure ?? 'it has gone') : null,
  };
}

/** Picks what of a spec may be shown: nothing that tells where credentials are. */
export function openPart(spec: unknown): unknown {
  const { selector, suspend, members, policy } = recordOf(spec);
  const { port, addresses, voters, runOn } = recordOf(members);
  return { selector, suspend, members: { port, addresses, voters, runOn }, policy };
}
