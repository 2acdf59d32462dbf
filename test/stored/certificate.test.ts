import { KeyObject, X509Certificate, type webcrypto } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { z } from 'zod';
import { DAY_MS, OURS, SETTLE_MS, SimulatedControlPlane } from '../serve/certificates/simulated-control-plane.ts';
import { listStored, type StoredObject } from './fixtures.ts';

await import('reflect-metadata');
const x509 = await import('@peculiar/x509');

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
const dataSchema = z.object({ 'ca.crt': z.string(), 'tls.crt': z.string() });

const generateKeys = () => crypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);
const formatKey = (key: webcrypto.CryptoKey) => KeyObject.from(key).export({ type: 'pkcs8', format: 'pem' }).toString();

/** Returns the same certificate in PEM, but for another key. */
async function reissue(base64: string, publicKey: webcrypto.CryptoKey, signingKey: webcrypto.CryptoKey) {
  const stored = new x509.X509Certificate(Buffer.from(base64, 'base64').toString());
  const { serialNumber, subjectName: subject, issuerName: issuer, notBefore, notAfter, extensions } = stored;
  const fields = { serialNumber, subject, issuer, notBefore, notAfter, extensions };
  const certificate = await x509.X509CertificateGenerator.create({
    ...fields,
    publicKey,
    signingKey,
    signingAlgorithm: ALGORITHM,
  });
  return `${certificate.toString('pem')}\n`;
}

/** The fixtures have no private keys, so this makes new ones. The clock is at the time when the Secret was made. */
async function load(secret: StoredObject) {
  const stored = dataSchema.parse(secret['data']);
  const [authority, serving] = [await generateKeys(), await generateKeys()];
  const texts = {
    'ca.crt': await reissue(stored['ca.crt'], authority.publicKey, authority.privateKey),
    'ca.key': formatKey(authority.privateKey),
    'tls.crt': await reissue(stored['tls.crt'], serving.publicKey, authority.privateKey),
    'tls.key': formatKey(serving.privateKey),
  };
  expect(Object.keys(Object(secret['data']))).toEqual(Object.keys(texts));
  const data = Object.fromEntries(Object.entries(texts).map(([key, text]) => [key, btoa(text)]));
  const controlPlane = new SimulatedControlPlane(OURS, { ...secret, data });
  controlPlane.nowMs = Date.parse(String(secret.metadata['creationTimestamp']));
  return { controlPlane, texts };
}

describe.each(listStored('Secret'))('the certificate Secret of $release', ({ name, object }) => {
  test('is served as it is', async () => {
    const { controlPlane, texts } = await load(object);
    const replica = controlPlane.addReplica();
    await replica.runFor(2 * SETTLE_MS);
    expect(replica.served.map(({ cert }) => cert)).toEqual([texts['tls.crt']]);
    expect([controlPlane.stored, controlPlane.bundles, replica.listWarnings()]).toEqual([texts, [texts['ca.crt']], []]);
  });

  test('keeps its CA when its certificate is renewed', async () => {
    const { controlPlane, texts } = await load(object);
    controlPlane.nowMs = new X509Certificate(texts['tls.crt']).validToDate.getTime() - DAY_MS;
    await controlPlane.addReplica().runFor(2 * SETTLE_MS);
    expect(controlPlane.stored['tls.crt']).not.toBe(texts['tls.crt']);
    expect(controlPlane.stored).toMatchObject({ 'ca.crt': texts['ca.crt'], 'ca.key': texts['ca.key'] });
    expect(controlPlane.api.at('Secret', name).metadata).toMatchObject(object.metadata);
  });
});
