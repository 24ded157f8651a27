import type { NodeId } from "../../base/index.ts";
import type { FormatInfo, PeerGate } from "../../replication/ports/index.ts";
import type {
  Address,
  Clock,
  Logger,
  Metrics,
  Network,
  Random,
  Timers,
  TlsOptions,
} from "../../runtime/index.ts";

export interface TransportLimits {
  /** Timeout for connecting, and separately for the handshake. */
  readonly handshakeTimeoutMs: number;
  /** Overrides `handshakeTimeoutMs` for connecting. */
  readonly connectTimeoutMs?: number | undefined;
  /**
   * Overrides `handshakeTimeoutMs` for inbound connections, which may come from distant regions.
   */
  readonly acceptTimeoutMs?: number | undefined;
  /** Overrides `pingIntervalMs` for inbound connections. */
  readonly acceptPingIntervalMs?: number | undefined;
  /** Ping interval of an idle connection, which is closed after three silent intervals. */
  readonly pingIntervalMs: number;
  readonly backoffMinMs: number;
  readonly backoffMaxMs: number;
  /** Maximum in-flight and queued calls per lane (the connection to one peer for one priority). */
  readonly callsMax: number;
  /** Maximum unsent bytes per lane; further calls are refused. */
  readonly queueBytesMax: number;
  /** Maximum concurrently handled requests per inbound connection. */
  readonly inboundCallsMax: number;
  /**
   * Maximum total bytes of the requests being handled per inbound connection. A single request of
   * any size is accepted.
   */
  readonly inboundBytesMax: number;
  readonly connectionsMax: number;
  readonly connectionsPerAddressMax: number;
  /** Authentication failures allowed per address within `authFailureWindowMs`. */
  readonly authFailuresMax: number;
  readonly authFailureWindowMs: number;
}

export const DEFAULT_LIMITS: TransportLimits = {
  handshakeTimeoutMs: 5_000,
  pingIntervalMs: 1_000,
  backoffMinMs: 50,
  backoffMaxMs: 5_000,
  callsMax: 16_384,
  queueBytesMax: 80 * 1024 * 1024,
  inboundCallsMax: 16_384,
  inboundBytesMax: 96 * 1024 * 1024,
  connectionsMax: 512,
  connectionsPerAddressMax: 128,
  authFailuresMax: 10,
  authFailureWindowMs: 10_000,
};

/**
 * The credentials that authenticate a node to its peers. They can be replaced while links are open.
 */
export type PeerCredentials = Pick<TransportOptions, "secret" | "previousSecret" | "tls">;

export interface TransportOptions {
  readonly nodeId: NodeId;
  readonly clusterId: string;
  /**
   * If true, accepts peers from any cluster. Each peer is identified by the cluster id that it
   * sends in the handshake, provided its certificate permits that id.
   */
  readonly everyCluster?: boolean | undefined;
  readonly listen: Address;
  /** At least 16 bytes. With a secret, all traffic is authenticated and encrypted. */
  readonly secret?: Uint8Array | undefined;
  /**
   * The previous cluster secret, still accepted from peers during a rotation. Requires `secret`.
   */
  readonly previousSecret?: Uint8Array | undefined;
  readonly tls?: TlsOptions | undefined;
  /**
   * Allow running without a secret or verified TLS, so that anyone who reaches the port is trusted.
   */
  readonly insecure?: boolean | undefined;
  /** Limits `insecure` to peers that run on this machine, as this process's system user or root. */
  readonly ownerOnly?: boolean | undefined;
  /** The id of a further user that `ownerOnly` admits, on whose behalf root runs a command. */
  readonly actsFor?: number | undefined;
  /**
   * Also accept nodes that run NornicDB, the original implementation, which has no handshake.
   * Requires `insecure`.
   */
  readonly legacyPeers?: boolean | undefined;
  /** Authorizes an authenticated node id. By default all are allowed. */
  readonly mayConnect?: ((id: NodeId) => boolean) | undefined;
  /**
   * This node's current and newest supported data format versions, read at each handshake;
   * incompatible peers are rejected. Omitted if the node applies no log entries.
   */
  readonly format?: { readonly current: FormatInfo | undefined } | undefined;
  /** This node's kind of state. A peer that announces another is rejected. */
  readonly kind?: { readonly name: string; describe(name: string): string } | undefined;
  /** Used with every peer that has a gate too. */
  readonly gate?: PeerGate | undefined;
  readonly limits?: Partial<TransportLimits> | undefined;
  readonly network: Network;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  readonly metrics: Metrics;
}
