import { STORED_DEFINED } from "../../data-dir/stored-kinds.ts";
import { NO_CONFLICT_RESOLUTION, NO_PRECONDITIONS, type StateKind } from "./state-kind.ts";

/** The state of `defineStateMachine`: an object in memory, saved in snapshot files. */
export const DEFINED_KIND: StateKind = {
  ...STORED_DEFINED,
  unsupported: {
    multi_region: NO_CONFLICT_RESOLUTION,
    lowDiskDeletes: "only running a command shows whether it deletes",
    salvageReplay: NO_PRECONDITIONS,
  },
  runsUserCode: true,
  canBePreloaded: false,
  hasIncrementalDigest: false,
  offline: () => import("./defined-offline.ts"),
};
