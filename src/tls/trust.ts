import { createSecureContext, type SecureContext, type SecureContextOptions } from 'node:tls';

/**
 * Creates the TLS context of a client. As in Go, every certificate in `ca` is a trust anchor. By default, OpenSSL
 * accepts only a chain that ends in a self-signed root. Throws if OpenSSL rejects the client's certificate or key.
 */
export function createClientContext(options: Pick<SecureContextOptions, 'ca' | 'cert' | 'key'>): SecureContext {
  // Without `ca`, Node's default roots apply. The flag would make Node copy all of them for each context.
  return createSecureContext({ ...options, allowPartialTrustChain: options.ca !== undefined });
}
