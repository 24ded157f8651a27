import type { NodeId } from "../../base/index.ts";

/**
 * JSON extended with bytes. The `command` of an AppendEntries or WALBatch entry is pre-encoded
 * UTF-8 JSON, which is copied into and out of the frame without re-encoding.
 */
export type PeerPayload =
  | null
  | boolean
  | number
  | string
  | Uint8Array
  | readonly PeerPayload[]
  | { readonly [key: string]: PeerPayload | undefined };

/** One wire message: a `MessageType` code and its payload. */
export interface PeerMessage {
  readonly type: number;
  readonly payload: PeerPayload;
}

export interface CallOptions {
  /** Response timeout in milliseconds. */
  readonly timeoutMs: number;
  /** Restart the timeout whenever the peer receives more of this request or of an earlier one. */
  readonly extendsOnProgress?: boolean | undefined;
  /** If the connection is down, dial at once instead of failing. The caller paces its retries. */
  readonly skipsBackoff?: boolean | undefined;
  /**
   * The call's priority. `bulk` messages are sent in chunks, so that other traffic can overtake
   * them. Heartbeats and votes are `urgent`.
   */
  readonly priority?: "urgent" | "normal" | "bulk" | undefined;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Handles one request. A rejection is sent as an error response, so the caller need not time out.
 * `cluster` is the caller's cluster id, which differs from this node's only if the transport serves
 * several clusters.
 */
export type RequestHandler = (
  from: NodeId,
  message: PeerMessage,
  cluster: string,
) => Promise<PeerMessage>;

/**
 * Admits peers by their history. On every connection the transport sends the current report before
 * any request, and the peer responds with its own.
 */
export interface PeerGate {
  /** Changes whenever the report must be sent again. */
  readonly revision: number;
  report(): PeerPayload;
  /**
   * Takes a peer's report.
   * @returns a function that gives the reason to refuse the peer's next request, if there is one
   * @throws if the report is malformed
   */
  examine(peer: NodeId, report: PeerPayload): () => string | undefined;
}

/** A peer that was refused because it holds another kind of state. */
export interface KindConflict {
  /** The address that this node dials; null if the peer dialled this node. */
  readonly address: string | null;
  readonly reason: string;
}

/** The peer-to-peer RPC layer. Each node has one instance. */
export interface Transport {
  listen(handler: RequestHandler): Promise<{ readonly host: string; readonly port: number }>;
  /**
   * Returns the managed connection to a peer, which dials, authenticates and redials. Idempotent.
   */
  connect(peer: PeerAddress): PeerConnection;
  /**
   * Makes a handshake on a new connection, and closes it. Open connections are unaffected.
   * @throws TransportError `REFUSED` | `DISCONNECTED`
   */
  rehearse?(peer: PeerAddress): Promise<void>;
  /** How often the credentials have been reloaded. */
  readonly reloads?: number;
  /** The current conflicts of the connections, then the last recent one of an inbound peer. */
  kindConflicts?(): readonly KindConflict[];
  /** Closes the connections, then the listener. Pending calls fail. Idempotent. */
  close(): Promise<void>;
}

export interface PeerAddress {
  readonly id?: NodeId | undefined;
  readonly address: string;
  /**
   * True if the peer is a witness, a node that only arbitrates failover. It applies no log entries,
   * so the handshake skips the check that its version can apply this node's entries.
   */
  readonly appliesNothing?: true | undefined;
}

export interface PeerConnection {
  readonly address: string;
  /** Why the handshake fails, while the peer responds but does not admit this node. */
  readonly refusal?: string | undefined;
  isConnected(): boolean;
  /** True if the connection is closed and the peer's host refused the last attempt to open it. */
  isRefused?(): boolean;
  /**
   * Sends a request to the peer and resolves with the response.
   * @throws TransportError `DISCONNECTED` | `TIMEOUT` | `BACKPRESSURE` | `REMOTE` (the peer's
   * handler failed; the message has the cause) | `REFUSED` (the handshake failed; the message names
   * the mismatch)
   */
  call(message: PeerMessage, options: CallOptions): Promise<PeerMessage>;
  close(): Promise<void>;
}
