import { beforeEach, describe } from 'vitest';
import { serveKubernetes } from '../../src/claims/webhook.ts';
import { reset, testNeededObject, type Webhook } from '../kubernetes/members/operator-reviews.ts';
import { NEVER_BUSY } from '../fakes/flow-control.ts';

const CLAIMS: Webhook = {
  kind: 'PersistentVolumeClaim',
  create: (context) =>
    serveKubernetes({ ...context, ...NEVER_BUSY, mode: 'enforce', isRecordedVolume: () => false }).handle,
};

beforeEach(reset);

describe('an operator’s PVC that the quorum needs', () => {
  testNeededObject(CLAIMS, 'data-etcd-1');
});
