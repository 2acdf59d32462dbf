type ServerErrorCode =
  | 'address-in-use'
  | 'address-unusable'
  | 'file-unreadable'
  | 'certificate-invalid'
  | 'token-invalid';

/** A failure to serve; `message` is a sentence for the operator, `cause` the system's own error. */
export class ServerError extends Error {
  readonly code: ServerErrorCode;

  constructor(code: ServerErrorCode, message: string, cause?: unknown) {
    super(message, { cause });
    this.name = 'ServerError';
    this.code = code;
  }
}
