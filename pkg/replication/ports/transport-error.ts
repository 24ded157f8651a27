export const TRANSPORT_ERROR_CODES = [
  "DISCONNECTED",
  "TIMEOUT",
  "BACKPRESSURE",
  "REMOTE",
  "REFUSED",
  "ABORTED",
  "INVALID",
] as const;
export type TransportErrorCode = (typeof TRANSPORT_ERROR_CODES)[number];

export interface TransportErrorDetails {
  /** Why a handshake or a frame was refused, such as `wrong_cluster`; the metric's label. */
  readonly reason?: string;
  /** The code the peer's handler failed with, for `REMOTE`. */
  readonly remoteCode?: string;
  /** No byte of the call was sent, whatever the code says. */
  readonly isUnsent?: true;
  /** When the dial failed, by the monotonic clock. Until the next dial each call gets this error. */
  readonly dialFailedMs?: number;
}

const NEVER_SENT: ReadonlySet<TransportErrorCode> = new Set(["BACKPRESSURE", "REFUSED", "INVALID"]);

/**
 * `DISCONNECTED`, `TIMEOUT` and `ABORTED`: the peer may or may not have handled the call, unless it is unsent.
 * `BACKPRESSURE`, `REFUSED` and `INVALID`: it never left. `REMOTE`: the peer answered that it failed.
 */
export class TransportError extends Error {
  override readonly name = "TransportError";
  constructor(
    readonly code: TransportErrorCode,
    message: string,
    readonly details: TransportErrorDetails = {},
    options?: ErrorOptions,
  ) {
    super(message, options);
  }

  /** The peer has not got the call, and never will. */
  get isUnsent(): boolean {
    return this.details.isUnsent === true || NEVER_SENT.has(this.code);
  }
}
