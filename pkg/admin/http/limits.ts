/** Limits and timeouts of the HTTP front end. */
export interface HttpLimits {
  /** Maximum size of a request body. */
  readonly bodyBytesMax: number;
  /**
   * A request body above this size counts against the node's memory limit for requests (admission
   * control) while it is read.
   */
  readonly largeBodyBytes: number;
  /** Maximum nesting depth of arrays and objects in a body. */
  readonly jsonDepthMax: number;
  /** Maximum length of an id in a path, in decoded characters. */
  readonly pathParameterCharsMax: number;
  /** Maximum number of items in one page of results. */
  readonly pageItemsMax: number;
  /** Page size if the request does not specify one. */
  readonly pageItemsDefault: number;
  /** Maximum number of filter conditions per request. */
  readonly conditionsMax: number;
  /** Maximum concurrent connections. Further ones are closed immediately. */
  readonly connectionsMax: number;
  /** Timeout for receiving the request headers. */
  readonly headersTimeoutMs: number;
  /** Timeout for receiving the whole request. */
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
  /**
   * Grace period for requests in flight at shutdown. Writes that are still pending afterwards fail
   * with `COMMIT_UNKNOWN`.
   */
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
