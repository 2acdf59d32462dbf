import { X509Certificate, constants, createPrivateKey } from 'node:crypto';
import { createSecureContext, type SecureContextOptions } from 'node:tls';
import { messageOf } from '../../text/error.ts';
import { ServerError } from './error.ts';
import { openFiles, type FollowedFiles } from './followed-files.ts';

/** A certificate and its key in PEM, checked to belong together. */
export interface ServingCertificate {
  readonly cert: string;
  readonly key: string;
  /** The certificate itself, of a chain the first. */
  readonly leaf: X509Certificate;
}

/** Where `--tls-cert` and `--tls-key` point. */
export interface CertificateFiles {
  readonly certFile: string;
  readonly keyFile: string;
}

/** Reads and checks both files; throws a ServerError that names the file at fault. */
export function openCertificate(
  files: CertificateFiles,
): Promise<FollowedFiles<ServingCertificate>> {
  return openFiles([files.certFile, files.keyFile], ([cert = '', key = '']) =>
    checkCertificate(cert, key, files),
  );
}

/** Checks that both parse, belong together and are accepted by TLS; throws a ServerError. */
export function checkCertificate(
  cert: string,
  key: string,
  files: CertificateFiles = { certFile: 'the certificate', keyFile: 'the key' },
): ServingCertificate {
  const leaf = orInvalid(
    `${files.certFile} is not a PEM certificate`,
    () => new X509Certificate(cert),
  );
  const privateKey = orInvalid(`${files.keyFile} is not an unencrypted PEM private key`, () =>
    createPrivateKey(key),
  );
  if (!leaf.checkPrivateKey(privateKey)) {
    throw new ServerError(
      'certificate-invalid',
      `the key in ${files.keyFile} does not belong to the certificate in ${files.certFile}`,
    );
  }
  orInvalid(`${files.certFile} and ${files.keyFile} can't be served`, () =>
    createSecureContext({ cert, key }),
  );
  return { cert, key, leaf };
}

/** What a server serves it with, to create one as for its setSecureContext; null: none to serve yet. */
export function secureContextOf(certificate: ServingCertificate | null): SecureContextOptions {
  return {
    ...(certificate && { cert: certificate.cert, key: certificate.key }),
    minVersion: 'TLSv1.2',
    // Costs us ten times what it costs the client, and no client of ours does.
    secureOptions: constants.SSL_OP_NO_RENEGOTIATION,
  };
}

/** A line for each attribute. Of an empty subject Node gives undefined, whatever its types say. */
export function subjectOf({ subject = '' }: { readonly subject?: string }): string {
  return subject;
}

/** Makes a ServerError that begins with `failure` of whatever the action throws. */
export function orInvalid<T>(failure: string, action: () => T): T {
  try {
    return action();
  } catch (error) {
    throw new ServerError('certificate-invalid', `${failure}: ${messageOf(error)}`, error);
  }
}
