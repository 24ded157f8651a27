import { invariant, type NodeId } from "../../../base/index.ts";
import type { SendingLimits } from "../../core/sending.ts";

/** Timeouts and intervals of the hot standby protocol, in timer ticks. */
export interface HaTicks {
  readonly heartbeatTicks: number;
  /** A peer counts as disconnected after it has been silent for this long. */
  readonly contactTicks: number;
  /** A standby that is silent for this long is removed from the in-sync set. */
  readonly lostTicks: number;
  /** Silence of the primary after which a standby seeks promotion. */
  readonly failoverTicks: number;
  /** Lease TTL; also the duration of a standby's promise not to seek promotion. */
  readonly ttlTicks: number;
  readonly renewTicks: number;
  /** Safety margin for clock drift between two nodes within one lease TTL. */
  readonly driftTicks: number;
  /**
   * Timeout of each of the two phases of a promotion: collecting the peers' log positions, and
   * fencing, in which the peers confirm that they reject older epochs.
   */
  readonly fenceTicks: number;
  /** Timeout of a request to the arbiter. After it, the outcome is unknown. */
  readonly requestTicks: number;
  /** Timeout of a switchover. After it, the primary resumes writes. */
  readonly switchoverTicks: number;
  /**
   * Flap damping: a primary that steps down sooner than this after its promotion lengthens its own
   * failover timeout.
   */
  readonly dampingTicks: number;
  /** In `sync` mode, accept writes without a standby after this long. Null: keep refusing them. */
  readonly fallbackTicks: number | null;
}

export interface HaLimits extends SendingLimits {
  readonly batchEntriesMax: number;
  /** Maximum number of out-of-order WAL batches that a standby buffers. */
  readonly earlyBatchesMax: number;
  /** Maximum number of reads that wait for the state machine to apply their read index. */
  readonly readsMax: number;
  /**
   * Maximum number of outgoing messages that wait for an fsync. Further messages are dropped, as on
   * a lossy network.
   */
  readonly heldMessagesMax: number;
  /** In `async` mode, the largest lag in entries at which a standby joins the in-sync set. */
  readonly inSyncLagMax: number;
  /**
   * Number of log indexes that a new primary fills with no-ops when committed entries may have been
   * lost, so that new writes do not reuse the indexes of lost ones.
   */
  readonly skippedEntries: number;
  /**
   * Number of recent epochs whose first log index a heartbeat lists, so that a standby can find
   * where its log diverges.
   */
  readonly tableRunsMax: number;
}

export type SyncMode = "async" | "semi_sync" | "sync";

export interface HaOptions {
  readonly id: NodeId;
  /** Disk id, generated with the data directory. A wiped directory gets a new one. */
  readonly disk: string;
  /** All other nodes. Every node must be configured with the same membership. */
  readonly peers: readonly NodeId[];
  /**
   * Whether this node is configured as the primary. Only used at bootstrap, before any epoch is
   * known.
   */
  readonly startsAsPrimary: boolean;
  /** `lease`: the arbiter is etcd or a witness. `peer`: there is no external arbiter. */
  readonly arbiter: "lease" | "peer";
  /**
   * Whether a network partition blocks writes (`consistency`) or may produce two primaries
   * (`availability`). Only used without an external arbiter.
   */
  readonly policy: "consistency" | "availability";
  readonly syncMode: SyncMode;
  readonly autoFailover: boolean;
  readonly ticks: HaTicks;
  /** Tick length in milliseconds, for durations in messages. Default: 10. */
  readonly tickMs?: number;
  /** How long the promises of this node's earlier processes can last from its start. */
  readonly inheritedPromiseMs?: number;
  readonly limits: HaLimits;
}

/** A heartbeat of 1 s, a lease of 3 s and a failover timeout of 5 s, in ticks of 10 ms. */
export const DEFAULT_HA_TICKS: HaTicks = {
  heartbeatTicks: 100,
  contactTicks: 300,
  lostTicks: 500,
  failoverTicks: 500,
  ttlTicks: 300,
  renewTicks: 100,
  driftTicks: 50,
  fenceTicks: 50,
  requestTicks: 100,
  switchoverTicks: 500,
  dampingTicks: 6000,
  fallbackTicks: null,
};

const MIB = 1024 * 1024;

export const DEFAULT_HA_LIMITS: HaLimits = {
  inflightMessagesMax: 512,
  inflightBytesMax: 8 * MIB,
  appendBytesMax: MIB,
  batchEntriesMax: 1000,
  earlyBatchesMax: 16,
  readsMax: 10_000,
  heldMessagesMax: 256,
  inSyncLagMax: 1000,
  skippedEntries: 10_000,
  tableRunsMax: 256,
};

/**
 * HA-45: how long a promise to a primary with the lease TTL `requestedMs` lasts. If that is unknown,
 * the primary may be of a release whose default TTL was as long as the default contact timeout.
 */
export function promiseTicks({ ticks, tickMs = 10 }: HaOptions, requestedMs?: number): number {
  const requested = requestedMs === undefined ? ticks.contactTicks : requestedMs / tickMs;
  // The first tick may follow the promise at once.
  return Math.max(ticks.ttlTicks, Math.ceil(requested)) + 1;
}

export const PEERS_MAX = 15;

/** @throws InvariantViolation naming the violated constraint */
export function checkHaOptions(options: HaOptions): void {
  const { ticks, limits, peers, id } = options;
  const { fallbackTicks, ...always } = ticks;
  for (const [name, value] of Object.entries({ ...always, ...limits })) {
    invariant(Number.isSafeInteger(value) && value > 0, `${name} is a positive integer`);
  }
  invariant(fallbackTicks === null || fallbackTicks >= 0, "fallbackTicks is null or at least 0");
  invariant(ticks.contactTicks >= 2 * ticks.heartbeatTicks, "contactTicks >= 2 heartbeats");
  invariant(ticks.lostTicks >= ticks.contactTicks, "lostTicks >= contactTicks");
  invariant(ticks.ttlTicks > ticks.driftTicks + 2 * ticks.heartbeatTicks, "a lease outlasts drift");
  invariant(ticks.ttlTicks > ticks.driftTicks + 2 * ticks.renewTicks, "a lease outlasts a renewal");
  invariant(ticks.driftTicks >= 2, "driftTicks is at least 2");
  invariant(ticks.failoverTicks >= ticks.contactTicks, "failoverTicks >= contactTicks");
  invariant(limits.inflightBytesMax >= limits.appendBytesMax, "one batch fits the window");
  invariant(options.disk.length > 0, "disk is not empty");
  invariant(peers.length <= PEERS_MAX, `at most ${PEERS_MAX} peers`);
  invariant(!peers.includes(id), "a node is not its own peer");
  invariant(new Set(peers).size === peers.length, "every peer is listed once");
}
