import { ApiError, isTransient, type ApiGetter } from './api.ts';

/** Wraps a reader for code that turns a failed read into "unknown", so that its caller can tell if a retry may know more. */
export function noteFailures(reader: ApiGetter): { readonly api: ApiGetter; hasTransientFailure(): boolean } {
  let hasFailed = false;
  return {
    api: {
      get: (...args) =>
        reader.get(...args).catch((error: unknown) => {
          hasFailed ||= error instanceof ApiError && isTransient(error);
          throw error;
        }),
    },
    hasTransientFailure: () => hasFailed,
  };
}
