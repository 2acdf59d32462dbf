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

/** The maximum age of an observation shown on a page. */
const YOUNG_MS = 1_000;
/** How long a page load waits for slow members. Later results arrive through the event stream. */
const WAIT_MS = { few: 2_500, many: 1_000 };
const FEW = 5;
/**
 * The sorted guard list is cached this long, because there can be thousands of guards and many
 * clients.
 */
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

/** Serves the status page, its JSON API and its event stream. Does no work without clients. */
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

  /** Stops observing guards. */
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

  /** Builds the response of `/api/status`. */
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

  /** Returns the nodes from the last observations of these guards. */
  #nodesOf(guards: readonly ListedGuard[]): readonly DrainedNode[] {
    return nodesOf(guards.flatMap((guard) => this.#looks.get(guard)?.look ?? []));
  }

  /** Refreshes the observations of the page's guards, waiting only a limited time. */
  async #look(query: PageQuery): Promise<void> {
    const { guards } = guardPage(this.#guards(), query);
    const patience = guards.length <= FEW ? WAIT_MS.few : WAIT_MS.many;
    const enough = delay(patience, undefined, { ref: false });
    await Promise.race([this.#looks.freshen(guards, YOUNG_MS), enough]);
  }

  /** Renders the live parts from the cache, and starts a refresh for the next update. */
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

/** Returns the query parameters. Express's query parser is off; `readQuery` bounds any input. */
function parametersOf({ url }: Request): URLSearchParams {
  return new URLSearchParams(url.replace(/^[^?]*/, ''));
}

/**
 * Builds one item of `/api/status`: the item of `etcd-guard status -o json`, plus the observation
 * time and any failure. Unknown values are null.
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

/** Returns the parts of a spec that are safe to show, omitting references to credentials. */
export function openPart(spec: unknown): unknown {
  const { selector, suspend, members, policy } = recordOf(spec);
  const { port, addresses, voters, runOn } = recordOf(members);
  return { selector, suspend, members: { port, addresses, voters, runOn }, policy };
}
