import type { RegionId } from "../../base/index.ts";
import type { Logger, Metrics, Random } from "../../runtime/index.ts";
import type { RegionLog } from "../ports/index.ts";
import type { SetAside } from "../set-aside/index.ts";
import type { FormatLevelCache } from "../upgrade/index.ts";
import type { RegionCore } from "./core/index.ts";
import type { RegionLinksDeps } from "./links.ts";
import type { EncodeRegionOperation, RegionSettings } from "./operations.ts";

export interface MultiRegionDeps extends Omit<RegionLinksDeps, "metadata" | "formats"> {
  readonly settings: RegionSettings;
  readonly level?: FormatLevelCache | undefined;
  readonly regionCore: RegionCore;
  readonly regions: RegionLog;
  /** Why the state machine skips all entries, so that it is older than the log; if it does. */
  readonly lostState: () => string | undefined;
  readonly encode: EncodeRegionOperation;
  /** Interval between timer ticks of the streaming protocol, in milliseconds. */
  readonly tickMs: number;
  /** Whether every write waits for another region's acknowledgement. */
  readonly semiSync: boolean;
  /** How long a write waits for another region's acknowledgement, in milliseconds. */
  readonly waitMs: number;
  /** How long a tombstone is retained before it may be garbage-collected, in milliseconds. */
  readonly tombstoneMs: number;
  /** The retention limit in changes; 0 for none. */
  readonly keptChangesMax: number;
  /** Closes the cross-region transport. */
  readonly closeLinks: () => Promise<void>;
  /** Interval between periodic comparisons with the other regions, in milliseconds. */
  readonly verifyIntervalMs: number;
  readonly random: Random;
  readonly setAside: SetAside;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

/** All regions, including this one, sorted. */
export function allRegions({
  self,
  others,
}: Pick<RegionSettings, "self" | "others">): readonly RegionId[] {
  return [self, ...others].sort();
}
