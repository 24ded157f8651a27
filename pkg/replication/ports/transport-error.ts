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
  /** Why a handshake or frame was refused, such as `wrong_cluster`. Also used as a metric label. */
  readonly reason?: string;
  /** The peer closed the connection after the TLS handshake, as it does to reject a certificate. */
  readonly isCertificateSuspect?: true;
  /** For `REMOTE`: the error code of the peer's handler. */
  readonly remoteCode?: string;
  /** No byte of the request was sent, regardless of the error code. */
  readonly isUnsent?: true;
  /**
   * Monotonic time of the failed dial, in milliseconds. Every call to that peer gets this error
   * until the next dial.
   */
  readonly dialFailedMs?: number;
}

export const WRONG_KIND_HINT =
  "correct the peer addresses, or run the same application on every node of the cluster";

const NEVER_SENT: ReadonlySet<TransportErrorCode> = new Set(["BACKPRESSURE", "REFUSED", "INVALID"]);

/**
 * - `DISCONNECTED`, `TIMEOUT`, `ABORTED`: the peer may have handled the call, unless `isUnsent`.
 * - `BACKPRESSURE`, `REFUSED`, `INVALID`: the request was never sent.
 * - `REMOTE`: the peer responded with an error.
 */
export class TransportError extends Error {
  readonly code: TransportErrorCode;
  readonly details: TransportErrorDetails;
  override readonly name = "TransportError";
  constructor(
    code: TransportErrorCode,
    message: string,
    details: TransportErrorDetails = {},
    options?: ErrorOptions,
  ) {
    super(message, options);
    this.code = code;
    this.details = details;
  }

  /** True if the peer has not received the request and never will. */
  get isUnsent(): boolean {
    return this.details.isUnsent === true || NEVER_SENT.has(this.code);
  }
}

/** Returns the message of an error that refuses a peer for its kind of state. */
export function kindConflictOf(error: unknown): string | undefined {
  const isRefusal = error instanceof TransportError && error.details.reason === "wrong_kind";
  return isRefusal ? error.message : undefined;
}

/** Whether a dial failed because nothing listens at the peer's address. */
export function isConnectionRefused(error: unknown): error is TransportError {
  if (!(error instanceof TransportError) || error.code !== "DISCONNECTED") return false;
  return (error.cause as { readonly code?: unknown } | undefined)?.code === "ECONNREFUSED";
}
