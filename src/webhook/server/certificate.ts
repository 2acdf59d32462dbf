import { X509Certificate, constants, createPrivateKey } from 'node:crypto';
import { createSecureContext, type SecureContextOptions } from 'node:tls';
import { getErrorMessage } from '../../text/error.ts';
import { ServerError } from './error.ts';
import { loadFiles, type ReloadableFiles } from './reloadable-files.ts';

/** A certificate and its matching private key, in PEM. */
export interface ServingCertificate {
  readonly cert: string;
  readonly key: string;
  /** The parsed certificate; the first one if `cert` is a chain. */
  readonly leaf: X509Certificate;
}

/** The paths given by `--tls-cert` and `--tls-key`. */
export interface CertificateFiles {
  readonly certFile: string;
  readonly keyFile: string;
}

/** Reads and validates both files. Throws a ServerError that names the invalid file. */
export function loadCertificate(files: CertificateFiles): Promise<ReloadableFiles<ServingCertificate>> {
  return loadFiles([files.certFile, files.keyFile], ([cert = '', key = '']) => checkCertificate(cert, key, files));
}

/** Checks that certificate and key parse, match and are accepted by TLS. Throws a ServerError if not. */
export function checkCertificate(
  cert: string,
  key: string,
  files: CertificateFiles = { certFile: 'the certificate', keyFile: 'the key' },
): ServingCertificate {
  const leaf = wrapCertificateError(`${files.certFile} is not a PEM certificate`, () => new X509Certificate(cert));
  const privateKey = wrapCertificateError(`${files.keyFile} is not an unencrypted PEM private key`, () =>
    createPrivateKey(key),
  );
  if (!leaf.checkPrivateKey(privateKey)) {
    throw new ServerError(
      'certificate-invalid',
      `the key in ${files.keyFile} does not belong to the certificate in ${files.certFile}`,
    );
  }
  wrapCertificateError(`${files.certFile} and ${files.keyFile} can't be served`, () =>
    createSecureContext({ cert, key }),
  );
  return { cert, key, leaf };
}

/** Builds the TLS options for createServer and setSecureContext. Pass null if there is no certificate yet. */
export function buildSecureContextOptions(certificate: ServingCertificate | null): SecureContextOptions {
  return {
    ...(certificate && { cert: certificate.cert, key: certificate.key }),
    minVersion: 'TLSv1.2',
    // Renegotiation costs the server ten times what it costs the client, and the API server never uses it.
    secureOptions: constants.SSL_OP_NO_RENEGOTIATION,
  };
}

/** Returns the subject, one attribute per line. Node gives undefined for an empty subject, despite its types. */
export function getSubject({ subject = '' }: { readonly subject?: string }): string {
  return subject;
}

/** Runs the action, and wraps any error in a ServerError whose message begins with `failure`. */
export function wrapCertificateError<T>(failure: string, action: () => T): T {
  try {
    return action();
  } catch (error) {
    throw new ServerError('certificate-invalid', `${failure}: ${getErrorMessage(error)}`, error);
  }
}
