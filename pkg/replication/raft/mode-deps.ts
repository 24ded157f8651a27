import type { JsonValue, NodeId } from "../../base/index.js";
import type { Clock, Logger, Timers } from "../../runtime/index.js";
import type { AdminCommand } from "../driver/mode.js";
import type { FailoverLog } from "../failover-log.js";
import type { LogStore, Transport } from "../ports/index.js";
import type { FormatLevelCache, LinkedClusters } from "../upgrade/index.js";
import type { Verification, VerificationHost } from "../verification/index.js";
import type { ConfigEntry } from "./core/membership.js";
import type { RaftCore } from "./core/step.js";
import type { DiscoverySettings } from "./membership/discovery.js";
import type { MembersFile } from "./membership/members-file.js";
import type { KeysOf } from "./requests/blocked-keys.js";
import type { RaftSnapshots, SnapshotsHost } from "./snapshots.js";
import type { WireSender } from "./wire/index.js";

export interface RaftModeDeps {
  readonly core: RaftCore;
  readonly own: WireSender;
  /** The members listed in the settings. */
  readonly configured: readonly { readonly id: NodeId; readonly address: string }[];
  readonly discovery: DiscoverySettings;
  /**
   * Durably replaces the disk id and returns the new one. Without it, a node that lost acknowledged
   * entries stays excluded.
   */
  readonly renewDiskId?: (() => Promise<string>) | undefined;
  readonly log: LogStore;
  readonly transport: Transport;
  readonly members: MembersFile;
  readonly storedConfigs: readonly ConfigEntry[];
  readonly openSnapshots: (host: SnapshotsHost) => Promise<RaftSnapshots>;
  readonly openVerification: (host: VerificationHost) => Verification;
  /**
   * Cache of the state machine's format level: the version of the rules by which it applies log
   * entries, raised during a rolling upgrade. Undefined if the state machine is unversioned.
   */
  readonly level?: FormatLevelCache | undefined;
  /**
   * Extracts the keys that a command writes, so that reads and writes can be checked against
   * uncommitted writes of the same key. If undefined, those checks are skipped.
   */
  readonly keysOf?: KeysOf | undefined;
  /**
   * Extension point for additional admin commands that run on the leader. Returns the function that
   * executes `command`, or undefined if the command is unknown.
   */
  readonly work?: ((command: AdminCommand) => (() => Promise<JsonValue>) | undefined) | undefined;
  /**
   * Asks the clusters that replicate from this one, such as other regions, which format level they
   * support. A rolling upgrade raises the level only if they support it too.
   */
  readonly neighbours?: LinkedClusters | undefined;
  readonly failovers: FailoverLog;
  /** If true, this node asks the leader to demote it to learner whenever it is a voter. */
  readonly isLearner?: boolean | undefined;
  readonly logger: Logger;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly timing: RaftTiming;
}

/** The timeouts and intervals of Raft mode, in milliseconds. */
export interface RaftTiming {
  /** Interval of the timer that drives the Raft core. */
  readonly tickMs: number;
  readonly electionMs: number;
  /** If the event loop is blocked for longer than this, the leader gives up its read lease. */
  readonly stallMs: number;
  /** Timeout of a call to a peer. */
  readonly callTimeoutMs: number;
  /** How long a write or read waits for a leader. */
  readonly leaderWaitMs: number;
  /** How long a write with an unknown outcome is retried. */
  readonly retryMs: number;
  /**
   * After this long without quorum contact, the leader refuses writes to keys that already have an
   * uncommitted write.
   */
  readonly outageMs: number;
  /** How long a stopping leader waits for its successor. */
  readonly handOverMs: number;
}
