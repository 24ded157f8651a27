/** Limits and timeouts of the Bolt front end. */
export const BOLT_LIMITS = {
  /** Maximum concurrent connections. Further ones are closed immediately. */
  connectionsMax: 10_000,
  /** Time allowed from connecting to successful authentication. */
  authTimeoutMs: 30_000,
  /** Idle timeout of a connection. Drivers replace their connections after 1 hour. */
  idleTimeoutMs: 7_200_000,
  /** Send timeout for a client that has stopped reading. */
  stallTimeoutMs: 60_000,
  /** Interval of NOOP keep-alives during a long request. */
  keepAliveMs: 10_000,
  /** Maximum message size in bytes after authentication. `preAuthBytesMax` applies before it. */
  messageBytesMax: 33_554_432,
  preAuthBytesMax: 65_536,
  /** Maximum number of values in a message before authentication. */
  preAuthValuesMax: 1_000,
  /** Maximum WebSocket frame size. A message may span many frames. */
  frameBytesMax: 1_048_576,
  /** Maximum number of queued pipelined messages. `waitingBytesMax` limits their total size. */
  waitingMessagesMax: 1_024,
  waitingBytesMax: 33_554_432,
  /** Maximum unconsumed results per transaction. */
  openResultsMax: 1_000,
  /** Rows fetched per batch of a result. Output is flushed once `sendBytes` bytes are buffered. */
  rowsPerBatch: 1_000,
  sendBytes: 65_536,
  /** Grace period that `close` gives open transactions. */
  drainMs: 2_000,
};

export type BoltLimits = Readonly<typeof BOLT_LIMITS>;
