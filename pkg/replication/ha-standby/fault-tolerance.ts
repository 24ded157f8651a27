import type { Health } from "../replicator.js";
import type { HaSettings } from "./mode-deps.js";

/** DR-21: the failures after which a pair with these settings continues to accept writes. */
export function pairFaultTolerance(settings: HaSettings): Health["faultTolerance"] {
  const { arbiter, policy, syncMode, fallbackMs, peers, autoFailover } = settings;
  const hasArbiter = arbiter !== "peer";
  const needsArbiter = !hasArbiter && policy === "consistency";
  // HA-11: `sync` drops a lost standby only if an arbiter records that another one remains.
  const needsFallback =
    syncMode === "sync" && fallbackMs === null && !(hasArbiter && peers.length > 1);
  const needsEveryNode = needsArbiter || needsFallback;
  const expendable = [
    ...(needsEveryNode || !autoFailover ? [] : ["the primary"]),
    ...(needsEveryNode ? [] : ["a standby"]),
    ...(hasArbiter ? ["the arbiter"] : []),
  ];
  const missing = [
    ...(needsArbiter ? ["cluster.ha.arbiter to witness or etcd"] : []),
    ...(needsFallback ? ["cluster.ha.sync_fallback to async:DURATION"] : []),
    ...(autoFailover ? [] : ["cluster.ha.auto_failover to true"]),
  ];
  const survives =
    expendable.length === 0 ? "no loss of a node" : `the loss of ${expendable.join(" or ")}`;
  if (missing.length === 0) return { survives };
  const lost = needsEveryNode ? "the primary or a standby" : "the primary";
  const remedy = `writes stop if ${lost} fails; to continue without an operator, set ${missing.join(", and ")}`;
  return { survives, remedy };
}
