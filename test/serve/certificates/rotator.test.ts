import { X509Certificate } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { ApiError } from '../../../src/kubernetes/api/api.ts';
import type { FakeApiCall } from '../../fakes/fake-kubernetes.ts';
import { CertificateAuthority } from '../../harness/network/certificates.ts';
import {
  parseCertificates,
  configuration,
  CONFIGURATION,
  DAY_MS,
  isValidFor,
  OUR_SERVICE,
  OURS,
  PLACE,
  POLL_MS,
  SECRET,
  secret,
  SERVICE_NAMES,
  SETTLE_MS,
  webhook,
  SimulatedControlPlane,
  type Replica,
} from './simulated-control-plane.ts';
import { testLong } from '../../harness/runner/once.ts';

const ONLY_CA = 1;

/** A control plane where one replica serves, and is trusted since a while. */
async function createEstablished() {
  const controlPlane = new SimulatedControlPlane(OURS);
  const replica = controlPlane.addReplica();
  await replica.runFor(2 * SETTLE_MS);
  replica.log.length = 0;
  return { controlPlane, replica };
}

function isTrusted(controlPlane: SimulatedControlPlane, { serves }: Replica): boolean {
  return (
    serves !== null &&
    controlPlane.bundles.length > 0 &&
    controlPlane.bundles.every((bundle) => isValidFor(serves, bundle, controlPlane.nowMs))
  );
}

function listWrites(controlPlane: SimulatedControlPlane): readonly string[] {
  return controlPlane.api.calls
    .filter(({ verb }) => ['create', 'replace', 'patch'].includes(verb))
    .map(({ verb, plural }) => `${verb} ${plural}`);
}

function refuseCalls(verb: FakeApiCall['verb'], plural: string, code: ApiError['code'] = 'forbidden') {
  return (call: FakeApiCall) =>
    call.verb === verb && call.plural === plural ? new ApiError(code, `${verb} ${plural}: no`) : null;
}

/** Returns the content of a Secret that another CA issued for our Service. */
async function createManualSecret(validMs: number, nowMs: number) {
  const authority = await CertificateAuthority.create('handmade');
  const issued = await authority.issue({
    commonName: 'etcd-guard',
    names: SERVICE_NAMES,
    notBefore: new Date(nowMs - 3_600_000),
    notAfter: new Date(nowMs + validMs),
  });
  return {
    'ca.crt': `${authority.cert}\n`,
    'ca.key': await authority.exportKey(),
    'tls.crt': `${issued.cert}\n`,
    'tls.key': issued.key,
  };
}

describe('the first start', () => {
  test('creates a CA and a certificate, serves it, and makes the webhooks trust it', async () => {
    const controlPlane = new SimulatedControlPlane(OURS);
    const replica = controlPlane.addReplica();
    expect(await replica.reconcile()).toBe(POLL_MS);
    expect(Object.keys(controlPlane.stored).sort()).toStrictEqual(['ca.crt', 'ca.key', 'tls.crt', 'tls.key']);
    expect(controlPlane.api.at(SECRET, PLACE.secret)).toMatchObject({
      apiVersion: 'v1',
      kind: 'Secret',
      type: 'Opaque',
      metadata: {
        namespace: 'etcd-guard',
        labels: { 'app.kubernetes.io/managed-by': 'etcd-guard' },
        annotations: {},
      },
    });
    expect(replica.served.map(({ cert }) => cert)).toStrictEqual([controlPlane.stored['tls.crt']]);
    expect(isTrusted(controlPlane, replica)).toBe(true);
    expect(controlPlane.bundles).toStrictEqual([controlPlane.stored['ca.crt']]);
    expect(replica.listMessages()).toStrictEqual([
      'made a new authority',
      'issued a new certificate',
      'serving a new certificate',
      'wrote the caBundle',
    ]);
    expect(replica.unusable).toBe(0);
  });

  test('creates what a TLS server and its clients need, and no more', async () => {
    const { controlPlane } = await createEstablished();
    const leaf = new X509Certificate(controlPlane.stored['tls.crt'] ?? '');
    expect(leaf.subjectAltName).toBe(SERVICE_NAMES.map((name) => `DNS:${name}`).join(', '));
    expect(leaf.keyUsage).toStrictEqual(['1.3.6.1.5.5.7.3.1']);
    expect(leaf.ca).toBe(false);
    expect(leaf.publicKey.asymmetricKeyDetails).toMatchObject({ namedCurve: 'prime256v1' });
    const [authority, ...others] = parseCertificates(controlPlane.stored['ca.crt'] ?? '');
    expect(others).toStrictEqual([]);
    expect(authority?.subject).toMatch(/^CN=etcd-guard CA [0-9a-f]{8}$/);
    expect(authority?.ca).toBe(true);
  });

  test('is followed by a read every five seconds and no more writes', async () => {
    const { controlPlane, replica } = await createEstablished();
    controlPlane.api.calls.length = 0;
    await replica.runFor(60_000);
    expect(listWrites(controlPlane)).toStrictEqual([]);
    expect(controlPlane.api.calls).toHaveLength(24);
    expect(replica.log).toStrictEqual([]);
  });

  test('of several replicas at the same time gives them one certificate', async () => {
    const controlPlane = new SimulatedControlPlane(OURS);
    const replicas = [controlPlane.addReplica(), controlPlane.addReplica(), controlPlane.addReplica()];
    await Promise.all(replicas.map((replica) => replica.reconcile()));
    await Promise.all(replicas.map((replica) => replica.reconcile()));
    const last = replicas.map(({ served }) => served.at(-1)?.cert);
    expect(new Set(last).size).toBe(1);
    expect(replicas.every((replica) => isTrusted(controlPlane, replica))).toBe(true);
    expect(replicas.flatMap((replica) => replica.listWarnings())).toStrictEqual([]);
  });

  test('fills a Secret that was created beforehand, so no permission to create one is needed', async () => {
    const controlPlane = new SimulatedControlPlane(OURS);
    controlPlane.api.put({ ...secret({}), data: null });
    const replica = controlPlane.addReplica();
    await replica.reconcile();
    expect(isTrusted(controlPlane, replica)).toBe(true);
    expect(replica.listWarnings()).toStrictEqual([]);
  });

  test('without a writable Secret stays unready, logs that once, and keeps retrying', async () => {
    const controlPlane = new SimulatedControlPlane(OURS);
    controlPlane.api.fault = refuseCalls('create', 'secrets');
    const replica = controlPlane.addReplica();
    for (let time = 0; time < 5; time += 1) expect(await replica.reconcile()).toBe(500);
    expect(replica.served).toStrictEqual([]);
    expect(controlPlane.bundles).toStrictEqual(['']);
    expect(replica.listWarnings()).toStrictEqual([
      'create secrets: no (not ready: a certificate that is not shared would break the other replicas)',
    ]);
    controlPlane.api.fault = () => null;
    await replica.reconcile();
    expect(isTrusted(controlPlane, replica)).toBe(true);
    expect(replica.listMessages()).toContain('that is over');
  });

  test('keeps retrying while the API server is unreachable', async () => {
    const controlPlane = new SimulatedControlPlane(OURS);
    controlPlane.api.fault = () => new ApiError('unreachable', 'nobody there');
    const replica = controlPlane.addReplica();
    await replica.reconcile();
    await replica.reconcile();
    expect(replica.listWarnings()).toStrictEqual(['nobody there']);
    controlPlane.api.fault = () => null;
    await replica.reconcile();
    expect(isTrusted(controlPlane, replica)).toBe(true);
  });

  test('uses the certificate that another replica has stored', async () => {
    const { controlPlane, replica } = await createEstablished();
    const second = controlPlane.addReplica();
    await second.reconcile();
    expect(second.served.map(({ cert }) => cert)).toStrictEqual([replica.served[0]?.cert]);
    expect(second.listMessages()).toStrictEqual(['serving a new certificate']);
  });
});

describe('the webhook configuration', () => {
  test('is repaired within one poll when its caBundle was wiped or replaced', async () => {
    const { controlPlane, replica } = await createEstablished();
    for (const wrong of ['', 'no certificate', (await createManualSecret(DAY_MS, controlPlane.nowMs))['ca.crt']]) {
      controlPlane.putBundles(wrong);
      await replica.reconcile();
      expect(isTrusted(controlPlane, replica)).toBe(true);
      controlPlane.nowMs += POLL_MS;
    }
    expect(listWrites(controlPlane).slice(-3)).toStrictEqual(
      Array.from({ length: 3 }, () => 'patch validatingwebhookconfigurations'),
    );
  });

  test('is refilled at each poll, however often its caBundle is emptied', async () => {
    const { controlPlane, replica } = await createEstablished();
    for (let time = 0; time < 60; time += 1) {
      controlPlane.putBundles('');
      await replica.reconcile();
      expect(isTrusted(controlPlane, replica)).toBe(true);
      controlPlane.nowMs += POLL_MS;
    }
    expect(replica.listWarnings()).toStrictEqual([]);
  });

  testLong('is rewritten less and less often while another client keeps changing its caBundle', async () => {
    const { controlPlane, replica } = await createEstablished();
    const { 'ca.crt': rival } = await createManualSecret(DAY_MS, controlPlane.nowMs);
    controlPlane.api.calls.length = 0;
    for (let time = 0; time < 240; time += 1) {
      controlPlane.putBundles(rival);
      await replica.reconcile();
      controlPlane.nowMs += POLL_MS;
    }
    // Twenty minutes: some at once, then after 10 s, 20 s, 40 s … and every five minutes.
    expect(listWrites(controlPlane).length).toBeLessThan(20);
    expect(listWrites(controlPlane).length).toBeGreaterThan(8);
    expect(replica.listWarnings()).toStrictEqual([
      'another client keeps changing the caBundle of ValidatingWebhookConfiguration etcd-guard: writing it less and less often; if it is cert-manager, use --tls-cert and --tls-key',
    ]);
    // What the rival has not written is no part of it.
    controlPlane.putBundles('');
    await replica.reconcile();
    expect(isTrusted(controlPlane, replica)).toBe(true);
    controlPlane.putBundles(rival);
    await replica.reconcile();
    expect(isTrusted(controlPlane, replica)).toBe(false);
    await replica.runFor(3_600_000);
    expect(isTrusted(controlPlane, replica)).toBe(true);
    controlPlane.putBundles(rival);
    await replica.reconcile();
    expect(isTrusted(controlPlane, replica)).toBe(true);
  });

  test('never gets the caBundle of an older Secret written over that of a newer one', async () => {
    const { controlPlane, replica } = await createEstablished();
    const second = controlPlane.addReplica();
    await second.reconcile();
    controlPlane.putBundles('');
    const written: string[] = [];
    let overtaken = false;
    controlPlane.api.hold = async ({ verb }, at) => {
      if (verb !== 'patch') return;
      if (at === 'end') {
        written.push(...controlPlane.bundles);
      } else if (!overtaken) {
        // The other has read the Secret, and stands before its write.
        overtaken = true;
        const { 'ca.key': _key, ...others } = controlPlane.stored;
        controlPlane.api.put(secret(others));
        await second.reconcile();
      }
    };
    await replica.reconcile();
    expect(overtaken).toBe(true);
    expect(written.map((bundle) => parseCertificates(bundle).length)).toStrictEqual([2]);
    expect(controlPlane.bundles).toStrictEqual([controlPlane.stored['ca.crt']]);
  });

  test('may be missing: the certificate is served, and trusted once the configuration exists', async () => {
    const controlPlane = new SimulatedControlPlane();
    const replica = controlPlane.addReplica();
    await replica.reconcile();
    expect(replica.served).toHaveLength(1);
    expect(replica.listWarnings()).toStrictEqual([
      'there is no ValidatingWebhookConfiguration etcd-guard: nothing is guarded until there is',
    ]);
    controlPlane.api.put(OURS);
    await replica.reconcile();
    expect(isTrusted(controlPlane, replica)).toBe(true);
    controlPlane.api.remove(CONFIGURATION, 'etcd-guard');
    await replica.reconcile();
    controlPlane.api.put(OURS);
    await replica.reconcile();
    expect(isTrusted(controlPlane, replica)).toBe(true);
    expect(replica.served).toHaveLength(1);
  });

  test("is changed only in webhooks that name etcd-guard's Service or a URL", async () => {
    const foreign = {
      service: { namespace: 'other', name: 'etcd-guard' },
      caBundle: 'Zm9yZWlnbg==',
    };
    const controlPlane = new SimulatedControlPlane(
      configuration(
        webhook('ours', OUR_SERVICE),
        webhook('foreign', foreign),
        webhook('outside', { url: 'https://guard.example:8443/validate' }),
        webhook('by address', { url: 'https://[::1]:8443/validate' }),
      ),
    );
    const replica = controlPlane.addReplica();
    await replica.reconcile();
    const [ours, other, outside, byAddress] = controlPlane.bundles;
    expect(other).toBe('foreign');
    expect([ours, outside, byAddress]).toStrictEqual(Array.from({ length: 3 }, () => controlPlane.stored['ca.crt']));
    expect(replica.serves?.checkHost('guard.example')).toBe('guard.example');
    expect(replica.serves?.checkIP('::1')).toBe('::1');
    const { webhooks } = controlPlane.api.at(CONFIGURATION, 'etcd-guard');
    expect(webhooks).toMatchObject([
      { name: 'ours', failurePolicy: 'Fail', clientConfig: OUR_SERVICE },
      { name: 'foreign', clientConfig: foreign },
      {},
      {},
    ]);
  });

  test('without a webhook for etcd-guard is left alone, and that is logged', async () => {
    const controlPlane = new SimulatedControlPlane(OURS);
    const replica = controlPlane.addReplica({ place: { service: 'renamed' } });
    await replica.reconcile();
    expect(controlPlane.bundles).toStrictEqual(['']);
    expect(replica.listWarnings()).toStrictEqual([
      'no webhook of ValidatingWebhookConfiguration etcd-guard names the Service etcd-guard/renamed or a URL: nothing is guarded',
    ]);
  });

  test('with a new URL causes a new certificate for that host name', async () => {
    const { controlPlane, replica } = await createEstablished();
    controlPlane.api.put(configuration(webhook('outside', { url: 'https://guard.example:8443/validate' })));
    await replica.reconcile();
    expect(replica.served).toHaveLength(2);
    expect(replica.serves?.checkHost('guard.example')).toBe('guard.example');
    expect(isTrusted(controlPlane, replica)).toBe(true);
  });

  test.each(['get', 'patch'] as const)(
    'that etcd-guard may not %s is left to the administrator, and the certificate is still served',
    async (verb) => {
      const controlPlane = new SimulatedControlPlane(OURS);
      controlPlane.api.fault = refuseCalls(verb, 'validatingwebhookconfigurations');
      const replica = controlPlane.addReplica();
      await replica.reconcile();
      expect(replica.served).toHaveLength(1);
      expect(controlPlane.bundles).toStrictEqual(['']);
      expect(replica.listWarnings()).toHaveLength(1);
      controlPlane.putBundles(controlPlane.stored['ca.crt'] ?? '');
      expect(isTrusted(controlPlane, replica)).toBe(true);
    },
  );
});

describe('renewal', () => {
  test('of the certificate happens a month before it expires, with the same CA', async () => {
    const { controlPlane, replica } = await createEstablished();
    const ca = controlPlane.stored['ca.crt'];
    controlPlane.nowMs += 59 * DAY_MS;
    await replica.reconcile();
    expect(replica.served).toHaveLength(1);
    controlPlane.nowMs += DAY_MS;
    await replica.reconcile();
    expect(replica.served).toHaveLength(2);
    expect(controlPlane.stored['ca.crt']).toBe(ca);
    expect(isTrusted(controlPlane, replica)).toBe(true);
    expect(replica.listMessages()).toStrictEqual(['issued a new certificate', 'serving a new certificate']);
    await replica.reconcile();
    expect(replica.served).toHaveLength(2);
  });

  test('of the CA publishes the new one before using it, and drops the old one after its certificates expire', async () => {
    const { controlPlane, replica } = await createEstablished();
    const [old = ''] = controlPlane.bundles;
    controlPlane.nowMs += 7 * 365 * DAY_MS;
    // A certificate of that time; the authority is due with it.
    await replica.reconcile();
    const first = replica.serves;
    expect(parseCertificates(controlPlane.stored['ca.crt'] ?? '')).toHaveLength(2);
    expect(controlPlane.bundles).toStrictEqual([controlPlane.stored['ca.crt']]);
    expect(controlPlane.bundles[0]).toContain(old.trim());
    expect(replica.listMessages()).toStrictEqual(['made a new authority', 'wrote the caBundle']);
    controlPlane.nowMs += SETTLE_MS - 1;
    await replica.reconcile();
    expect(replica.serves?.fingerprint256).toBe(first?.fingerprint256);
    controlPlane.nowMs += 1;
    await replica.reconcile();
    expect(replica.serves?.fingerprint256).not.toBe(first?.fingerprint256);
    expect(isTrusted(controlPlane, replica)).toBe(true);
    expect(parseCertificates(controlPlane.bundles[0] ?? '')).toHaveLength(2);
    controlPlane.nowMs += 91 * DAY_MS;
    await replica.reconcile();
    await replica.reconcile();
    expect(parseCertificates(controlPlane.bundles[0] ?? '')).toHaveLength(ONLY_CA);
    expect(controlPlane.bundles[0]).not.toContain(old.trim());
    expect(controlPlane.annotations).toStrictEqual({});
    expect(isTrusted(controlPlane, replica)).toBe(true);
  });

  test('of the CA keeps the old one as long as one of its certificates is valid', async () => {
    const { controlPlane, replica } = await createEstablished();
    controlPlane.nowMs += 6.6 * 365 * DAY_MS;
    await replica.runFor(SETTLE_MS);
    // Due on one day with the authority: a certificate for 90 days from now on.
    await replica.runFor(2 * SETTLE_MS);
    const leafOfOld = replica.serves?.validToDate.getTime() ?? 0;
    const before = parseCertificates(controlPlane.stored['ca.crt'] ?? '').length;
    controlPlane.nowMs += 0.2 * 365 * DAY_MS;
    await replica.runFor(2 * SETTLE_MS);
    expect(before).toBe(ONLY_CA);
    expect(parseCertificates(controlPlane.stored['ca.crt'] ?? '')).toHaveLength(2);
    expect(Date.parse(controlPlane.annotations['etcd-guard.io/retire-after'] ?? '')).toBe(leafOfOld);
    controlPlane.nowMs = leafOfOld - 60_000;
    await replica.reconcile();
    expect(parseCertificates(controlPlane.bundles[0] ?? '')).toHaveLength(2);
    controlPlane.nowMs = leafOfOld + 60_000;
    await replica.reconcile();
    expect(parseCertificates(controlPlane.bundles[0] ?? '')).toHaveLength(ONLY_CA);
  });

  test('by removing ca.key creates a new CA, and keeps the old one trusted', async () => {
    const { controlPlane, replica } = await createEstablished();
    const { 'ca.key': _key, ...others } = controlPlane.stored;
    controlPlane.api.put(secret(others));
    await replica.reconcile();
    expect(parseCertificates(controlPlane.bundles[0] ?? '')).toHaveLength(2);
    await replica.runFor(2 * SETTLE_MS);
    expect(replica.served).toHaveLength(2);
    expect(isTrusted(controlPlane, replica)).toBe(true);
    expect(replica.listWarnings()).toStrictEqual([]);
  });

  test('continues where a dead replica has stopped', async () => {
    const { controlPlane } = await createEstablished();
    controlPlane.nowMs += 7 * 365 * DAY_MS;
    for (const stopsBefore of ['patch', 'replace'] as const) {
      // Each of these dies before its first call of that kind.
      controlPlane.api.fault = ({ verb, plural }) =>
        verb === stopsBefore && (verb === 'patch' || plural === 'secrets') ? new ApiError('unreachable', 'gone') : null;
      await controlPlane.addReplica().reconcile();
    }
    controlPlane.api.fault = () => null;
    const last = controlPlane.addReplica();
    await last.runFor(3 * SETTLE_MS);
    expect(isTrusted(controlPlane, last)).toBe(true);
    expect(last.serves?.validToDate.getTime()).toBeGreaterThan(controlPlane.nowMs);
    expect(parseCertificates(controlPlane.stored['ca.crt'] ?? '')).toHaveLength(ONLY_CA + 1);
  });

  test('that can’t be written keeps the old certificate, and says so', async () => {
    const { controlPlane, replica } = await createEstablished();
    controlPlane.nowMs += 61 * DAY_MS;
    controlPlane.api.fault = refuseCalls('replace', 'secrets');
    await replica.reconcile();
    await replica.reconcile();
    expect(replica.served).toHaveLength(1);
    expect(replica.listWarnings()).toStrictEqual([
      'replace secrets: no (serving the old certificate until 2026-06-02T05:06:07.000Z)',
    ]);
  });

  test('recovers when everything in the Secret has expired while no replica was running', async () => {
    const { controlPlane } = await createEstablished();
    controlPlane.nowMs += 11 * 365 * DAY_MS;
    const replica = controlPlane.addReplica();
    await replica.runFor(3 * SETTLE_MS);
    expect(isTrusted(controlPlane, replica)).toBe(true);
  });

  test("of an expired CA succeeds even if the caBundle can't be patched", async () => {
    const { controlPlane } = await createEstablished();
    controlPlane.nowMs += 11 * 365 * DAY_MS;
    controlPlane.api.fault = refuseCalls('patch', 'validatingwebhookconfigurations');
    const replica = controlPlane.addReplica();
    await replica.runFor(3 * SETTLE_MS);
    expect(replica.serves?.validToDate.getTime()).toBeGreaterThan(controlPlane.nowMs);
    expect(
      isValidFor(replica.serves ?? new X509Certificate(''), controlPlane.stored['ca.crt'] ?? '', controlPlane.nowMs),
    ).toBe(true);
  });
});

describe('clocks', () => {
  test('that are set back do not cause a new certificate', async () => {
    const { controlPlane, replica } = await createEstablished();
    controlPlane.api.calls.length = 0;
    replica.aheadMs = -30 * 60_000;
    await replica.runFor(60_000);
    expect(listWrites(controlPlane)).toStrictEqual([]);
  });

  test.each([-2 * 365, -40, 40, 70, 100, 2 * 365, 11 * 365])(
    'that are %i days off on one replica break no trust, and cause no endless renewals',
    async (days) => {
      const { controlPlane, replica } = await createEstablished();
      const wrong = controlPlane.addReplica({ aheadMs: days * DAY_MS });
      for (let time = 0; time < 30; time += 1) {
        controlPlane.api.calls.length = 0;
        await wrong.reconcile();
        await replica.reconcile();
        expect(isTrusted(controlPlane, replica)).toBe(true);
        expect(wrong.serves === null || isTrusted(controlPlane, wrong)).toBe(true);
        controlPlane.nowMs += POLL_MS;
      }
      expect(listWrites(controlPlane)).toStrictEqual([]);
    },
  );

  test('that were wrong at the first start need no restart once they are corrected', async () => {
    const controlPlane = new SimulatedControlPlane(OURS);
    const replica = controlPlane.addReplica({ aheadMs: 3 * 365 * DAY_MS });
    await replica.runFor(SETTLE_MS);
    expect(isTrusted(controlPlane, replica)).toBe(false);
    replica.aheadMs = 0;
    await replica.runFor(3 * SETTLE_MS);
    expect(isTrusted(controlPlane, replica)).toBe(true);
    controlPlane.api.calls.length = 0;
    await replica.runFor(60_000);
    expect(listWrites(controlPlane)).toStrictEqual([]);
  });
});

describe('the Secret', () => {
  test('is restored unchanged when it is deleted', async () => {
    const { controlPlane, replica } = await createEstablished();
    const before = controlPlane.stored;
    controlPlane.api.remove(SECRET, PLACE.secret);
    await replica.reconcile();
    expect(controlPlane.stored).toStrictEqual(before);
    expect(replica.served).toHaveLength(1);
    expect(replica.listMessages()).toStrictEqual(['put the certificate that is served back into the Secret']);
  });

  test('deleted while no replica runs is replaced, and the new certificate is not served until it is trusted', async () => {
    const { controlPlane } = await createEstablished();
    controlPlane.api.remove(SECRET, PLACE.secret);
    const replica = controlPlane.addReplica();
    await replica.reconcile();
    expect(replica.served).toStrictEqual([]);
    expect(parseCertificates(controlPlane.bundles[0] ?? '')).toHaveLength(2);
    await replica.runFor(2 * SETTLE_MS);
    expect(isTrusted(controlPlane, replica)).toBe(true);
  });

  test.each([
    ['invalid values', { 'ca.crt': 'rubbish', 'ca.key': 'rubbish', 'tls.crt': '', 'tls.key': 'x' }],
    [
      'binary data',
      {
        'ca.crt': '\0\x01\x02',
        'tls.crt': '-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----',
      },
    ],
  ])('that etcd-guard owns and that holds %s is restored from what is served', async (_, data) => {
    const { controlPlane, replica } = await createEstablished();
    const before = controlPlane.stored;
    controlPlane.api.put(secret(data));
    await replica.reconcile();
    expect(controlPlane.stored).toStrictEqual(before);
    expect(replica.unusable).toBe(1);
    expect(replica.listWarnings()[0]).toContain('ca.crt contains something other than PEM certificates');
    expect(isTrusted(controlPlane, replica)).toBe(true);
  });

  test('that etcd-guard owns and that is invalid at startup is replaced', async () => {
    const controlPlane = new SimulatedControlPlane(OURS);
    controlPlane.api.put(secret({ 'ca.crt': 'rubbish', other: 'kept' }));
    const replica = controlPlane.addReplica();
    await replica.reconcile();
    expect(isTrusted(controlPlane, replica)).toBe(true);
    expect(controlPlane.stored['other']).toBe('kept');
  });

  test('with a key that does not match its certificate gets a new pair, and the old one is served until then', async () => {
    const { controlPlane, replica } = await createEstablished();
    const other = await createManualSecret(DAY_MS, controlPlane.nowMs);
    controlPlane.api.put(secret({ ...controlPlane.stored, 'tls.key': other['tls.key'] }));
    await replica.reconcile();
    expect(replica.listWarnings()).toStrictEqual([
      'Secret etcd-guard/etcd-guard-tls: the key in tls.key does not belong to the certificate in tls.crt',
    ]);
    expect(replica.served).toHaveLength(2);
    expect(isTrusted(controlPlane, replica)).toBe(true);
  });

  test('with a wrong key for its CA gets a new CA', async () => {
    const { controlPlane, replica } = await createEstablished();
    const other = await createManualSecret(DAY_MS, controlPlane.nowMs);
    controlPlane.api.put(secret({ ...controlPlane.stored, 'ca.key': other['ca.key'] }));
    await replica.runFor(2 * SETTLE_MS);
    expect(parseCertificates(controlPlane.stored['ca.crt'] ?? '')).toHaveLength(2);
    expect(replica.served).toHaveLength(2);
    expect(isTrusted(controlPlane, replica)).toBe(true);
  });

  test('that etcd-guard does not own is never changed', async () => {
    const controlPlane = new SimulatedControlPlane(OURS);
    const data = await createManualSecret(DAY_MS, controlPlane.nowMs);
    controlPlane.api.put(secret(data, {}));
    const replica = controlPlane.addReplica();
    await replica.reconcile();
    await replica.reconcile();
    expect(controlPlane.stored).toStrictEqual(data);
    expect(replica.served).toStrictEqual([]);
    expect(replica.listWarnings()).toStrictEqual([
      "Secret etcd-guard/etcd-guard-tls is not etcd-guard's: delete it, or label it app.kubernetes.io/managed-by=etcd-guard to have it replaced, or name another with --certificate-secret",
    ]);
    expect(replica.unusable).toBe(1);
  });

  test('that changes owner leaves the current certificate served and trusted', async () => {
    const { controlPlane, replica } = await createEstablished();
    controlPlane.api.put(secret({}, {}));
    controlPlane.putBundles('');
    await replica.reconcile();
    expect(isTrusted(controlPlane, replica)).toBe(true);
    expect(controlPlane.stored).toStrictEqual({});
  });

  test('with another CA in it is adopted without ever serving an untrusted certificate', async () => {
    const { controlPlane, replica } = await createEstablished();
    const second = controlPlane.addReplica();
    await second.reconcile();
    controlPlane.api.put(secret(await createManualSecret(3_600_000, controlPlane.nowMs)));
    for (let time = 0; time < 20; time += 1) {
      await replica.reconcile();
      expect(isTrusted(controlPlane, replica)).toBe(true);
      expect(isTrusted(controlPlane, second)).toBe(true);
      await second.reconcile();
      controlPlane.nowMs += POLL_MS;
    }
    // Its authority lasts a day, so that it is renewed too.
    expect(replica.serves?.validToDate.getTime()).toBeGreaterThan(controlPlane.nowMs + 80 * DAY_MS);
    expect(second.served.at(-1)).toStrictEqual(replica.served.at(-1));
    expect(parseCertificates(controlPlane.stored['ca.crt'] ?? '')[0]?.subject).toMatch(/^CN=etcd-guard CA /);
  });

  test('is restored at each poll, however often it is deleted', async () => {
    const { controlPlane, replica } = await createEstablished();
    const before = controlPlane.stored;
    for (let time = 0; time < 30; time += 1) {
      controlPlane.api.remove(SECRET, PLACE.secret);
      await replica.reconcile();
      expect(controlPlane.stored).toStrictEqual(before);
      controlPlane.nowMs += POLL_MS;
    }
    expect(replica.listWarnings()).toStrictEqual([]);
  });

  testLong('is rewritten only a limited number of times when something keeps reverting it', async () => {
    const { controlPlane, replica } = await createEstablished();
    controlPlane.nowMs += 61 * DAY_MS;
    const reverted = secret(controlPlane.stored);
    controlPlane.api.calls.length = 0;
    for (let time = 0; time < 240; time += 1) {
      controlPlane.api.put(reverted);
      await replica.reconcile();
      controlPlane.nowMs += POLL_MS;
    }
    expect(listWrites(controlPlane).length).toBeLessThan(20);
    expect(isTrusted(controlPlane, replica)).toBe(true);
  });
});
