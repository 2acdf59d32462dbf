import { beforeEach, expect, test } from 'vitest';
import type { AccessQuery } from '../../../src/kubernetes/api/access-review.ts';
import { ApiError } from '../../../src/kubernetes/api/api.ts';
import type { ServedResource } from '../../../src/kubernetes/api/discovery.ts';
import { ClusterReader } from '../../../src/kubernetes/guards/cluster-reader.ts';
import { parseGuard } from '../../../src/kubernetes/guards/guard-resource.ts';
import { createOperatorCheck } from '../../../src/kubernetes/members/operator-check.ts';
import { createLogger } from '../../../src/telemetry/logger.ts';
import { Metrics } from '../../../src/telemetry/metrics.ts';
import type { ReviewHandler } from '../../../src/webhook/admission/review-handler.ts';
import type { AddOnContext } from '../../../src/serve/add-on.ts';
import { isReviewResponse } from '../../../src/webhook/admission/response.ts';
import { FakeEtcd } from '../../fakes/etcd.ts';
import { FakeKubernetes } from '../../fakes/fake-kubernetes.ts';
import { claimingSpec, claimObject, guardObject, podObject } from '../../fakes/kubernetes-objects.ts';

const PODS = ['etcd-0', 'etcd-1', 'etcd-2'];
const GROUP = 'etcd.example.com';
export const OPERATOR = 'system:serviceaccount:kv:operator';
const ARGO_CD = 'system:serviceaccount:argocd:controller';
const PIPELINE = 'system:serviceaccount:ci:pipeline';
const ALL_GROUPS = 'system:serviceaccount:ci:all-groups';
const KUBE_SYSTEM = 'system:serviceaccount:kube-system:';

/** The API group and the resources whose status each user may update. */
const RIGHTS: Readonly<Record<string, readonly string[]>> = {
  [OPERATOR]: [GROUP, 'etcdmembers', 'sharedetcds'],
  [ARGO_CD]: ['*', '*'],
  [PIPELINE]: [GROUP, '*'],
  [ALL_GROUPS]: ['*', 'etcdmembers'],
  [`${KUBE_SYSTEM}generic-garbage-collector`]: ['*', '*'],
  jane: [GROUP, 'etcdmembers'],
};

/** etcd-0 leads. */
export let etcd: FakeEtcd;
let api: FakeKubernetes;
export let accessReviews: AccessQuery[];
let accessFailure: ApiError | null;

/** Puts three members back that an operator's objects own. */
export function reset(): void {
  etcd = new FakeEtcd(PODS);
  api = new FakeKubernetes(guardObject({ spec: { policy: { shutdown: 'Allow' } } }));
  putMembers(`${GROUP}/v1`, 'EtcdMember');
  accessReviews = [];
  accessFailure = null;
}

function putMembers(apiVersion: string, kind: string): void {
  for (const name of PODS) {
    const ownerReferences = [{ apiVersion, kind, name, uid: `owner-${name}`, controller: true }];
    const objects = [podObject(name, { spec: claimingSpec(name) }), claimObject(`data-${name}`)];
    for (const object of objects) api.put({ ...object, metadata: { ...object.metadata, ownerReferences } });
  }
}

const RESOURCES = new Map<string, ServedResource>([
  ['etcdmembers', { version: 'v1', kind: 'EtcdMember' }],
  ['sharedetcds', { version: 'v1', kind: 'SharedEtcd', clusterScoped: true }],
]);

const checkOperator = createOperatorCheck({
  listResources: async (group) => (group === GROUP ? RESOURCES : null),
  async isAuthorized(query) {
    accessReviews.push(query);
    if (accessFailure !== null) throw accessFailure;
    const { group, resource } = query.resourceAttributes;
    const [ruleGroup = '', ...ruleResources] = RIGHTS[query.user] ?? [];
    return ['*', group].includes(ruleGroup) && ruleResources.some((one) => ['*', resource].includes(one));
  },
});

/** A kind of object, and how to create the webhook that reviews it. */
export interface Webhook {
  readonly kind: 'Pod' | 'PersistentVolumeClaim';
  readonly create: (
    context: Pick<AddOnContext, 'reader' | 'checkOperator' | 'metrics' | 'recordEvent' | 'log'>,
  ) => ReviewHandler;
}

export async function review({ kind, create }: Webhook, name: string, username: string) {
  const reader = new ClusterReader({
    api,
    connect: () => etcd,
    nowMs: Date.now,
    onView: () => undefined,
  });
  const handle = create({
    reader,
    checkOperator,
    metrics: new Metrics('test'),
    recordEvent: () => undefined,
    log: createLogger('error', { write: () => undefined }),
  });
  const request = {
    uid: 'review',
    operation: 'DELETE',
    resource: { group: '', version: 'v1', resource: `${kind.toLowerCase()}s` },
    namespace: 'default',
    userInfo: { username, groups: ['system:serviceaccounts'] },
    oldObject: api.at(kind, name),
  };
  const { body } = await handle(
    { apiVersion: 'admission.k8s.io/v1', kind: 'AdmissionReview', request },
    { timeoutMs: 30_000, arrivedAtMs: performance.now() },
  );
  if (!isReviewResponse(body)) throw new Error('the review was not answered');
  const { allowed, status, warnings = [], auditAnnotations = {} } = body.response;
  return { allowed, message: status?.message ?? '', warnings, reason: auditAnnotations['reason'] };
}

export function listReservedPods(): readonly string[] {
  return Object.values(parseGuard(api.at('EtcdGuard', 'etcd')).guard?.ledger ?? {}).map(({ pod }) => pod);
}

/** Defines the tests that hold for each kind of object. `name` is that of etcd-1's, which the quorum needs. */
export function testNeededObject(webhook: Webhook, name: string): void {
  beforeEach(() => etcd.stop('etcd-2'));

  test('may be deleted by the operator, with a warning and a reservation', async () => {
    expect(await review(webhook, name, OPERATOR)).toMatchObject({
      allowed: true,
      reason: 'ExemptCaller',
      warnings: [expect.stringMatching(/^etcd's operator is not denied .*etcd-1/)],
    });
    expect(listReservedPods()).toEqual(['etcd-1']);
    expect(accessReviews).toHaveLength(3);
    expect(accessReviews[0]).toEqual({
      user: OPERATOR,
      groups: ['system:serviceaccounts'],
      resourceAttributes: {
        verb: 'update',
        group: GROUP,
        resource: 'etcdmembers',
        subresource: 'status',
        namespace: 'default',
        name: 'etcd-1',
      },
    });
  });

  test('may be deleted by the operator when its owner is cluster-scoped', async () => {
    putMembers(`${GROUP}/v1`, 'SharedEtcd');
    expect(await review(webhook, name, OPERATOR)).toMatchObject({ allowed: true });
    expect(accessReviews[0]?.resourceAttributes).toMatchObject({
      resource: 'sharedetcds',
      namespace: '',
    });
  });

  test('may be deleted by the operator when the ledger can’t be written', async () => {
    api.fault = ({ verb }) => (verb === 'replace' ? new ApiError('refused', 'HTTP 500') : null);
    expect(await review(webhook, name, OPERATOR)).toMatchObject({ allowed: true });
    expect(listReservedPods()).toEqual([]);
  });

  test.each([ARGO_CD, PIPELINE, ALL_GROUPS])(
    'may not be deleted by %s, which has a wildcard, and the denial mentions policy.exempt',
    async (user) => {
      expect(await review(webhook, name, user)).toMatchObject({
        allowed: false,
        message: expect.stringContaining('If the caller is the operator of EtcdMember etcd-1, add it to policy.exempt'),
      });
    },
  );

  test('may not be deleted by any other account', async () => {
    const { allowed, message } = await review(webhook, name, 'system:serviceaccount:ci:runner');
    expect(allowed).toBe(false);
    expect(message).not.toContain('operator');
  });

  test('may not be deleted while the access review fails, and the denial gives the cause', async () => {
    accessFailure = new ApiError('forbidden', 'missing permission "create"');
    expect(await review(webhook, name, OPERATOR)).toMatchObject({
      allowed: false,
      message: expect.stringMatching(/could not check whether .* missing permission "create"/),
    });
  });

  test.each([
    ['a person', 'jane', () => undefined],
    ['the garbage collector', `${KUBE_SYSTEM}generic-garbage-collector`, () => undefined],
    ['the operator without shutdown: Allow', OPERATOR, () => api.put(guardObject())],
    ['any account if a ReplicaSet owns it', OPERATOR, () => putMembers('apps/v1', 'ReplicaSet')],
  ])('may not be deleted by %s, and no access review is made', async (_, user, prepare) => {
    prepare();
    expect(await review(webhook, name, user)).toMatchObject({ allowed: false });
    expect(accessReviews).toEqual([]);
  });
}
