// Follows the steps for old versions of Kubernetes and kubectl. They also work on the current ones.
import { afterAll, beforeAll, expect, inject, test } from 'vitest';
import packageJson from '../../../package.json' with { type: 'json' };
import { readBlock } from '../../harness/docs/blocks.ts';
import { readInlineCode } from '../../harness/docs/inline-code.ts';
import { Checkout } from '../../harness/installations/checkout.ts';
import { InstalledGuard } from '../../harness/installations/installed-guard.ts';
import { hasCel } from '../../harness/kubernetes/server-abilities.ts';

const POLL = { timeout: 90_000, interval: 1_000 };

let cluster: InstalledGuard;
let checkout: Checkout;

beforeAll(async () => {
  const program = inject('program');
  cluster = await InstalledGuard.start({ [packageJson.version]: program });
  checkout = await Checkout.create(cluster.api, { program });
});

afterAll(async () => {
  await cluster?.stop();
  await checkout?.remove();
});

async function install(): Promise<void> {
  const start = (await hasCel(cluster.api)) ? 'deploy/webhook' : 'deploy/overlays/webhook/legacy';
  await checkout.paste(`kubectl apply -k ${readInlineCode('docs/install/platforms.md', start)}`);
  await cluster.waitForRollout();
}

test('locks are enabled without the component, and again after the next apply', async () => {
  const enable = readBlock('docs/protect/locks.md:enable-on-old-kubernetes');
  const tryDeletion = () => checkout.show('kubectl delete configmap red --dry-run=server');
  await install();
  await checkout.paste(enable);
  await checkout.write('lock.yaml', readBlock('docs/protect/locks.md:lock'));
  await checkout.paste(`kubectl create configmap red
    kubectl label configmap red aura=red
    kubectl apply -f lock.yaml
    kubectl label namespace default etcd-guard.io/lock=enabled`);
  await expect.poll(tryDeletion, POLL).toContain('denied by ExclusiveLock');

  await install();
  await expect.poll(tryDeletion, POLL).toContain('failed calling webhook "locks.etcd-guard.io"');
  await checkout.paste(enable);
  await expect.poll(tryDeletion, POLL).toContain('denied by ExclusiveLock');
});
