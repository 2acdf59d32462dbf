import { ExpectedError } from '../../text/error.ts';

type ServerErrorCode =
  | 'address-in-use'
  | 'address-unusable'
  | 'file-unreadable'
  | 'certificate-invalid'
  | 'token-invalid';

/** An error in setting up a server. `message` is shown to the user; `cause` is the underlying error. */
export class ServerError extends ExpectedError {
  readonly code: ServerErrorCode;

  constructor(code: ServerErrorCode, message: string, cause?: unknown) {
    super(message, { cause });
    this.name = 'ServerError';
    this.code = code;
  }
}
