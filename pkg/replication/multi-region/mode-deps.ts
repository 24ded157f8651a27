import type { JsonValue, RegionId } from "../../base/index.js";
import type { Logger, Metrics } from "../../runtime/index.js";
import type { AdminCommand } from "../driver/mode.js";
import type { PeerMessage, PeerPayload, RegionLog } from "../ports/index.js";
import type { RaftMode } from "../raft/index.js";
import type { FormatLevelCache, LinkedClusters } from "../upgrade/index.js";
import type { RegionCore } from "./core/index.js";
import type { RegionLinksDeps } from "./links.js";
import type { EncodeRegionOperation, RegionSettings } from "./operations.js";

export type RegionAdminHandler = (command: AdminCommand) => (() => Promise<JsonValue>) | undefined;
export type RegionMessageHandler = (from: string, payload: PeerPayload) => Promise<PeerMessage>;

export interface MultiRegionDeps extends Omit<RegionLinksDeps, "metadata" | "formats"> {
  readonly settings: RegionSettings;
  /**
   * Opens the region's Raft mode, which this mode owns. `work` handles the additional admin
   * commands.
   */
  readonly openRaft: (work: RegionAdminHandler, neighbours: LinkedClusters) => RaftMode;
  /** The state machine's format level, if it has one. */
  readonly level?: FormatLevelCache | undefined;
  readonly regionCore: RegionCore;
  readonly regions: RegionLog;
  readonly encode: EncodeRegionOperation;
  /** One tick of the region's core, in milliseconds. */
  readonly tickMs: number;
  /** Every write waits for another region's acknowledgement. */
  readonly semiSync: boolean;
  /** Timeout for a remote acknowledgement. */
  readonly waitMs: number;
  /** Minimum age of a collected tombstone. */
  readonly tombstoneMs: number;
  /** Registers the handler for messages from other regions. Called once. */
  readonly onChanges: (handler: RegionMessageHandler) => void;
  /** Closes the cross-region transport. */
  readonly closeLinks: () => Promise<void>;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

/** All regions, including this one, sorted. */
export function allRegions({ self, others }: RegionSettings): readonly RegionId[] {
  return [self, ...others].sort();
}
