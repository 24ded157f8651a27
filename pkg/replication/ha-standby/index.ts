/**
 * Hot standby replication: one primary streams its WAL to one or more standbys, with epoch fencing
 * and lease-based failover. `core/` is the protocol as a pure state machine; `HaMode` connects it
 * to the log, the transport and the arbiter.
 *
 * Invariants:
 * - Epochs never decrease, and each epoch has at most one primary.
 * - A primary acknowledges writes only with write authority: a valid lease, or a promise from every
 *   promotable standby not to seek promotion. The `peer` arbiter with the `availability` policy
 *   waives this and allows a split brain.
 * - Automatic failover promotes only an in-sync standby, or the newest log when all nodes respond.
 *   The arbiter records a standby's removal before writes stop waiting for it.
 * - A divergent log tail is saved to a salvage file before it is truncated. Committed entries are
 *   never truncated: the node installs a snapshot instead.
 *
 * A write is forwarded to the primary, appended to its log and sent by the `WalStreamer`. It
 * commits when it is durable on the primary (`async`), and also received by one in-sync standby
 * (`semi_sync`) or durable on all of them (`sync`). It is then applied and acknowledged.
 */

export type { HaSettings } from "./mode-deps.ts";
export { openHaStandby } from "./open-ha-standby.ts";
