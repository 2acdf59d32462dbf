import { setTimeout as delay } from 'node:timers/promises';
import { Router, type Request } from 'express';
import { toObjectKey } from '../../kubernetes/guards/names.ts';
import { CALLER_KEYWORDS } from '../../kubernetes/guards/schema.ts';
import { toRecord } from '../../text/json.ts';
import { escapeJsonControls } from '../../text/sanitize.ts';
import { MODE_NAMES, withMode } from '../../status/mode.ts';
import type { ListedGuard, StatusSource } from '../../status/observation.ts';
import type { PageContext, RunningPage } from '../../serve/add-on.ts';
import type { DecisionRecord } from '../../webhook/admission/events.ts';
import { ExpiringCache } from '../../concurrency/expiring-cache.ts';
import { filterDecisions, renderDecisionTable, DecisionLog } from './decisions.ts';
import { EventStreams } from './event-streams.ts';
import { ObservationCache, type ObservationResult } from './observation-cache.ts';
import { groupByNode, renderNodeTable, type NodeDrainVerdict } from './nodes.ts';
import { CONTENT_SECURITY_POLICY, renderGuardList, renderGuardSummary, renderPage, type LiveParts } from './page.ts';
import { GUARDS_PER_PAGE, paginateGuards, sortGuards, parseQuery, validateQuery, type PageQuery } from './query.ts';
import { ICON } from './style.ts';

/** The maximum age of an observation (the state of one guard's etcd) that is shown on a page. */
const MAX_AGE_MS = 1_000;
/** How long a page load waits for slow members. Later results arrive through the event stream. */
const WAIT_MS = { fewGuards: 2_500, manyGuards: 1_000 };
const FEW_GUARDS = 5;
/**
 * The sorted guard list is cached this long, because there can be thousands of guards and many
 * clients.
 */
const SORT_CACHE_MS = 1_000;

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
  readonly #observations: ObservationCache;
  readonly #decisions = new DecisionLog();
  readonly #sortedGuards = new ExpiringCache<readonly ListedGuard[]>(SORT_CACHE_MS);

  constructor(context: PageContext) {
    this.#context = context;
    this.#observations = new ObservationCache(observeWithMode(context), context.log);
    const streams = new EventStreams((query) => this.#renderLiveUpdate(query));
    this.routes.use((_request, response, next) => {
      response.set(HEADERS);
      next();
    });
    this.routes.get('/', async (request, response) => {
      response.send(await this.#renderDocument(parseQuery(getSearchParams(request))));
    });
    this.routes.get('/api/status', async (request, response) => {
      const { status, body } = await this.#handleApiRequest(getSearchParams(request));
      response
        .status(status)
        .type('json')
        .send(escapeJsonControls(`${JSON.stringify(body)}\n`));
    });
    this.routes.get('/icon.svg', (_request, response) => {
      response.type('svg').end(ICON);
    });
    this.routes.get('/events', (request, response) => {
      streams.open(request, response, parseQuery(getSearchParams(request)));
    });
  }

  onDecided(record: DecisionRecord): void {
    this.#decisions.add(record);
  }

  /** Stops observing guards. */
  stop(): void {
    this.#observations.stop();
  }

  async #renderDocument(query: PageQuery): Promise<string> {
    const { version, replica, mode, getUnreadyReason } = this.#context;
    await this.#refresh(query);
    return renderPage({ version, replica, mode, query, unreadyReason: getUnreadyReason() }, this.#renderParts(query));
  }

  async #handleApiRequest(parameters: URLSearchParams): Promise<{ status: number; body: object }> {
    const problem = validateQuery(parameters);
    if (problem !== null) return { status: 400, body: { error: problem } };
    const query = parseQuery(parameters);
    const { guard } = query;
    if (guard !== '' && !this.#listGuards().some((listed) => toObjectKey(listed) === guard)) {
      return { status: 404, body: { error: `no EtcdGuard ${guard}` } };
    }
    return { status: 200, body: await this.#buildStatus(query) };
  }

  /** Builds the response of `/api/status`. */
  async #buildStatus(query: PageQuery): Promise<object> {
    const { version, replica, mode } = this.#context;
    await this.#refresh(query);
    const { guards, ...totals } = paginateGuards(this.#listGuards(), query);
    return {
      version,
      replica,
      mode: MODE_NAMES[mode],
      time: new Date().toISOString(),
      ...totals,
      perPage: GUARDS_PER_PAGE,
      items: guards.map((guard) => buildStatusItem(guard, this.#observations.get(guard))),
      nodes: this.#getNodes(guards),
      decisions: filterDecisions(this.#decisions.entries, query),
    };
  }

  /** Returns whether each node can be drained, according to the last observations of these guards. */
  #getNodes(guards: readonly ListedGuard[]): readonly NodeDrainVerdict[] {
    return groupByNode(guards.flatMap((guard) => this.#observations.get(guard)?.observation ?? []));
  }

  /** Refreshes the observations of the page's guards, waiting only a limited time. */
  async #refresh(query: PageQuery): Promise<void> {
    const { guards } = paginateGuards(this.#listGuards(), query);
    const timeoutMs = guards.length <= FEW_GUARDS ? WAIT_MS.fewGuards : WAIT_MS.manyGuards;
    const timeout = delay(timeoutMs, undefined, { ref: false });
    await Promise.race([this.#observations.refresh(guards, MAX_AGE_MS), timeout]);
  }

  /** Renders the live parts of the page from cached observations, and starts a refresh for the next update. */
  #renderLiveUpdate(query: PageQuery): Readonly<Record<string, string>> {
    void this.#observations.refresh(paginateGuards(this.#listGuards(), query).guards, MAX_AGE_MS - 100);
    const parts = Object.entries(this.#renderParts(query));
    return Object.fromEntries(parts.map(([id, part]) => [id, part.toString()]));
  }

  #renderParts(query: PageQuery): LiveParts {
    const page = paginateGuards(this.#listGuards(), query);
    const { entries } = this.#decisions;
    const { mode } = this.#context;
    return {
      summary: renderGuardSummary(page),
      guards: renderGuardList(page, query, (guard) => this.#observations.get(guard)),
      nodes: renderNodeTable(this.#getNodes(page.guards), mode),
      decisions: renderDecisionTable(filterDecisions(entries, query), entries.length, mode),
    };
  }

  #listGuards(): readonly ListedGuard[] {
    return this.#sortedGuards.get('all', () => sortGuards(this.#context.source.listGuards()));
  }
}

/** Returns a source that marks each observed status with this replica's mode. */
function observeWithMode({ source, mode }: PageContext): StatusSource {
  return {
    observationsPerSecond: source.observationsPerSecond,
    listGuards: () => source.listGuards(),
    async observe(guard) {
      const observation = await source.observe(guard);
      return observation && { ...observation, status: withMode(observation.status, mode) };
    },
  };
}

/** Returns the query parameters. Express's query parser is off, and `parseQuery` limits the length of each value. */
function getSearchParams({ url }: Request): URLSearchParams {
  return new URLSearchParams(url.replace(/^[^?]*/, ''));
}

/**
 * Builds one item of `/api/status`: the item of `etcd-guard status -o json`, plus the observation
 * time and any failure. Unknown values are null.
 */
function buildStatusItem({ namespace, name }: ListedGuard, lastResult: ObservationResult | null) {
  const { observation, atMs } = lastResult ?? { observation: null, atMs: null };
  const pods = observation?.pods ?? [];
  return {
    apiVersion: 'etcd-guard.io/v1alpha1',
    kind: 'EtcdGuard',
    metadata: { namespace, name },
    spec: observation && redactSpec(observation.object['spec']),
    status: observation && observation.status,
    pods: pods.map(({ pod, decision, reason, message }) => ({ pod, decision, reason, message })),
    seen: atMs === null ? null : new Date(atMs).toISOString(),
    failure: lastResult && observation === null ? (lastResult.failure ?? 'it no longer exists') : null,
  };
}

/** Returns the parts of a spec that are safe to show, omitting references to credentials, and users and groups. */
export function redactSpec(spec: unknown): unknown {
  const { selector, suspend, members, policy } = toRecord(spec);
  const { port, addresses, voters, runOn } = toRecord(members);
  return { selector, suspend, members: { port, addresses, voters, runOn }, policy: policy && redactPolicy(policy) };
}

function redactPolicy(policy: unknown): unknown {
  const { exempt: _exempt, handOff, ...settings } = toRecord(policy);
  const keywords = Array.isArray(handOff) ? handOff.filter((entry) => CALLER_KEYWORDS.has(entry)) : undefined;
  return { ...settings, handOff: keywords };
}
