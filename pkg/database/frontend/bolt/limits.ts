/** Limits and timeouts of the Bolt front end. */
export interface BoltLimits {
  /** Maximum concurrent connections. Further ones are closed immediately. */
  readonly connectionsMax: number;
  /** Time allowed from connecting to successful authentication. */
  readonly authTimeoutMs: number;
  /** Idle timeout of a connection. Drivers replace their connections after 1 hour. */
  readonly idleTimeoutMs: number;
  /** Send timeout for a client that has stopped reading. */
  readonly stallTimeoutMs: number;
  /** Interval of NOOP keep-alives during a long request. */
  readonly keepAliveMs: number;
  /** Maximum message size in bytes after authentication. `preAuthBytesMax` applies before it. */
  readonly messageBytesMax: number;
  readonly preAuthBytesMax: number;
  /** Maximum WebSocket frame size. A message may span many frames. */
  readonly frameBytesMax: number;
  /** Maximum number of queued pipelined messages. `waitingBytesMax` limits their total size. */
  readonly waitingMessagesMax: number;
  readonly waitingBytesMax: number;
  /** Maximum unconsumed results per transaction. */
  readonly openResultsMax: number;
  /** Rows fetched per batch of a result. Output is flushed once `sendBytes` bytes are buffered. */
  readonly rowsPerBatch: number;
  readonly sendBytes: number;
  /** Grace period that `close` gives open transactions. */
  readonly drainMs: number;
}

export const BOLT_LIMITS: BoltLimits = {
  connectionsMax: 10_000,
  authTimeoutMs: 30_000,
  idleTimeoutMs: 7_200_000,
  stallTimeoutMs: 60_000,
  keepAliveMs: 10_000,
  messageBytesMax: 33_554_432,
  preAuthBytesMax: 65_536,
  frameBytesMax: 1_048_576,
  waitingMessagesMax: 1_024,
  waitingBytesMax: 33_554_432,
  openResultsMax: 1_000,
  rowsPerBatch: 1_000,
  sendBytes: 65_536,
  drainMs: 2_000,
};
