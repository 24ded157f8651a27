/** Limits and timeouts of the HTTP front end. */
export const HTTP_LIMITS = {
  /** Maximum size of a request body. */
  bodyBytesMax: 16 * 1024 * 1024,
  /** A larger body counts against the memory limit for requests while it is read. */
  largeBodyBytes: 64 * 1024,
  /** Maximum nesting depth of arrays and objects in a body. */
  jsonDepthMax: 64,
  /** Maximum length of an id in a path, in decoded characters. */
  pathParameterCharsMax: 4096,
  /** Maximum number of items in one page of results. */
  pageItemsMax: 10_000,
  /** Page size if the request does not specify one. */
  pageItemsDefault: 100,
  /** Maximum number of filter conditions per request. */
  conditionsMax: 16,
  /** Maximum concurrent connections. Further ones are closed immediately. */
  connectionsMax: 10_000,
  /** Maximum pipelined requests of all connections. The connection with the most is closed. */
  pipelinedRequestsMax: 4096,
  /** Timeout for receiving the request headers. */
  headersTimeoutMs: 10_000,
  /** Timeout for receiving the whole request. */
  requestTimeoutMs: 60_000,
  /** Idle timeout of a keep-alive connection. */
  keepAliveTimeoutMs: 65_000,
  /** Socket inactivity timeout, in either direction. */
  connectionTimeoutMs: 120_000,
  /** Send timeout of a stream whose client has stopped reading. */
  streamStallMs: 30_000,
  /** Interval of the heartbeat comments in a server-sent event stream. */
  streamHeartbeatMs: 15_000,
  /** Maximum buffered bytes per `/events` client before it is disconnected. */
  eventBytesMax: 1024 * 1024,
  /**
   * Grace period for requests in flight at shutdown. Writes that are still pending afterwards fail
   * with `COMMIT_UNKNOWN`.
   */
  drainMs: 5000,
  /** Further delay after `drainMs` before the remaining sockets are destroyed. */
  forceCloseMs: 1000,
};

export type HttpLimits = Readonly<typeof HTTP_LIMITS>;
