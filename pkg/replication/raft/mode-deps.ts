import type { JsonValue, NodeId } from "../../base/index.js";
import type { Clock, Logger, Timers } from "../../runtime/index.js";
import type { AdminCommand } from "../driver/mode.js";
import type { FailoverLog } from "../failover-log.js";
import type { LogStore, Transport } from "../ports/index.js";
import type { FormatLevelCache, LinkedClusters } from "../upgrade/index.js";
import type { Verification, VerificationHost } from "../verification/index.js";
import type { ConfigEntry } from "./core/membership.js";
import type { RaftCore } from "./core/step.js";
import type { MembersFile } from "./membership/members-file.js";
import type { KeysOf } from "./requests/blocked-keys.js";
import type { RaftSnapshots, SnapshotsHost } from "./snapshots.js";
import type { WireSender } from "./wire/index.js";

export interface RaftModeDeps {
  readonly core: RaftCore;
  readonly own: WireSender;
  /** The members listed in the settings. */
  readonly configured: readonly { readonly id: NodeId; readonly address: string }[];
  readonly log: LogStore;
  readonly transport: Transport;
  readonly members: MembersFile;
  readonly storedConfigs: readonly ConfigEntry[];
  readonly openSnapshots: (host: SnapshotsHost) => Promise<RaftSnapshots>;
  readonly openVerification: (host: VerificationHost) => Verification;
  /**
   * The state machine's format level (the version of the rules by which it applies entries), if it
   * has one.
   */
  readonly level?: FormatLevelCache | undefined;
  /**
   * Decodes the keys that a command writes. If undefined, reads never wait for uncommitted writes
   * of their key, and writes are never refused because of them.
   */
  readonly keysOf?: KeysOf | undefined;
  /**
   * Adds admin commands that run on the leader. Returns the function that executes `command`, or
   * undefined for an unknown action.
   */
  readonly work?: ((command: AdminCommand) => (() => Promise<JsonValue>) | undefined) | undefined;
  /**
   * Queries the other clusters that receive this one's writes, which must also support a format
   * level before it is raised.
   */
  readonly neighbours?: LinkedClusters | undefined;
  readonly failovers: FailoverLog;
  /** See `RaftSettings.learner`. */
  readonly isLearner?: boolean | undefined;
  readonly logger: Logger;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly timing: RaftTiming;
}

/** All in milliseconds. */
export interface RaftTiming {
  /** Tick length. */
  readonly tickMs: number;
  /** An event loop stall longer than this revokes the lease. */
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
