/**
 * Lease arbiters for hot standby failover. Two nodes cannot distinguish a dead peer from a
 * partition, so a third party, the arbiter, grants the primary's lease. Its backend is either etcd
 * or a small dedicated process (the witness). It keeps one lease record per cluster: the epoch, the
 * lease holder and the in-sync set. `lease.ts` holds the rules for both backends.
 *
 * Invariants:
 * - At most one node holds the lease, and each grant has a higher epoch than all earlier ones.
 * - Only a member of the in-sync set may acquire the lease, unless an operator forces it.
 * - A change is durable before it is acknowledged.
 * - Clocks are never compared. The holder counts the TTL from sending its request and the arbiter
 *   from receiving it, so the lease expires at the holder first.
 *
 * For each request the backend reads the record, computes the next one with `decide`, and stores it
 * atomically: by file rename on the witness, by compare-and-swap transaction in etcd.
 */

export type { EtcdLogin } from "./etcd/etcd-gateway.ts";
export { ARBITER_LIMITS } from "./limits.ts";
export { type ArbiterSettings, openArbiter } from "./open-arbiter.ts";
export { LeaseRegister } from "./witness/lease-register.ts";
export { witnessHandler } from "./witness/serve-witness.ts";
