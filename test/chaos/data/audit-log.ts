import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { z } from 'zod';
import { Tail } from '../raft-log.ts';
import type { EventOf, History } from './history.ts';

const POLICY = {
  apiVersion: 'audit.k8s.io/v1',
  kind: 'Policy',
  omitStages: ['RequestReceived'],
  rules: [
    { level: 'None', userGroups: ['system:nodes'] },
    {
      level: 'RequestResponse',
      verbs: ['delete', 'create', 'patch'],
      resources: [{ resources: ['pods/eviction'] }, { group: 'apps', resources: ['statefulsets/scale'] }],
    },
    {
      level: 'RequestResponse',
      verbs: ['delete'],
      resources: [{ resources: ['pods', 'persistentvolumeclaims'] }],
    },
    {
      level: 'RequestResponse',
      verbs: ['deletecollection'],
      resources: [{ resources: ['persistentvolumeclaims'] }],
    },
  ],
};
const RESOURCES = { persistentvolumeclaims: 'claim', pods: 'pod', statefulsets: 'scale' } as const;

const objectSchema = z.object({
  metadata: z.object({ name: z.string().optional(), uid: z.string().optional() }),
});
const optionsSchema = z.object({
  dryRun: z.array(z.string()).optional(),
  preconditions: z.object({ uid: z.string().optional() }).optional(),
});
const entrySchema = z.object({
  requestReceivedTimestamp: z.string(),
  stageTimestamp: z.string(),
  user: z.object({ username: z.string() }),
  objectRef: z.object({
    resource: z.enum(['persistentvolumeclaims', 'pods', 'statefulsets']),
    name: z.string().default(''),
  }),
  requestObject: optionsSchema.extend({ deleteOptions: optionsSchema.optional() }).optional(),
  responseStatus: z.object({ code: z.number(), message: z.string().default('') }),
  responseObject: objectSchema.extend({ items: z.array(objectSchema).nullish() }).optional(),
  annotations: z.record(z.string(), z.string()).default({}),
});

/**
 * Parses a line of the audit log. The deletion of a collection gives a request for each claim that its answer lists.
 */
export function parseAuditLine(line: string): EventOf<'request'>[] {
  const entry = entrySchema.parse(JSON.parse(line));
  const resource = RESOURCES[entry.objectRef.resource];
  const annotations = Object.entries(entry.annotations).filter(([key]) => key.includes('etcd-guard.io/'));
  const objects = entry.responseObject?.items ?? [entry.responseObject];
  return objects.map((object) => ({
    kind: 'request',
    from: Date.parse(entry.requestReceivedTimestamp),
    t: Date.parse(entry.stageTimestamp),
    user: entry.user.username,
    resource,
    name: entry.objectRef.name || (object?.metadata.name ?? ''),
    uid: resource === 'claim' ? (object?.metadata.uid ?? null) : getPreconditionUid(entry),
    dryRun: entry.requestObject?.dryRun !== undefined,
    outcome: getOutcome(entry),
    message:
      entry.responseStatus.message || annotations.map(([key, value]) => `${key.split('/')[1]}=${value}`).join(' '),
  }));
}

function getPreconditionUid({ requestObject }: z.infer<typeof entrySchema>): string | null {
  return (requestObject?.deleteOptions ?? requestObject)?.preconditions?.uid ?? null;
}

function getOutcome({ responseStatus, annotations }: z.infer<typeof entrySchema>): EventOf<'request'>['outcome'] {
  // Matches the denials of both webhooks and admission policies.
  if (/denied (?:the )?request/.test(responseStatus.message)) return 'denied';
  if (responseStatus.code >= 300) return 'error';
  return Object.keys(annotations).some((key) => key.startsWith('failed-open.')) ? 'failedOpen' : 'allowed';
}

/** The API server's own record of who deleted what, and of the reviews that it gave up on. */
export class AuditLog {
  /** Flags for the API server. */
  readonly args: readonly string[];
  readonly #tail: Tail;

  private constructor(policy: string, log: string) {
    this.args = [`--audit-policy-file=${policy}`, `--audit-log-path=${log}`];
    this.#tail = new Tail(log);
  }

  static async create(directory: string): Promise<AuditLog> {
    const policy = join(directory, 'audit-policy.json');
    await writeFile(policy, JSON.stringify(POLICY));
    return new AuditLog(policy, join(directory, 'audit.log'));
  }

  /** Adds the requests since the last call to the history. */
  async copyTo(history: History): Promise<void> {
    for (let lines = await this.#tail.readLines(); lines.length > 0; lines = await this.#tail.readLines()) {
      for (const request of lines.flatMap((line) => parseAuditLine(line))) history.add(request, request.t);
    }
  }

  close(): Promise<void> {
    return this.#tail.close();
  }
}
