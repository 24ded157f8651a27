/** Limits and timeouts of the HTTP front end. */
export interface HttpLimits {
  /** Maximum size of a request body. */
  readonly bodyBytesMax: number;
  /** A request body above this size reserves memory from admission control while it is read. */
  readonly largeBodyBytes: number;
  /** Maximum nesting depth of arrays and objects in a body. */
  readonly jsonDepthMax: number;
  /** Maximum length of an id in a path, in decoded characters. */
  readonly pathParameterCharsMax: number;
  /** Maximum and default page size. */
  readonly pageItemsMax: number;
  readonly pageItemsDefault: number;
  /** Maximum number of filter conditions per request. */
  readonly conditionsMax: number;
  /** Maximum concurrent connections. Further ones are closed immediately. */
  readonly connectionsMax: number;
  /** Timeouts for receiving the headers and the whole request. */
  readonly headersTimeoutMs: number;
  readonly requestTimeoutMs: number;
  /** Idle timeout of a keep-alive connection. */
  readonly keepAliveTimeoutMs: number;
  /** Socket inactivity timeout, in either direction. */
  readonly connectionTimeoutMs: number;
  /** Send timeout of a stream whose client has stopped reading. */
  readonly streamStallMs: number;
  /** Interval of the heartbeat comments in a server-sent event stream. */
  readonly streamHeartbeatMs: number;
  /** Maximum buffered bytes per `/events` client before it is disconnected. */
  readonly eventBytesMax: number;
  /** Grace period that `close` gives requests in flight. Writes then fail with `COMMIT_UNKNOWN`. */
  readonly drainMs: number;
  /** Further delay after `drainMs` before the remaining sockets are destroyed. */
  readonly forceCloseMs: number;
}

export const HTTP_LIMITS: HttpLimits = {
  bodyBytesMax: 16 * 1024 * 1024,
  largeBodyBytes: 64 * 1024,
  jsonDepthMax: 64,
  pathParameterCharsMax: 4096,
  pageItemsMax: 10_000,
  pageItemsDefault: 100,
  conditionsMax: 16,
  connectionsMax: 10_000,
  headersTimeoutMs: 10_000,
  requestTimeoutMs: 60_000,
  keepAliveTimeoutMs: 65_000,
  connectionTimeoutMs: 120_000,
  streamStallMs: 30_000,
  streamHeartbeatMs: 15_000,
  eventBytesMax: 1024 * 1024,
  drainMs: 5000,
  forceCloseMs: 1000,
};
