import { expect, test } from 'vitest';
import { untypedResource } from '../../src/kubernetes/api/resources.ts';
import { KubernetesSource } from '../../src/kubernetes/guards/kubernetes-source.ts';
import { createOperatorCheck } from '../../src/kubernetes/members/operator-check.ts';
import { Metrics } from '../../src/telemetry/metrics.ts';
import { createPodReviewHandler } from '../../src/webhook/admission/pod-handler.ts';
import { edit, oneDown, shutdown } from './steps.ts';
import { sweepReview, type Request } from './sweep.ts';
import { CONTEXT, review } from './guarded-stateful-set.ts';

const GROUP = 'etcd.example.com';
const OWNER = { apiVersion: `${GROUP}/v1`, kind: 'EtcdMember', name: 'etcd-1', uid: 'owner', controller: true };
const operated = edit('Pod', 'etcd-1', { metadata: { ownerReferences: [OWNER] } });
const metrics = new Metrics('test');

/** Deletes etcd-1 as a service account that may update every resource of these API groups. */
function deleteWithRightsIn(groups: readonly string[]): Request {
  return ({ api, reader }) => {
    // The fake API server has neither discovery nor access reviews, so a read takes the faults in their place.
    const call = (plural: string, timeoutMs: number) =>
      api.get(untypedResource('/api/v1', plural, null), 'any', timeoutMs);
    const checkOperator = createOperatorCheck({
      async listResources(_group, timeoutMs) {
        await call('apiresources', timeoutMs);
        return new Map([['etcdmembers', { version: 'v1', kind: OWNER.kind }]]);
      },
      async isAuthorized({ resourceAttributes }, timeoutMs) {
        await call('subjectaccessreviews', timeoutMs);
        return groups.includes(resourceAttributes.group);
      },
    });
    const guards = new KubernetesSource(reader, 'name');
    return review(createPodReviewHandler({ ...CONTEXT, metrics, guards, checkOperator }), 'pods', {
      oldObject: api.at('Pod', 'etcd-1'),
      userInfo: { username: 'system:serviceaccount:ci:pipeline' },
    });
  };
}

test.each([
  ['an account without rights', []],
  ['an account with a wildcard', [GROUP]],
])("no fault makes %s pass for etcd's operator", async (title, groups) => {
  const request = deleteWithRightsIn(groups);
  expect(await sweepReview([title, 'QuorumAtRisk', request, operated, shutdown, oneDown])).toEqual([]);
});
