import { X509Certificate, generateKeyPairSync } from 'node:crypto';
import { mkdtemp, rename, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { checkCertificate, loadCertificate, type ServingCertificate } from '../../../src/webhook/server/certificate.ts';
import type { ServerError } from '../../../src/webhook/server/error.ts';
import type { Poller } from '../../../src/concurrency/poll.ts';
import { createSelfSignedCertificate } from '../../../src/serve/certificates/issue.ts';
import { REVIEW, send, startWebhook } from './client.ts';

const POLL_MS = 50;
let directory: string;
let files: { certFile: string; keyFile: string };

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'etcd-guard-'));
  files = { certFile: join(directory, 'tls.crt'), keyFile: join(directory, 'tls.key') };
});
afterEach(() => rm(directory, { recursive: true }));

async function write(certificate: { cert: string; key: string }): Promise<void> {
  await replace(files.certFile, certificate.cert);
  await replace(files.keyFile, certificate.key);
}

/** In one step, so that nobody reads half a file. */
async function replace(file: string, text: string): Promise<void> {
  await writeFile(`${file}.new`, text);
  await rename(`${file}.new`, file);
}

function readServedFingerprint(port: number): Promise<string | undefined> {
  return new Promise((resolve, reject) => {
    const socket = connect({ host: '127.0.0.1', port, rejectUnauthorized: false });
    socket.once('error', reject);
    socket.once('secureConnect', () => {
      resolve(socket.getPeerX509Certificate()?.fingerprint256);
      socket.end();
    });
  });
}

describe('a certificate in files', () => {
  test('is loaded together with its parsed leaf', async () => {
    const made = await createSelfSignedCertificate(new Date());
    await write(made);
    const { leaf, ...pair } = (await loadCertificate(files)).value;
    expect(pair).toEqual({ cert: made.cert, key: made.key });
    expect(leaf.fingerprint256).toBe(new X509Certificate(made.cert).fingerprint256);
  });

  test('that is invalid gives an error that names the file', async () => {
    const [one, other] = [await createSelfSignedCertificate(new Date()), await createSelfSignedCertificate(new Date())];
    await expect(loadCertificate(files)).rejects.toMatchObject({
      code: 'file-unreadable',
      message: expect.stringContaining('tls.'),
    });
    await write({ cert: 'no certificate', key: one.key });
    await expect(loadCertificate(files)).rejects.toMatchObject({
      code: 'certificate-invalid',
      message: expect.stringContaining(`${files.certFile} is not a PEM certificate`),
    });
    await write({ cert: one.cert, key: 'no key' });
    await expect(loadCertificate(files)).rejects.toMatchObject({
      code: 'certificate-invalid',
      message: expect.stringContaining(`${files.keyFile} is not an unencrypted PEM private key`),
    });
    await write({ cert: one.cert, key: other.key });
    await expect(loadCertificate(files)).rejects.toMatchObject({
      code: 'certificate-invalid',
      message: `the key in ${files.keyFile} does not belong to the certificate in ${files.certFile}`,
    });
  });

  test('is refused if its key is encrypted', async () => {
    const { cert } = await createSelfSignedCertificate(new Date());
    const { privateKey } = generateKeyPairSync('ec', {
      namedCurve: 'P-256',
      publicKeyEncoding: { type: 'spki', format: 'pem' },
      privateKeyEncoding: { type: 'pkcs8', format: 'pem', cipher: 'aes-256-cbc', passphrase: 'x' },
    });
    expect(() => checkCertificate(cert, privateKey)).toThrow(/not an unencrypted PEM private key/);
  });
});

describe('a certificate that is watched', () => {
  const reloaded: ServingCertificate[] = [];
  const failed: ServerError[] = [];
  let watch: Poller | undefined;
  let first: ServingCertificate;

  beforeEach(async () => {
    reloaded.length = 0;
    failed.length = 0;
    first = await createSelfSignedCertificate(new Date());
    await write(first);
  });
  afterEach(() => watch?.stop());

  async function follow(onReloaded?: (certificate: ServingCertificate) => void): Promise<void> {
    const opened = await loadCertificate(files);
    watch = opened.watch(
      {
        onReloaded: (certificate) => {
          reloaded.push(certificate);
          onReloaded?.(certificate);
        },
        onReloadFailed: (error) => failed.push(error),
      },
      POLL_MS,
    );
  }

  test('is reloaded while requests run, and none of them is dropped', async () => {
    const { webhook, port, close } = await startWebhook({ certificate: first });
    await follow((certificate) => {
      webhook.useCertificate(certificate);
    });
    const stop = new AbortController();
    const statuses = new Set<number | undefined>();
    const load = (async () => {
      while (!stop.signal.aborted) statuses.add((await send({ port, body: REVIEW })).status);
    })();
    for (let round = 0; round < 3; round += 1) {
      const next = await createSelfSignedCertificate(new Date());
      await write(next);
      await expect.poll(() => readServedFingerprint(port)).toBe(next.leaf.fingerprint256);
    }
    stop.abort();
    await load;
    expect([...statuses]).toEqual([200]);
    await close();
  });

  test('stays in use when the new one is invalid, and each invalid version is reported once', async () => {
    const { webhook, port, close } = await startWebhook({ certificate: first });
    await follow((certificate) => {
      webhook.useCertificate(certificate);
    });
    await replace(files.certFile, 'broken');
    await expect.poll(() => failed.length).toBe(1);
    await replace(files.certFile, 'broken differently');
    await expect.poll(() => failed.length).toBe(2);
    await rm(files.keyFile);
    await expect.poll(() => failed.length).toBe(3);
    expect(failed.map((error) => error.code)).toEqual([
      'certificate-invalid',
      'certificate-invalid',
      'file-unreadable',
    ]);
    expect(await readServedFingerprint(port)).toBe(first.leaf.fingerprint256);
    const next = await createSelfSignedCertificate(new Date());
    await write(next);
    await expect.poll(() => readServedFingerprint(port)).toBe(next.leaf.fingerprint256);
    expect([failed.length, reloaded.length]).toEqual([3, 1]);
    await close();
  });

  test('follows the swap of symbolic links with which Kubernetes updates a Secret', async () => {
    const next = await createSelfSignedCertificate(new Date());
    for (const [name, made] of Object.entries({ one: first, two: next })) {
      await writeFile(join(directory, `${name}.crt`), made.cert);
      await writeFile(join(directory, `${name}.key`), made.key);
    }
    await rm(files.certFile);
    await rm(files.keyFile);
    await symlink('one.crt', files.certFile);
    await symlink('one.key', files.keyFile);
    await follow();
    for (const kind of ['crt', 'key']) {
      await symlink(`two.${kind}`, join(directory, `new.${kind}`));
      await rename(join(directory, `new.${kind}`), join(directory, `tls.${kind}`));
    }
    await expect.poll(() => reloaded).toEqual([next]);
  });
});
