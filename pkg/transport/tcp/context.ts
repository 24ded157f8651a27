import type { TlsOptions } from "../../runtime/index.ts";
import { DEFAULT_LIMITS, type TransportLimits, type TransportOptions } from "./options.ts";
import { sameBytes } from "./record-cipher.ts";
import { RejectionLog } from "./rejection-log.ts";

const INSTANCE_BYTES = 8;

const REJECT_REASONS = [
  "wrong_version",
  "wrong_cluster",
  "wrong_kind",
  "wrong_node",
  "wrong_secret",
  "wrong_certificate",
  "not_authenticated",
  "not_a_member",
  "self_connection",
  "duplicate_node",
  "handshake_timeout",
  "too_many_connections",
  "too_many_failures",
  "protocol",
  "bad_frame",
  "bad_mac",
  "tls",
  "send_queue_full",
] as const;
/**
 * Why a connection, handshake or frame was rejected. Used in errors, log fields and metric labels.
 */
export type RejectReason = (typeof REJECT_REASONS)[number];

/**
 * Maps a rejection reason received from a peer to a known one, so that peers cannot create
 * arbitrary metric labels.
 */
export function toRejectReason(text: unknown): RejectReason {
  return REJECT_REASONS.find((reason) => reason === text) ?? "protocol";
}

export function secretsOf({
  secret,
  previousSecret,
}: Pick<TransportOptions, "secret" | "previousSecret">): readonly Uint8Array[] {
  return [secret, previousSecret].filter((one) => one !== undefined);
}

/** The state shared by all connections of one transport. */
export class TransportContext {
  readonly options: TransportOptions;
  readonly limits: TransportLimits;
  tls: TlsOptions | undefined;
  /** The accepted cluster secrets, newest first. Empty if none is required. */
  secrets: readonly Uint8Array[];
  /** A random id that distinguishes this transport from others with the same node id. */
  readonly instance: string;
  readonly #rejected;
  readonly #log = new RejectionLog();

  constructor(options: TransportOptions) {
    this.options = options;
    this.limits = { ...DEFAULT_LIMITS, ...options.limits };
    this.tls = options.tls;
    this.secrets = secretsOf(options);
    this.instance = Buffer.from(options.random.bytes(INSTANCE_BYTES)).toString("hex");
    this.#rejected = options.metrics.counter(
      "nornicdb_transport_frames_rejected_total",
      "Frames, handshakes and connections refused, by reason.",
      ["reason"],
    );
    for (const reason of REJECT_REASONS) this.#rejected.add(0, { reason });
  }

  /** Whether this secret is still accepted, so that links authenticated with it may stay open. */
  acceptsSecret(secret: Uint8Array): boolean {
    return this.secrets.some((one) => sameBytes(one, secret));
  }

  /** Counts a rejection and logs it, subject to rate limiting. */
  rejected(reason: RejectReason, remote: string, message: string): void {
    this.#rejected.add(1, { reason });
    const suppressed = this.#log.next(reason, remote, this.options.clock.monotonicMs());
    if (suppressed === undefined) return;
    const end = suppressed === 0 ? "" : `; ${suppressed} similar messages suppressed`;
    this.options.logger.log("warn", "transport_rejected", message + end, { reason, remote });
  }
}
