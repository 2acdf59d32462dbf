import type { Handler } from 'express';
import type { ZodType } from 'zod';
import type { LazyHooks, CommandHooks } from '../cli/context.ts';
import type { ServeConfig } from '../cli/options.ts';
import type { KubernetesApi } from '../kubernetes/api/api.ts';
import type { ResourceDiscovery } from '../kubernetes/api/discovery.ts';
import type { ClusterReader } from '../kubernetes/guards/cluster-reader.ts';
import type { RecordEvent, DecisionRecord } from '../webhook/admission/events.ts';
import type { ReviewHandler } from '../webhook/admission/review-handler.ts';
import type { Adviser } from '../webhook/admission/advice.ts';
import type { WriteContext, ReconcileHook } from '../status/reconcile-hook.ts';
import type { StatusSource } from '../status/observation.ts';
import type { Backend } from './backend.ts';
import type { Observers } from './observers.ts';
import type { WebhookRegistration } from './certificates/context.ts';
import type { MetricDescription } from '../telemetry/metric-definitions.ts';

/** An add-on is a set of hooks. Each hook is loaded only by the command that calls it. */
export type AddOn = LazyHooks<Hooks>;

/** Every place where the core calls add-ons. */
interface Hooks extends CommandHooks {
  /** Starts the add-on when `serve` runs against Kubernetes. */
  readonly serveCluster: (context: AddOnContext) => RunningAddOn;
  /** Loads guards from files instead of Kubernetes. Throws a CommandError that lists every problem. */
  readonly serveFiles: (files: readonly string[], observers: Observers) => Promise<Backend>;
  /** Serves the status page on the metrics port. */
  readonly servePage: (context: PageContext) => RunningPage;
  /** For `npm run docs:metrics`. */
  readonly metricDescriptions: Readonly<Record<string, MetricDescription>>;
  /** For `npm run crd`; the file is below deploy/webhook. */
  readonly crd: { readonly file: string; readonly spec: ZodType; readonly status: ZodType };
}

/** The dependencies passed to an add-on's `serveCluster` hook. */
export interface AddOnContext extends Observers {
  readonly config: ServeConfig;
  readonly api: KubernetesApi & ResourceDiscovery;
  readonly reader: ClusterReader;
  readonly recordEvent: RecordEvent;
  /** The name of the ValidatingWebhookConfiguration for pods. Add-ons use it as a prefix for their own. */
  readonly webhookConfiguration: string;
  /** True if this replica holds the Lease right now. Call it immediately before each write. */
  readonly mayWrite: () => boolean;
  /** True if the watch of EtcdGuards shows a volume of this uid in `status.volumes`. Works while the API server is down. */
  readonly isRecordedVolume: (namespace: string, uid: string) => boolean;
}

/** A started add-on. All members are optional, since a disabled add-on does nothing. */
export interface RunningAddOn {
  /** The path of the add-on's webhook; `handle` serves it. */
  readonly path?: string;
  readonly handle?: ReviewHandler;
  /** The add-on's own webhook configuration, whose caBundle must trust the serving certificate. */
  readonly registration?: WebhookRegistration;
  readonly advise?: Adviser;
  /** Creates a listener that acts on the result each time a guard's status is reconciled. */
  createFollower?(context: WriteContext): ReconcileHook;
  /** Called when this replica acquires the Lease; alternates with `onStoppedLeading`. */
  onStartedLeading?(): void;
  onStoppedLeading?(): void;
  /** Resolves within a few seconds and never rejects. */
  close?(): Promise<void>;
}

/** The dependencies passed to the `servePage` hook. */
export interface PageContext {
  readonly source: StatusSource;
  readonly version: string;
  /** The name of this replica's pod, or the host name. */
  readonly replica: string;
  /** Returns why this replica is not ready, or null if it is. */
  readonly unready: () => string | null;
}

export interface RunningPage {
  readonly routes: Handler;
  /** Called for each answered review of a guarded pod. */
  onDecided(decided: DecisionRecord): void;
  stop(): void;
}
