import type { Health } from "../health-types.ts";
import type { HaSettings } from "./mode-deps.ts";

/** The parts of a pair that work. */
interface Availability {
  readonly hasPrimary: boolean;
  /** Also true if no arbiter is configured. */
  readonly hasArbiter: boolean;
  readonly standbysInSync: number;
  readonly isPaused: boolean;
}

/** DR-21: the failures after which a pair continues to accept writes, by design and at present. */
export function pairFaultTolerance(
  settings: HaSettings,
  available: Availability,
): Health["faultTolerance"] {
  const standbysInSync = settings.peers.length;
  const survives = expendable(settings, {
    hasPrimary: true,
    hasArbiter: true,
    standbysInSync,
    isPaused: false,
  });
  const now = expendable(settings, available);
  const tolerance = { survives, ...(now !== survives && { now }) };
  const forAnyLoss = missingForAnyLoss(settings, standbysInSync);
  const missing = forAnyLoss.concat(
    settings.autoFailover ? [] : "cluster.ha.auto_failover to true",
  );
  if (missing.length === 0) return tolerance;
  const lost = forAnyLoss.length > 0 ? "the primary or a standby" : "the primary";
  const remedy = `writes stop if ${lost} fails; to continue without an operator, set ${missing.join(", and ")}`;
  return { ...tolerance, remedy };
}

function expendable(settings: HaSettings, available: Availability): string {
  const { hasPrimary, hasArbiter, standbysInSync, isPaused } = available;
  const hasSpareNode =
    standbysInSync > 0 && missingForAnyLoss(settings, standbysInSync).length === 0;
  // Without its lease, the primary needs the promise of every standby.
  const hasSpareArbiter = settings.arbiter !== "peer" && standbysInSync === settings.peers.length;
  const parts = [
    ...(hasSpareNode && settings.autoFailover && !isPaused ? ["the primary"] : []),
    ...(hasSpareNode ? ["a standby"] : []),
    ...(hasSpareArbiter ? ["the arbiter"] : []),
  ];
  return hasPrimary && hasArbiter && parts.length > 0
    ? `the loss of ${parts.join(" or ")}`
    : "no loss of a node";
}

/** The settings without which the loss of any node stops writes. */
function missingForAnyLoss(
  { arbiter, policy, syncMode, fallbackMs }: HaSettings,
  standbys: number,
): string[] {
  const hasArbiter = arbiter !== "peer";
  // HA-11: `sync` drops a lost standby only if an arbiter records that another one remains.
  const needsFallback = syncMode === "sync" && fallbackMs === null && !(hasArbiter && standbys > 1);
  return [
    ...(!hasArbiter && policy === "consistency" ? ["cluster.ha.arbiter to witness or etcd"] : []),
    ...(needsFallback ? ["cluster.ha.sync_fallback to async:DURATION"] : []),
  ];
}
