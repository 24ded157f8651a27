/**
 * Byte streams between nodes. A stream delivers bytes in order, in arbitrary chunks, until it
 * closes; it may also hang forever. Streams start paused, so that handlers are set by `start`
 * before the first byte arrives.
 */
export interface Network {
  /**
   * Opens a stream. With `tls` the promise resolves after the handshake and identity check.
   * @throws Error with a system `code` (`ECONNREFUSED`, …) or a TLS reason
   */
  connect(address: Address, options: ConnectOptions): Promise<Stream>;
  /** Listens on an address. Port 0 selects a free port, which `Listener.address` reports. */
  listen(
    address: Address,
    options: ListenOptions,
    onStream: (s: Stream) => void,
  ): Promise<Listener>;
}

export interface Address {
  readonly host: string;
  readonly port: number;
}

export interface ConnectOptions {
  /** Timeout for connecting, and separately for the TLS handshake. */
  readonly timeoutMs: number;
  readonly tls?: TlsOptions | undefined;
}

export interface ListenOptions {
  readonly tls?: TlsOptions | undefined;
  /** TLS handshake timeout. */
  readonly handshakeTimeoutMs: number;
  /** Called for each failed TLS handshake. */
  readonly onRefused?: (reason: string, remote: string) => void;
}

/**
 * Certificates and key in PEM format. On a listener, `verifyPeer` requires a valid client
 * certificate.
 */
export interface TlsOptions {
  readonly certificate: string;
  readonly key: string;
  readonly authority: string;
  readonly verifyPeer: boolean;
  readonly serverName?: string | undefined;
  readonly minVersion: "TLSv1.2" | "TLSv1.3";
  readonly cipherSuites?: string | undefined;
}

export interface Listener {
  readonly address: Address;
  /** Stops accepting; open streams stay. Idempotent. */
  close(): Promise<void>;
}

export interface StreamHandlers {
  onData(bytes: Uint8Array): void;
  /** The send buffer has drained after `write` returned false. */
  onDrain(): void;
  /** Called exactly once, whichever side closed; `error` is undefined after a clean close. */
  onClose(error?: Error): void;
}

/**
 * The system user at the other end of a stream:
 * - `trusted`: the user of this process, or root.
 * - `stranger`: another user.
 * - `unnamed`: a user whom Linux cannot name, as without `/proc`.
 * - `absent`: no process of this machine holds that end.
 */
export type PeerUser = "trusted" | "stranger" | "unnamed" | "absent";

export interface Stream {
  readonly remote: string;
  /**
   * The common name and DNS/URI subject alternative names of the peer's certificate, if TLS
   * verified it.
   */
  readonly peerNames: readonly string[];
  /**
   * Looks up the peer's system user. A network without system users omits it.
   * @param alsoTrusted - a further user id that counts as trusted
   */
  peerUser?(alsoTrusted?: number): Promise<PeerUser>;
  start(handlers: StreamHandlers): void;
  /** Always buffers the bytes; false asks the caller to wait for `onDrain`. */
  write(bytes: Uint8Array): boolean;
  /** Bytes buffered and not yet passed to the kernel. */
  readonly pendingBytes: number;
  pause(): void;
  resume(): void;
  /** Discards buffered bytes and closes. Idempotent. */
  destroy(): void;
}
