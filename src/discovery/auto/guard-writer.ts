import { ApiError, type KubernetesApi, type KubernetesObject, type Stored } from '../../kubernetes/api/api.ts';
import { NAMESPACES } from '../../kubernetes/api/resources.ts';
import { hasDeletionProtection, listProtectedClaims } from '../../kubernetes/guards/deletion-protection.ts';
import { guardsIn } from '../../kubernetes/guards/guard-resource.ts';
import type { Namespace } from '../../objects/kinds.ts';
import type { Logger } from '../../telemetry/logger.ts';
import { describeChartUpgrade } from '../../text/chart-value.ts';
import type { Json } from '../../text/json.ts';
import type { RecordEvent } from '../../webhook/admission/events.ts';
import type { ObjectReference } from '../../webhook/admission/guard-source.ts';
import { PROTECT_LABEL } from '../../objects/protect-label.ts';
import { buildProtectionEndedEvent } from './findings.ts';
import { REQUEST_TIMEOUT_MS } from './namespace-state.ts';

export interface WriterContext {
  readonly api: KubernetesApi;
  readonly log: Logger;
  readonly recordEvent: RecordEvent;
  /** True while this replica holds the Lease. */
  readonly mayWrite: () => boolean;
}

/** The field manager's name must not start with `kubectl-`, since Flux takes over the fields of such managers. */
const WRITE_OPTIONS = { fieldManager: 'etcd-guard-auto-protect', timeoutMs: REQUEST_TIMEOUT_MS };

/** Writes EtcdGuards during one reconcile of a namespace, and logs each write. A failure rejects with an ApiError. */
export class GuardWriter {
  #namespace: Stored<Namespace>;
  readonly #context: WriterContext;
  #createdCount = 0;

  constructor(namespace: Stored<Namespace>, context: WriterContext) {
    this.#namespace = namespace;
    this.#context = context;
  }

  /** The number of guards created so far, including those whose creation may have succeeded despite an error. */
  get createdCount(): number {
    return this.#createdCount;
  }

  /** Creates a guard. If it needs the webhooks, first labels the namespace. */
  async create(name: string, guard: Json, { needsLabel }: { readonly needsLabel: boolean }): Promise<void> {
    // Start with a dry run: a quota or a policy may reject the guard, and then the namespace must stay unlabelled.
    await this.#api.create(this.#guardResource, guard, REQUEST_TIMEOUT_MS, {
      ...WRITE_OPTIONS,
      dryRun: true,
    });
    if (needsLabel) await this.labelNamespace();
    this.#createdCount += 1;
    await this.#api.create(this.#guardResource, guard, REQUEST_TIMEOUT_MS, WRITE_OPTIONS);
    this.#logWrite(name, 'create');
  }

  async patch(guard: KubernetesObject, patch: Json): Promise<void> {
    const { name } = guard.metadata;
    const patched = await this.#api.patch(this.#guardResource, name, patch, WRITE_OPTIONS);
    this.#logWrite(name, 'patch');
    if (hasDeletionProtection(patched)) return;
    this.reportEndOfProtection(
      guard,
      `etcd-guard now runs without autoProtect.deletionProtection. To keep them, ${describeChartUpgrade('autoProtect.deletionProtection=true')}, or remove the component no-deletion-protection from your kustomization`,
    );
  }

  /** Records a Warning, if the guard protected any claims until now. */
  reportEndOfProtection(guard: KubernetesObject, cause: string): void {
    const claims = listProtectedClaims(guard).map(({ name }) => name);
    if (claims.length > 0) this.#context.recordEvent(buildProtectionEndedEvent(toGuardReference(guard), claims, cause));
  }

  async delete(guard: KubernetesObject): Promise<void> {
    await this.#api.delete(this.#guardResource, guard, REQUEST_TIMEOUT_MS);
    this.#logWrite(guard.metadata.name, 'delete');
  }

  /** Sets PROTECT_LABEL on the namespace, unless it has that label, and returns the namespace. */
  async labelNamespace(): Promise<Stored<Namespace>> {
    const { name, labels, resourceVersion } = this.#namespace.metadata;
    if (labels?.[PROTECT_LABEL] !== undefined) return this.#namespace;
    const metadata = { resourceVersion, labels: { [PROTECT_LABEL]: 'auto' } };
    this.#namespace = await this.#api.patch(NAMESPACES, name, { metadata }, WRITE_OPTIONS);
    return this.#namespace;
  }

  get #guardResource() {
    return guardsIn(this.#namespace.metadata.name);
  }

  /** Returns the API client. Throws if the Lease was lost. */
  get #api(): KubernetesApi {
    if (this.#context.mayWrite()) return this.#context.api;
    throw new ApiError('conflict', 'this replica no longer holds the Lease');
  }

  #logWrite(name: string, verb: string): void {
    const guard = `${this.#namespace.metadata.name}/${name}`;
    this.#context.log.info({ guard, verb }, 'auto-protect changed an EtcdGuard');
  }
}

export function toGuardReference({ metadata: { namespace = '', name, uid } }: KubernetesObject): ObjectReference {
  return { apiVersion: 'etcd-guard.io/v1alpha1', kind: 'EtcdGuard', namespace, name, uid };
}
