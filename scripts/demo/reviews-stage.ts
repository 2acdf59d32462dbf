import { randomUUID } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { once } from 'node:events';
import { request as httpsRequest } from 'node:https';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { stringify } from 'yaml';
import { z } from 'zod';
import type { EtcdCluster } from '../../test/harness/etcd/etcd-cluster.ts';
import { etcdPod } from '../../test/harness/workloads/etcd-pods.ts';
import { until } from '../../test/harness/processes/until.ts';
import { Guard } from './guard.ts';
import { printChapter, check, printOutput, request } from './narration.ts';
import type { Shell } from './shell.ts';
import type { Attempt, Pods, Presence, Stage, Suggestion } from './stage.ts';

const USER = { username: 'kubernetes-admin', groups: ['system:masters', 'system:authenticated'] };
const GRACE_SECONDS = 30;
const GUARDS_FILE = 'guards.yaml';
/**
 * etcd-guard polls reserved members once a second, and must see this one down to notice when it is back. No real pod is
 * replaced faster than that.
 */
const AWAY_MS = 2_500;

const answerSchema = z.object({
  response: z.object({
    uid: z.string(),
    allowed: z.boolean(),
    status: z.object({ code: z.number(), reason: z.string(), message: z.string() }).optional(),
    warnings: z.array(z.string()).default([]),
  }),
});

const STATUS = ['etcd-guard', 'status', '--guards', GUARDS_FILE] as const;

const statusSchema = z.object({
  items: z.tuple([z.object({ status: z.object({ healthyVoters: z.number().nullable() }) })]),
});

interface Parts {
  readonly etcd: EtcdCluster;
  readonly shell: Shell;
  /** Where files go; also where the shell runs. */
  readonly directory: string;
}

/** Plays the API server and the kubelet for an etcd-guard that reads its EtcdGuards from a file. */
export class ReviewsStage implements Stage {
  readonly guard: Guard;
  readonly #parts: Parts;

  private constructor(parts: Parts, guard: Guard) {
    this.#parts = parts;
    this.guard = guard;
  }

  static async start(parts: Parts): Promise<ReviewsStage> {
    const { etcd, directory } = parts;
    await writeFile(join(directory, GUARDS_FILE), guardsFile(etcd));
    const args = [`--guards=${GUARDS_FILE}`];
    return new ReviewsStage(parts, await Guard.start({ directory, args, replicas: 1 }));
  }

  async protect(): Promise<void> {
    printChapter('A file says which etcd cluster is protected');
    const { exitCode } = await this.#parts.shell.show('cat', GUARDS_FILE);
    check(exitCode === 0, `cat ended with exit code ${exitCode}`);
  }

  async showCluster(leader: string): Promise<void> {
    const { exitCode, text } = await this.#parts.shell.show(...STATUS);
    check(exitCode === 0, `etcd-guard status ended with exit code ${exitCode}`);
    const row = new RegExp(String.raw`^default/etcd +${leader} +3/3 `, 'm');
    check(row.test(text), `${leader} leads, and all three members are healthy`);
  }

  async deletePod(pod: string): Promise<Attempt> {
    request(`delete pod ${pod}`);
    return this.#execute(pod, await this.#post(deletion(this.#manifest(pod), false)));
  }

  async deleteBoth([one, other]: readonly [string, string]): Promise<readonly [Attempt, Attempt]> {
    request(`delete pod ${one} and delete pod ${other}, at the same moment`);
    const attempts = await Promise.all([
      this.#post(deletion(this.#manifest(one), false)),
      this.#post(deletion(this.#manifest(other), false)),
    ]);
    return [await this.#execute(one, attempts[0]), await this.#execute(other, attempts[1])];
  }

  /** It is in the guard's memory. */
  async showReservation(): Promise<void> {}

  /** Without an API server, Events only go to the log. */
  async showEvents(): Promise<void> {}

  /** Only Kubernetes has PVCs. */
  async showDeletionProtection(): Promise<void> {}

  async drain(pod: string): Promise<Attempt> {
    request(`evict pod ${pod}`);
    return this.#execute(pod, await this.#post(eviction(pod)));
  }

  async dryRun(pod: string): Promise<Attempt> {
    return this.#post(deletion(this.#manifest(pod), true));
  }

  async getPresence(pod: string): Promise<Presence> {
    return this.#parts.etcd.member(pod).process.running ? 'there' : 'gone';
  }

  async bringBack(pod: string): Promise<void> {
    await delay(AWAY_MS);
    await this.#parts.etcd.restartMember(pod);
    await this.#waitForNoReservations();
    await until('three healthy members', async () => {
      const { text } = await this.#parts.shell.runQuietly(...STATUS, '-o', 'json');
      const [{ status }] = statusSchema.parse(JSON.parse(text)).items;
      return status.healthyVoters === 3;
    });
  }

  listSuggestions({ leader, followers: [follower] }: Pods): readonly Suggestion[] {
    const buildCurlCommand = (pod: string): string =>
      `curl -sSw '\\n' --cacert guard-ca.crt -H 'content-type: application/json' -d @delete-${pod}.json '${this.#url}'`;
    return [
      {
        line: `${STATUS.join(' ')} --watch`,
        shows: 'which pods can be deleted, every second until Ctrl-C',
      },
      {
        line: `etcd-guard check ${leader} --eviction --guards ${GUARDS_FILE}`,
        shows: 'whether a drain would be allowed, in a dry run',
      },
      { line: buildCurlCommand(leader), shows: 'the review of a dry-run delete: denied, it leads' },
      { line: buildCurlCommand(follower), shows: 'the same for a follower: allowed' },
    ];
  }

  async keepRunning(signal: AbortSignal): Promise<void> {
    for (const { name } of this.#parts.etcd.members) {
      const review = deletion(this.#manifest(name), true);
      await writeFile(join(this.#parts.directory, `delete-${name}.json`), JSON.stringify(review));
    }
    // No member was stopped, so none has to be restarted.
    if (!signal.aborted) await once(signal, 'abort');
  }

  async stop(): Promise<void> {
    await this.guard.stop();
  }

  get #url(): string {
    return `${this.guard.url}/validate?timeout=10s`;
  }

  #manifest(pod: string): Record<string, unknown> {
    return etcdPod(this.#parts.etcd.member(pod), { nodeName: `node-of-${pod}` });
  }

  /** Waits until etcd-guard holds no reservation, which means that the deleted member is back. */
  async #waitForNoReservations(): Promise<void> {
    await until('etcd-guard holds no reservation', async () => {
      const reservations = await this.guard.readMetric('etcdguard_reservations');
      return reservations.length > 0 && reservations.every(({ value }) => value === 0);
    });
  }

  async #execute(pod: string, attempt: Attempt): Promise<Attempt> {
    printOutput(attempt.text);
    if (attempt.allowed && this.#parts.etcd.member(pod).process.running) {
      await this.#parts.etcd.stopMember(pod);
    }
    return attempt;
  }

  async #post(review: Review): Promise<Attempt> {
    const body = await post(this.#url, this.guard.ca, JSON.stringify(review));
    const { response } = answerSchema.parse(JSON.parse(body));
    check(response.uid === review.request.uid, `the answer is for another review: ${body}`);
    const { allowed, status, warnings } = response;
    const said = status ? [`${status.code} ${status.reason}: ${status.message}`] : ['allowed'];
    return {
      allowed,
      text: [...warnings.map((warning) => `Warning: ${warning}`), ...said].join('\n'),
    };
  }
}

function guardsFile({ members }: EtcdCluster): string {
  return stringify({
    apiVersion: 'etcd-guard.io/v1alpha1',
    kind: 'EtcdGuard',
    metadata: { name: 'etcd', namespace: 'default' },
    spec: {
      selector: { matchLabels: { app: 'etcd' } },
      members: {
        addresses: Object.fromEntries(members.map(({ name, address }) => [name, address])),
      },
    },
  });
}

interface Review {
  readonly request: { readonly uid: string; readonly [field: string]: unknown };
  readonly [field: string]: unknown;
}

function deletion(pod: Record<string, unknown>, dryRun: boolean): Review {
  const { metadata } = z.object({ metadata: z.looseObject({ name: z.string() }) }).parse(pod);
  return buildReview({
    kind: { group: '', version: 'v1', kind: 'Pod' },
    name: metadata.name,
    operation: 'DELETE',
    dryRun,
    object: null,
    oldObject: pod,
    options: {
      kind: 'DeleteOptions',
      apiVersion: 'meta.k8s.io/v1',
      gracePeriodSeconds: GRACE_SECONDS,
      ...(dryRun ? { dryRun: ['All'] } : {}),
    },
  });
}

function eviction(pod: string): Review {
  return buildReview({
    kind: { group: 'policy', version: 'v1', kind: 'Eviction' },
    subResource: 'eviction',
    name: pod,
    operation: 'CREATE',
    dryRun: false,
    object: {
      kind: 'Eviction',
      apiVersion: 'policy/v1',
      metadata: { name: pod, namespace: 'default' },
    },
    oldObject: null,
    options: { kind: 'CreateOptions', apiVersion: 'meta.k8s.io/v1' },
  });
}

function buildReview(about: Readonly<Record<string, unknown>>): Review {
  const resource = { group: '', version: 'v1', resource: 'pods' };
  return {
    apiVersion: 'admission.k8s.io/v1',
    kind: 'AdmissionReview',
    request: {
      uid: randomUUID(),
      resource,
      requestResource: resource,
      requestKind: about['kind'],
      namespace: 'default',
      userInfo: USER,
      ...about,
    },
  };
}

async function post(url: string, ca: string, body: string): Promise<string> {
  const { promise, resolve, reject } = Promise.withResolvers<string>();
  const posting = httpsRequest(
    url,
    { method: 'POST', ca, headers: { 'content-type': 'application/json' } },
    (response) => {
      let text = '';
      response
        .setEncoding('utf8')
        .on('data', (chunk: string) => (text += chunk))
        .on('end', () => resolve(text))
        .on('error', reject);
    },
  );
  posting.on('error', reject);
  posting.end(body);
  return promise;
}
