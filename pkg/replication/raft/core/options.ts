import { invariant, type NodeId } from "../../../base/index.ts";
import type { SendingLimits } from "../../core/sending.ts";

/** The core's timeouts, in ticks of the driver's timer. */
export interface RaftTicks {
  readonly heartbeatTicks: number;
  /** Minimum election timeout. The randomized timeout is below 1.5 times this value. */
  readonly electionTicks: number;
  /** Duration of the leader lease granted by a quorum of heartbeat responses. */
  readonly leaseTicks: number;
  /** Maximum clock drift between two nodes within one election timeout. */
  readonly driftTicks: number;
  /** A leader steps down when an fsync of its log has been pending for this long. */
  readonly diskStallTicks: number;
  /** A leadership transfer is aborted after this long. */
  readonly transferTicks: number;
}

export interface RaftLimits extends SendingLimits {
  /** Maximum number of reads waiting for a heartbeat round or for the state machine. */
  readonly readsMax: number;
  /**
   * Maximum number of outgoing messages held until a change of term or vote is durable. Further
   * ones are dropped, which Raft tolerates like network loss.
   */
  readonly heldMessagesMax: number;
  /** A learner within this many entries of the end of the log has caught up. */
  readonly promoteLagEntries: number;
}

export interface RaftOptions {
  readonly id: NodeId;
  /**
   * The identity of this node's data directory, generated when the directory is created. Peers use
   * it to detect a wiped node.
   */
  readonly disk: string;
  /** Seeds the election jitter. Must differ between nodes. */
  readonly seed: number;
  /** Allows this node to bootstrap the cluster from `initialVoters` when its log is empty. */
  readonly bootstrap: boolean;
  /**
   * Set if the driver asks other nodes for the first membership. With `unanimous`, an empty node
   * does not vote in a bootstrap election.
   */
  readonly discovery?: "unanimous" | "join" | undefined;
  readonly initialVoters: readonly { readonly id: NodeId; readonly address: string }[];
  readonly ticks: RaftTicks;
  /** Tick length in milliseconds, for durations in heartbeats and in log messages. Defaults to 10. */
  readonly tickMs?: number;
  /** How long the promises of this node's earlier processes can last from its start. */
  readonly inheritedPromiseMs?: number;
  readonly limits: RaftLimits;
}

const MIB = 1024 * 1024;

export const DEFAULT_RAFT_LIMITS: RaftLimits = {
  inflightMessagesMax: 512,
  inflightBytesMax: 8 * MIB,
  appendBytesMax: MIB,
  readsMax: 10_000,
  heldMessagesMax: 256,
  promoteLagEntries: 256,
};

/** @throws InvariantViolation naming the violated constraint */
export function checkRaftOptions(options: RaftOptions): void {
  const { ticks, limits } = options;
  for (const [name, value] of Object.entries({ ...ticks, ...limits })) {
    invariant(Number.isSafeInteger(value) && value >= 0, `${name} must be a non-negative integer`);
  }
  invariant(ticks.heartbeatTicks > 0, "heartbeatTicks must be at least 1");
  invariant(
    ticks.electionTicks >= 2 * ticks.heartbeatTicks + 1,
    "electionTicks must exceed two heartbeats",
  );
  invariant(
    ticks.leaseTicks + ticks.driftTicks + 2 <= ticks.electionTicks,
    "leaseTicks + driftTicks + 2 must not exceed electionTicks",
  );
  invariant(ticks.transferTicks > 0, "transferTicks must be at least 1");
  invariant(ticks.diskStallTicks >= ticks.electionTicks, "diskStallTicks >= electionTicks");
  invariant(limits.inflightMessagesMax > 0, "inflightMessagesMax must be at least 1");
  invariant(
    limits.inflightBytesMax >= limits.appendBytesMax,
    "inflightBytesMax must be at least appendBytesMax",
  );
  invariant(
    limits.appendBytesMax > 0 && limits.readsMax > 0,
    "appendBytesMax and readsMax must be positive",
  );
  invariant(options.disk.length > 0, "the disk id must not be empty");
  if (!options.bootstrap) return;
  const ids = options.initialVoters.map((voter) => voter.id);
  invariant(ids.includes(options.id), "a bootstrapping node must be an initial voter");
  invariant(new Set(ids).size === ids.length, "initial voters must be distinct");
}
