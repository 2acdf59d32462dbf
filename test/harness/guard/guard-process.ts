import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { IncomingMessage } from 'node:http';
import { Agent, request as httpsRequest } from 'node:https';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { stringify } from 'yaml';
import { z } from 'zod';
import { CertificateAuthority, type CertificateFiles } from '../network/certificates.ts';
import { KEEP_ALIVE } from '../network/keep-alive.ts';
import type { EtcdCluster } from '../etcd/etcd-cluster.ts';
import type { KubeObject } from '../kubernetes/kube-client.ts';
import { ManagedProcess } from '../processes/managed-process.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../processes/reaper.ts';
import { HANG_TIMEOUT_MS } from '../processes/until.ts';

/** What tests vary in an EtcdGuard; the rest follows from the cluster. */
export interface GuardOptions {
  readonly name?: string;
  readonly namespace?: string;
  readonly selector?: unknown;
  readonly policy?: Readonly<Record<string, unknown>>;
  readonly tls?: Readonly<Record<string, string>>;
  readonly auth?: Readonly<Record<string, string>>;
  /** Addresses by pod name, which extend or override those of the cluster's members. */
  readonly addresses?: Readonly<Record<string, string>>;
}

/** An EtcdGuard for a cluster whose members are the pods. */
export function guardFor(cluster: EtcdCluster, options: GuardOptions = {}): unknown {
  const { name = 'etcd', namespace = 'default', addresses = {}, selector, policy } = options;
  const own = Object.fromEntries(cluster.members.map((member) => [member.name, member.address]));
  const [first] = cluster.members;
  return {
    apiVersion: 'etcd-guard.io/v1alpha1',
    kind: 'EtcdGuard',
    metadata: { name, namespace },
    spec: {
      ...(selector !== undefined && { selector }),
      members: {
        port: first?.port,
        addresses: { ...own, ...addresses },
        ...(options.tls && { tls: options.tls }),
        ...(options.auth && { auth: options.auth }),
      },
      ...(policy && { policy }),
    },
  };
}

/** The text of a file with these documents. */
export function guardFile(...documents: readonly unknown[]): string {
  return documents.map((document) => stringify(document)).join('---\n');
}

export interface GuardProcessOptions {
  /** main.js of the built program. */
  readonly program: string;
  /**
   * The content of the EtcdGuards file; `args` can name more files. With null, the EtcdGuards come from the cluster
   * whose kubeconfig is in `args`.
   */
  readonly guards: string | null;
  /** More arguments for `serve`. If a flag is repeated, the last value applies. */
  readonly args?: readonly string[];
  /** The HTTPS port. The default is any free port. */
  readonly port?: number;
  /** The CA that issues its certificate. By default it gets a new one. */
  readonly authority?: CertificateAuthority;
  /** Serve the certificate that is made in memory. */
  readonly selfSigned?: boolean;
  /** Variables to add to this process's environment. */
  readonly env?: NodeJS.ProcessEnv;
  /** The Node binary to use. The default is the one that runs the tests. */
  readonly node?: string | undefined;
}

/** A line of the program's log. */
export type LogLine = Readonly<Record<string, unknown>>;

const listeningSchema = z.object({ https: z.string(), http: z.string() });

const reviewSchema = z.object({
  response: z.looseObject({
    uid: z.string(),
    allowed: z.boolean(),
    status: z
      .looseObject({
        code: z.number(),
        reason: z.string(),
        message: z.string(),
      })
      .optional(),
    warnings: z.array(z.string()).optional(),
    auditAnnotations: z.record(z.string(), z.string()).optional(),
  }),
});

/** `response` of an AdmissionReview. */
export type ReviewResponse = z.infer<typeof reviewSchema>['response'];

/** Starts the built program as `serve`, and waits for its listening line. */
export async function startGuard(options: GuardProcessOptions): Promise<GuardProcess> {
  const directory = await createTemporaryDirectory('etcd-guard');
  try {
    return await GuardProcess.start(options, directory);
  } catch (error) {
    await directory.remove();
    throw error;
  }
}

export class GuardProcess {
  readonly process: ManagedProcess;
  /** host:port */
  readonly https: string;
  /** http://host:port */
  readonly url: string;
  /** The CA of its certificate, in PEM. */
  readonly ca: string;
  readonly authority: CertificateAuthority;
  readonly guardsFile: string;
  readonly certificate: CertificateFiles;
  readonly #agent: Agent;
  readonly #directory: TemporaryDirectory;

  private constructor(init: {
    process: ManagedProcess;
    listening: z.infer<typeof listeningSchema>;
    ca: string;
    authority: CertificateAuthority;
    guardsFile: string;
    certificate: CertificateFiles;
    directory: TemporaryDirectory;
  }) {
    this.process = init.process;
    this.https = init.listening.https;
    this.url = `http://${init.listening.http}`;
    this.ca = init.ca;
    this.authority = init.authority;
    this.guardsFile = init.guardsFile;
    this.certificate = init.certificate;
    this.#agent = new Agent({ ca: init.ca, ...KEEP_ALIVE });
    this.#directory = init.directory;
  }

  static async start(options: GuardProcessOptions, directory: TemporaryDirectory): Promise<GuardProcess> {
    const { program, guards, args = [], port = 0, selfSigned = false } = options;
    const guardsFile = join(directory.path, 'guards.yaml');
    if (guards !== null) await writeFile(guardsFile, guards);
    const authority = await getCa(options);
    const certificate = await authority.issueFiles(directory.path, 'serving', {
      commonName: 'etcd-guard',
      names: ['127.0.0.1', 'localhost'],
    });
    const started = await ManagedProcess.start(
      getNodeBinary(options),
      [
        program,
        'serve',
        ...(guards === null ? [] : [`--guards=${guardsFile}`]),
        `--listen=127.0.0.1:${port}`,
        '--metrics-listen=127.0.0.1:0',
        '--shutdown-delay=0s',
        ...(selfSigned ? [] : [`--tls-cert=${certificate.certFile}`, `--tls-key=${certificate.keyFile}`]),
        ...args,
      ],
      {
        ...(options.env && { env: { ...process.env, ...options.env } }),
        name: 'etcd-guard',
        ready: ({ output }) => output.includes('"msg":"listening"'),
      },
    );
    const lines = logLines(started.output);
    const made = lines.find((line) => typeof line['caBundle'] === 'string');
    return new GuardProcess({
      process: started,
      listening: listeningSchema.parse(lines.find(({ msg }) => msg === 'listening')),
      ca: selfSigned ? Buffer.from(String(made?.['caBundle']), 'base64').toString() : authority.cert,
      authority,
      guardsFile,
      certificate,
      directory,
    });
  }

  /** Everything it has logged, up to the last complete line. */
  get log(): readonly LogLine[] {
    return logLines(this.process.output);
  }

  /** The first log line with this message, once there is one. */
  async waitForLog(msg: string): Promise<LogLine> {
    return this.process.waitOrExplain(`no log line '${msg}'`, HANG_TIMEOUT_MS, () =>
      this.log.find((line) => line['msg'] === msg),
    );
  }

  /** Waits for the log line about the review with this uid. */
  async waitForDecision(requestId: string): Promise<LogLine> {
    return this.process.waitOrExplain(`no log line about review ${requestId}`, HANG_TIMEOUT_MS, () =>
      this.log.find((line) => line['requestId'] === requestId),
    );
  }

  /** Posts any JSON to /validate, or to the path of another webhook. */
  async post(body: unknown, query = '?timeout=10s', path = '/validate'): Promise<{ status: number; body: unknown }> {
    const text = JSON.stringify(body);
    const request = httpsRequest(`https://${this.https}${path}${query}`, {
      method: 'POST',
      agent: this.#agent,
      headers: { 'content-type': 'application/json', 'content-length': Buffer.byteLength(text) },
    });
    request.end(text);
    const [response]: unknown[] = await once(request, 'response');
    if (!(response instanceof IncomingMessage)) throw new Error('no response');
    return { status: response.statusCode ?? 0, body: await json(response) };
  }

  /** Posts a review and gives its response. */
  async review(body: unknown, query?: string, path?: string): Promise<ReviewResponse> {
    const answer = await this.post(body, query, path);
    return reviewSchema.parse(answer.body).response;
  }

  async readMetrics(): Promise<string> {
    const response = await fetch(`${this.url}/metrics`);
    return response.text();
  }

  /** Returns the samples whose name has this prefix. Keys look like `name{a="…",b="…"}`, with sorted labels. */
  async readSamples(prefix: string): Promise<Readonly<Record<string, number>>> {
    const lines = (await this.readMetrics()).split('\n').filter((line) => line.startsWith(prefix));
    return Object.fromEntries(
      lines.map((line) => {
        const end = line.lastIndexOf(' ');
        return [sortLabels(line.slice(0, end)), Number(line.slice(end + 1))];
      }),
    );
  }

  /** Live reservations of all guards. */
  async countReservations(): Promise<number> {
    const values = Object.values(await this.readSamples('etcdguard_reservations{'));
    return values.reduce((sum, value) => sum + value, 0);
  }

  async stop(): Promise<void> {
    this.#agent.destroy();
    await this.process.kill();
    await this.#directory.remove();
  }
}

function getNodeBinary({ node }: GuardProcessOptions): string {
  return node ?? process.execPath;
}

async function getCa({ authority }: GuardProcessOptions): Promise<CertificateAuthority> {
  return authority ?? CertificateAuthority.create('etcd-guard authority');
}

/** Sorts the labels of a series, since their order has no meaning. */
export function sortLabels(series: string): string {
  const labels = series.match(/\w+="[^"]*"/g) ?? [];
  const [name] = series.split('{', 1);
  return labels.length === 0 ? series : `${name}{${labels.toSorted().join()}}`;
}

const lineSchema = z.record(z.string(), z.unknown());

/** Parses the complete lines. The first line may be cut off, because only the end of long output is kept. */
function logLines(output: string): readonly LogLine[] {
  const begin = output.startsWith('{') ? 0 : output.indexOf('\n') + 1;
  const complete = output.slice(begin, output.lastIndexOf('\n') + 1);
  return complete
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => lineSchema.parse(JSON.parse(line)));
}

let serial = 0;

/** What tests vary in a review of a deletion. */
export interface DeletionOptions {
  readonly namespace?: string;
  readonly uid?: string;
  readonly dryRun?: boolean;
  readonly metadata?: Readonly<Record<string, unknown>>;
  readonly spec?: Readonly<Record<string, unknown>>;
  readonly status?: Readonly<Record<string, unknown>>;
  readonly user?: string;
}

/** The review of a DELETE of a running pod, as the API server sends it. */
export function deleteReview(pod: string, options: DeletionOptions = {}): unknown {
  const { namespace = 'default', dryRun = false, user = 'alice' } = options;
  return buildReview({
    operation: 'DELETE',
    name: pod,
    namespace,
    userInfo: { username: user, groups: ['system:authenticated'] },
    object: null,
    oldObject: {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { name: pod, namespace, uid: options.uid ?? `uid-${pod}`, ...options.metadata },
      spec: { nodeName: 'node', containers: [{ name: 'etcd' }], ...options.spec },
      status: { phase: 'Running', ...options.status },
    },
    dryRun,
    options: { kind: 'DeleteOptions', apiVersion: 'meta.k8s.io/v1', gracePeriodSeconds: 30 },
  });
}

/** The review of an eviction, as the API server sends it. */
export function evictionReview(pod: string, options: DeletionOptions = {}): unknown {
  const { namespace = 'default', dryRun = false, user = 'alice' } = options;
  return buildReview({
    subResource: 'eviction',
    requestSubResource: 'eviction',
    operation: 'CREATE',
    name: pod,
    namespace,
    userInfo: { username: user, groups: ['system:authenticated'] },
    object: {
      apiVersion: 'policy/v1',
      kind: 'Eviction',
      metadata: { name: pod, namespace },
      deleteOptions: {},
    },
    oldObject: null,
    dryRun,
    options: { kind: 'CreateOptions', apiVersion: 'meta.k8s.io/v1' },
  });
}

/** The review of an update that gives the pod's etcd another image. */
export function imageReview(pod: string): unknown {
  return updateReview(pod, { containers: [{ name: 'etcd', image: 'etcd:2' }] });
}

/** The review of an update that ends the pod a second after its start. */
export function deadlineReview(pod: string): unknown {
  return updateReview(pod, { activeDeadlineSeconds: 1 });
}

/** The review of a resize of the pod's own memory limit, as API servers from 1.36 on send it. */
export function podResizeReview(pod: string, container: Fields): unknown {
  const before = {
    containers: [{ name: 'etcd', image: 'etcd:1', ...container }],
    resources: { limits: { memory: '1Gi' } },
  };
  const change = { resources: { limits: { memory: '2Gi' } } };
  return updateReview(pod, change, before, { subResource: 'resize', requestSubResource: 'resize' });
}

type Fields = Readonly<Record<string, unknown>>;

function updateReview(pod: string, change: Fields, before: Fields = {}, request: Fields = {}): unknown {
  const metadata = { name: pod, namespace: 'default' };
  const spec = { containers: [{ name: 'etcd', image: 'etcd:1' }], ...before };
  const status = { startTime: '2026-01-02T03:04:05Z' };
  return buildReview({
    operation: 'UPDATE',
    name: pod,
    namespace: 'default',
    userInfo: { username: 'alice', groups: ['system:authenticated'] },
    object: { metadata, spec: { ...spec, ...change }, status },
    oldObject: { metadata, spec, status },
    dryRun: false,
    options: { kind: 'UpdateOptions', apiVersion: 'meta.k8s.io/v1' },
    ...request,
  });
}

/** The review of a dry run that deletes this StatefulSet or PVC. */
export function objectDeleteReview(oldObject: KubeObject): unknown {
  const { kind = '', metadata } = oldObject;
  const group = kind === 'StatefulSet' ? 'apps' : '';
  return buildReview({
    kind: { group, version: 'v1', kind },
    resource: { group, version: 'v1', resource: `${kind.toLowerCase()}s` },
    operation: 'DELETE',
    name: metadata.name,
    namespace: metadata.namespace,
    userInfo: { username: 'alice', groups: ['system:authenticated'] },
    object: null,
    oldObject,
    dryRun: true,
  });
}

function buildReview(request: Readonly<Record<string, unknown>>): unknown {
  serial += 1;
  return {
    apiVersion: 'admission.k8s.io/v1',
    kind: 'AdmissionReview',
    request: {
      uid: `review-${serial}`,
      kind: { group: '', version: 'v1', kind: 'Pod' },
      resource: { group: '', version: 'v1', resource: 'pods' },
      ...request,
    },
  };
}
