// Follows the printed advice for an etcd cluster whose user root logs in by certificate, as with kamaji-etcd's chart.
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import packageJson from '../../../package.json' with { type: 'json' };
import { readBlock } from '../../harness/docs/blocks.ts';
import { readInlineCode } from '../../harness/docs/inline-code.ts';
import type { EtcdCluster } from '../../harness/etcd/etcd-cluster.ts';
import { Checkout } from '../../harness/installations/checkout.ts';
import { UnprotectedCluster } from '../../harness/installations/unprotected-cluster.ts';
import { CertificateAuthority } from '../../harness/network/certificates.ts';
import { findHelmBinary } from '../../harness/programs/helm.ts';
import { findLoginEtcd } from '../../harness/programs/login-etcd.ts';

const MINUTES_MS = 400_000;
const POLL = { timeout: 120_000, interval: 1_000 };
const VALUES = { CHART: 'deploy/chart', NAME: 'etcd', NS: 'default', REGISTRY: 'registry.example.com' };
const SECRETS = '/api/v1/namespaces/default/secrets';
const IN_POD = 'kubectl exec -n etcd-guard deploy/etcd-guard -- etcd-guard';

let cluster: UnprotectedCluster;
let checkout: Checkout;

function buildPodSpec(etcd: EtcdCluster): unknown {
  const command = [
    'etcd',
    '--data-dir=/var/run/etcd',
    `--listen-client-urls=https://0.0.0.0:${etcd.member('etcd-0').port}`,
    `--initial-cluster=${etcd.members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join()}`,
    '--client-cert-auth=true',
    '--trusted-ca-file=/pki/ca.crt',
    '--cert-file=/pki/server.pem',
    '--key-file=/pki/server-key.pem',
  ];
  const volumeMounts = [
    { name: 'data', mountPath: '/var/run/etcd' },
    { name: 'certs', mountPath: '/pki' },
  ];
  return {
    containers: [{ name: 'etcd', image: 'etcd:test', command, volumeMounts }],
    volumes: [{ name: 'certs', secret: { secretName: 'etcd-certs' } }],
  };
}

/** The pods mount one Secret, which also has the CA's key. Root's certificate is in a Secret that no pod names. */
async function createSecrets(authority: CertificateAuthority): Promise<void> {
  const { admin } = cluster.guard.api;
  const server = await authority.issue({ commonName: 'etcd', names: cluster.etcd.members.map(({ host }) => host) });
  const root = await authority.issue({ commonName: 'root', organizations: ['system:masters'], clientOnly: true });
  const authorityFiles = { 'ca.crt': authority.cert, 'ca.key': await authority.exportKey() };
  await admin.create(SECRETS, {
    metadata: { name: 'etcd-certs' },
    stringData: { ...authorityFiles, 'server.pem': server.cert, 'server-key.pem': server.key },
  });
  await admin.create(SECRETS, {
    metadata: { name: 'etcd-root-client-certs' },
    stringData: { 'tls.crt': root.cert, 'tls.key': root.key },
  });
}

async function enableAuthentication(etcd: EtcdCluster): Promise<void> {
  for (const command of ['user add root --no-password', 'user grant-role root root', 'auth enable']) {
    expect(await etcd.etcdctl(...command.split(' '))).toMatchObject({ exitCode: 0 });
  }
}

beforeAll(async () => {
  const program = inject('program');
  const authority = await CertificateAuthority.create();
  cluster = await UnprotectedCluster.start({ [packageJson.version]: program }, 111, {
    etcd: { clientCertAuth: true, authority, binaries: await findLoginEtcd() },
    spec: buildPodSpec,
  });
  await createSecrets(authority);
  await enableAuthentication(cluster.etcd);
  checkout = await Checkout.create(cluster.guard.api, { program, helm: await findHelmBinary() });
  await checkout.paste(readBlock('docs/install/installation.md:install', VALUES));
}, MINUTES_MS);

afterAll(async () => {
  await cluster?.stop();
  await checkout?.remove();
});

const readGuard = (path: string) => checkout.show(`kubectl get etcdguard etcd -o 'jsonpath={${path}}'`);
const readEvent = () =>
  checkout.paste("kubectl get events --field-selector=reason=NeedsSecrets -o 'jsonpath={.items[0].message}' || true");

/** Returns the only command in the text that applies what `init` prints. */
function findInitCommand(text: string): string {
  const commands = new Set(text.match(/kubectl [^`|\n]*\binit [^`|\n]*\| kubectl apply -f -/g));
  if (commands.size !== 1) throw new Error(`this text has ${commands.size} commands with init:\n${text}`);
  return [...commands].join('').replace('NAME -n NS', 'etcd -n default');
}

async function expectDataToBeKept(): Promise<void> {
  for (const object of ['pvc data-etcd-0', 'pvc data-etcd-1', 'pvc data-etcd-2', 'etcdguard etcd']) {
    expect(await checkout.show(`kubectl delete ${object} --dry-run=server`)).toMatch(
      /Reason: (DeletionProtected|DataInUse)/,
    );
  }
}

describe('in sequence', { timeout: MINUTES_MS }, () => {
  let advice: string;
  let uid: string;

  test("the Event advises init on the user's machine, and the data is kept meanwhile", async () => {
    await expect.poll(readEvent, POLL).toContain('init');
    advice = findInitCommand(await readEvent());
    expect(advice).toBe('kubectl etcd-guard init etcd -n default | kubectl apply -f -');
    await expect
      .poll(() => checkout.show('kubectl delete pvc data-etcd-2 --dry-run=server'), POLL)
      .toContain('DeletionProtected');
    await expectDataToBeKept();
    uid = await readGuard('.metadata.uid');
  });

  test("init in etcd-guard's pod warns of the CA's key, and prints the same advice", async () => {
    const output = await checkout.show(`${IN_POD} init etcd -n default | kubectl apply -f -`);
    expect(output).toMatch(/read Secret etcd-certs, .* may hold the CA's private key/);
    expect(findInitCommand(output)).toBe(advice);
    await expect.poll(() => readGuard('.status.reason'), POLL).toBe('NotInForceLogin');
    await expectDataToBeKept();
  });

  test.each(['explain NotInForceLogin', 'init etcd -n default'])(
    'after that mistake, `%s` in the pod prints the same advice',
    async (command) => {
      const output = await checkout.show(`${IN_POD} ${command}`);
      expect(findInitCommand(output)).toBe(advice);
      expect(output).not.toMatch(/without a password|delete (the )?EtcdGuard/i);
    },
  );

  test('the advice protects the leader with the same EtcdGuard', async () => {
    expect(await checkout.show(advice)).toContain("Secret etcd-certs also holds the CA's private key");
    await expectDataToBeKept();
    await cluster.waitForProtection('denied');
    await expect.poll(() => readGuard('.status.health'), POLL).toBe('3/3');
    expect(await readGuard('.metadata.uid')).toBe(uid);
    await expectDataToBeKept();
  });

  test("the runbook's init, which runs in etcd-guard's pod, keeps the certificate that works", async () => {
    const command = readInlineCode('docs/runbooks/EtcdGuardUnguardedPods.md', `${IN_POD} init`, VALUES);
    const working = await readGuard('.spec.members');
    const output = await checkout.show(command);
    expect(await readGuard('.spec.members')).toBe(working);
    expect(output).toContain('tried from here: 3/3 healthy');
    await cluster.waitForProtection('denied');
  });

  test("with the server's certificate, the denial names the certificate, and its command repairs that", async () => {
    const tls = {
      cert: { secret: { name: 'etcd-certs', key: 'server.pem' } },
      keySecret: { name: 'etcd-certs', key: 'server-key.pem' },
    };
    await checkout.paste(
      `kubectl patch etcdguard etcd --type=merge -p '${JSON.stringify({ spec: { members: { tls } } })}'`,
    );
    const denial = await checkout.show('kubectl delete pod etcd-1 --dry-run=server');
    expect(denial).toContain('The client certificate in spec.members.tls of EtcdGuard default/etcd names no etcd user');
    await checkout.paste(findInitCommand(denial));
    expect(await readGuard('.spec.members.tls.keySecret.name')).toBe('etcd-root-client-certs');
    await cluster.waitForProtection('denied');
  });
});
