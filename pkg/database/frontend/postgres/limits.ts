/** Limits and timeouts of the PostgreSQL front end. */
export const POSTGRES_LIMITS = {
  /** Maximum concurrent connections. Further ones are refused. */
  connectionsMax: 1_000,
  /** Time allowed from connecting to successful authentication. */
  authTimeoutMs: 30_000,
  /** Send timeout for a client that has stopped reading. */
  stallTimeoutMs: 60_000,
  /** For an authenticated client; see `preAuthBytesMax`. */
  messageBytesMax: 16_777_216,
  preAuthBytesMax: 10_000,
  /** Buffered input at which the socket is paused, and the maximum size of COPY data. */
  waitingBytesMax: 33_554_432,
  /** Prepared statements per connection; separately, also portals and savepoints. */
  statementsMax: 10_000,
  /** Output is flushed to the socket when this many bytes are buffered. */
  sendBytes: 65_536,
  /** A `FETCH` of a number of rows ends early at this size. Only the node's own exports expect that. */
  fetchBytesMax: Infinity,
  /** Grace period at shutdown for running statements and open transactions. */
  drainMs: 2_000,
};

export type PostgresLimits = Readonly<typeof POSTGRES_LIMITS>;
