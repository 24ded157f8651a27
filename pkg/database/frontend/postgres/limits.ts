/** Limits and timeouts of the PostgreSQL front end. */
export interface PostgresLimits {
  /** Maximum concurrent connections. Further ones are refused. */
  readonly connectionsMax: number;
  /** Time allowed from connecting to successful authentication. */
  readonly authTimeoutMs: number;
  /** Send timeout for a client that has stopped reading. */
  readonly stallTimeoutMs: number;
  /** For an authenticated client; see `preAuthBytesMax`. */
  readonly messageBytesMax: number;
  readonly preAuthBytesMax: number;
  /**
   * The socket is paused when this many input bytes are buffered. This is also the maximum size of
   * COPY data.
   */
  readonly waitingBytesMax: number;
  /**
   * Maximum number of prepared statements per connection. The same limit applies separately to
   * portals and to savepoints.
   */
  readonly statementsMax: number;
  /** Output is flushed to the socket when this many bytes are buffered. */
  readonly sendBytes: number;
  /** Grace period at shutdown for running statements and open transactions. */
  readonly drainMs: number;
}

export const POSTGRES_LIMITS: PostgresLimits = {
  connectionsMax: 1_000,
  authTimeoutMs: 30_000,
  stallTimeoutMs: 60_000,
  messageBytesMax: 16_777_216,
  preAuthBytesMax: 10_000,
  waitingBytesMax: 33_554_432,
  statementsMax: 10_000,
  sendBytes: 65_536,
  drainMs: 2_000,
};
