import type { NodeId } from "../../base/index.ts";
import { problem, problemIf } from "../catalogue.ts";
import { diskProblems } from "../core/disk-conditions.ts";
import { withReadiness } from "../health/member-readiness.ts";
import type { Health, PeerHealth } from "../health-types.ts";
import type { ModeHealth } from "../mode/mode.ts";
import type { LogStore } from "../ports/index.ts";
import type { HealthProblem } from "../problem.ts";
import { lagBytes, type ReplicaPosition } from "../progress/index.ts";
import type { HaState } from "./core/state.ts";
import type { HaCore } from "./core/step.ts";
import { type HaView, LOG_INCOMPLETE, type StandbyView } from "./core/view.ts";
import { pairFaultTolerance } from "./fault-tolerance.ts";
import type { HaSettings } from "./mode-deps.ts";
import type { PeerAddress } from "./peers.ts";

export interface HealthDeps {
  readonly own: PeerAddress;
  readonly peers: readonly PeerAddress[];
  readonly settings: HaSettings;
  readonly core: HaCore;
  readonly state: HaState;
  readonly log: LogStore;
  readonly timing: { readonly tickMs: number };
  /** Time since this node was last caught up with the primary. */
  readonly lagMs: number;
  /** Deadline of the failover pause; null if not paused. */
  readonly pausedUntilMs: number | null;
  /** Why the arbiter cannot be used; undefined if it responds, or there is none. */
  readonly arbiterError: string | undefined;
  /** Why members could not take over, as they have told the leader. */
  readonly unreadyMembers: ReadonlyMap<NodeId, string>;
  /** Replaces the core's node ids in a text with names. */
  withNames(text: string): string;
  isConnected(id: NodeId): boolean;
  nameOf(id: NodeId): NodeId;
}

type HaHealth = ModeHealth &
  Pick<Health, "lagEntries" | "stage" | "inSync" | "splitBrainPossible" | "failoverPausedUntilMs">;

/** Cluster health from this node's point of view. Only the primary knows each standby's lag. */
export function haHealth(deps: HealthDeps): HaHealth {
  const { own, peers, core, state, lagMs } = deps;
  const view = core.view(state);
  const primary = primaryOf(state, own.id);
  const known = [own, ...peers].find(({ id }) => id === primary);
  const members = peers.map((peer) => peerHealth(deps, view, peer, primary));
  const { arbiterError } = deps;
  const available = {
    hasPrimary: view.leaderId !== null,
    hasArbiter: arbiterError === undefined,
    isPaused: state.paused,
    // Only the primary examines the standbys.
    standbysInSync: members.filter(
      ({ role, healthy }) => state.lead === null || (healthy && role === "sync_standby"),
    ).length,
  };
  const noArbiter =
    arbiterError && `the arbiter cannot be used, so no failover is possible: ${arbiterError}`;
  return {
    problems: [...roleProblems(deps, view), ...problemIf("arbiter_unreachable", noArbiter)],
    address: own.address,
    leaderAddr: known?.address ?? null,
    lagEntries: view.lagEntries,
    lagMs,
    stage: view.stage,
    inSync: view.stage === "streaming" && state.follow?.reportedInSync === true,
    splitBrainPossible: view.splitBrainPossible,
    faultTolerance: pairFaultTolerance(deps.settings, available),
    failoverPausedUntilMs: deps.pausedUntilMs,
    peers: members,
  };
}

function roleProblems({ state, withNames }: HealthDeps, view: HaView): HealthProblem[] {
  const { lead, lost, rejoin, blocked, space } = state;
  const { refusal, leaderId } = view;
  const problems = [
    ...diskProblems(space),
    ...problemIf("log_incomplete", lost && rejoin === null && LOG_INCOMPLETE),
  ];
  if (
    lead !== null &&
    state.phase === "ready" &&
    refusal !== null &&
    refusal.code !== "OVERLOADED"
  ) {
    const code = refusal.code === "NO_STANDBY" && view.authority ? "no_standby" : "writes_paused";
    problems.push(problem(code, withNames(refusal.reason)));
  }
  if (leaderId === null && blocked !== null) {
    const remedy = blocked.remedy && { ...blocked.remedy, text: withNames(blocked.remedy.text) };
    problems.push(problem("promotion_blocked", withNames(blocked.cause), { remedy }));
  }
  return problems;
}

export function replicaPosition(state: HaState, view: HaView): ReplicaPosition {
  return {
    term: view.term,
    leads: state.lead !== null,
    applied: view.appliedIndex,
    leaderCommit: view.leaderCommit,
    notReadyReason: notReadyReason(state, view),
  };
}

/** A log that is not yet compared with the primary's may hold writes that a failover discarded. */
function notReadyReason({ lead, aligned }: HaState, { stage, leaderId }: HaView): string | null {
  if (stage === "full_sync") return "installing a snapshot from the primary";
  const isUnaligned = lead === null && leaderId !== null && !aligned;
  return isUnaligned ? "comparing its log with the primary's" : null;
}

/** The primary, as far as this node knows. */
export function primaryOf(state: HaState, self: NodeId): NodeId | null {
  return state.lead === null ? (state.follow?.primary ?? null) : self;
}

function peerHealth(
  deps: HealthDeps,
  view: HaView,
  peer: PeerAddress,
  primary: NodeId | null,
): PeerHealth {
  const { log, timing, isConnected, nameOf } = deps;
  const { tickMs } = timing;
  const connected = isConnected(peer.id);
  const seen = view.standbys.find(({ id }) => id === peer.id);
  const common = { id: nameOf(peer.id) as string, address: peer.address };
  if (seen !== undefined) {
    const standby = {
      ...common,
      role: seen.inSync ? "sync_standby" : "standby",
      healthy: seen.inContact && seen.aligned && !seen.isSyncOverdue,
      lag: seen.hasResponded ? seen.lagEntries : null,
      lagMs: seen.hasResponded ? seen.lagTicks * tickMs : null,
      lagBytes: seen.hasResponded ? lagBytes(log, seen.durable) : null,
      state: stateOf(seen, connected),
      lastContactMs: seen.silentTicks * tickMs,
    };
    return withReadiness(standby, deps.unreadyMembers.get(peer.id));
  }
  const isPrimary = peer.id === primary;
  const silentTicks = isPrimary ? view.silentTicks : null;
  return {
    ...common,
    role: isPrimary ? "primary" : "standby",
    healthy: connected,
    lag: null,
    state: connected ? "connected" : "unreachable",
    lastContactMs: silentTicks === null ? null : silentTicks * tickMs,
  };
}

function stateOf({ inContact, aligned, lagEntries }: StandbyView, connected: boolean): string {
  if (!connected && !inContact) return "unreachable";
  if (!aligned) return "syncing";
  return lagEntries === 0 ? "streaming" : "catching_up";
}
