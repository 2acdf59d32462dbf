import type { Handler } from 'express';
import type { ZodType } from 'zod';
import type { LazyHooks, CommandHooks } from '../cli/surroundings.ts';
import type { ServeConfig } from '../cli/options.ts';
import type { KubernetesApi } from '../cluster/api/api.ts';
import type { ResourceDiscovery } from '../cluster/api/discovery.ts';
import type { ClusterReader } from '../cluster/guards/cluster-reader.ts';
import type { RecordEvent, Decided } from '../webhook/admission/events.ts';
import type { ReviewHandler } from '../webhook/admission/review-handler.ts';
import type { Advise } from '../webhook/admission/advice.ts';
import type { FollowerContext, LookFollower } from '../status/look-follower.ts';
import type { StatusSource } from '../status/observation.ts';
import type { Backend } from './backend.ts';
import type { Observers } from './observers.ts';
import type { Registration } from './certificates/context.ts';
import type { MetricDescription } from '../telemetry/metric-definitions.ts';

/** An add-on is the hooks that it has, each loaded only by the command that calls it. */
export type AddOn = LazyHooks<Hooks>;

/** Every place where the core calls add-ons. */
interface Hooks extends CommandHooks {
  /** Runs beside the reviews of pods in a cluster. */
  readonly serveCluster: (context: AddOnContext) => RunningAddOn;
  /** Serves guards from files instead of a cluster's; throws a CommandError that names every problem. */
  readonly serveFiles: (files: readonly string[], observers: Observers) => Promise<Backend>;
  /** Shows guards to people, on the metrics port. */
  readonly servePage: (context: PageContext) => RunningPage;
  /** For `npm run docs:metrics`. */
  readonly metricDescriptions: Readonly<Record<string, MetricDescription>>;
  /** For `npm run crd`; the file is below deploy/webhook. */
  readonly crd: { readonly file: string; readonly spec: ZodType; readonly status: ZodType };
}

/** What an add-on is given in a cluster. */
export interface AddOnContext extends Observers {
  readonly config: ServeConfig;
  readonly api: KubernetesApi & ResourceDiscovery;
  readonly reader: ClusterReader;
  readonly recordEvent: RecordEvent;
  /** The name of the ValidatingWebhookConfiguration for pods; those of add-ons begin with it. */
  readonly webhookConfiguration: string;
  /** Tells whether this replica holds the Lease at this moment; to be asked right before each write. */
  readonly mayWrite: () => boolean;
}

/** What an add-on does in a cluster; one that is turned off may do nothing. */
export interface RunningAddOn {
  /** Where the API server asks its webhook, and what answers there. */
  readonly path?: string;
  readonly handle?: ReviewHandler;
  /** A webhook configuration of its own, which is to trust our certificate. */
  readonly registration?: Registration;
  readonly advise?: Advise;
  /** Makes what writes by the findings whenever a guard's status is renewed. */
  followerOf?(context: FollowerContext): LookFollower;
  /** Called in turn with `onStoppedLeading`, on the one replica that holds the Lease. */
  onStartedLeading?(): void;
  onStoppedLeading?(): void;
  /** Ends within a few seconds; never rejects. */
  close?(): Promise<void>;
}

/** What a page is made of. */
export interface PageContext {
  readonly source: StatusSource;
  readonly version: string;
  /** Which replica answers: its pod's name, or the host's. */
  readonly replica: string;
  /** Gives the reason why this replica answers no reviews; null: it does. */
  readonly unready: () => string | null;
}

export interface RunningPage {
  readonly routes: Handler;
  /** Is told of each answered review of a guarded pod. */
  onDecided(decided: Decided): void;
  stop(): void;
}
