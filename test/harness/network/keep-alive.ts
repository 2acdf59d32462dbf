/**
 * Options for an agent that lives long. The API server closes a connection that has been idle for 90 s, and a request
 * that is sent on it at that moment fails. The timeout closes idle connections earlier, and ends no request.
 */
export const KEEP_ALIVE = { keepAlive: true, timeout: 30_000 } as const;
