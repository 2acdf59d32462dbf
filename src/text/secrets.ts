import { truncateLine } from './sanitize.ts';

const MAX_MESSAGE_LENGTH = 400;

/** Makes external text safe for a message: one line of limited length, without tokens, keys or passwords in URLs. */
export function redactSecrets(text: string): string {
  const redacted = text
    .slice(0, 4 * MAX_MESSAGE_LENGTH)
    .replaceAll(/\b(bearer|basic)\s+[\w.~+/=-]{8,}/gi, '$1 …')
    .replaceAll(/\beyJ[\w-]+(\.[\w-]+)*/g, '…')
    .replaceAll(/:\/\/[^\s/]*@/g, '://…@')
    .replaceAll(/-----BEGIN [^-]*KEY-----.*?(-----END [^-]*-----|$)/gs, '…');
  return truncateLine(redacted, MAX_MESSAGE_LENGTH);
}
