import { type RegionLog, StateMachineError } from "../../replication/ports/index.ts";

/** A view that stays valid when a restore replaces the writer. */
export function latestRegionLog(latest: () => RegionLog | undefined): RegionLog {
  const current = () => {
    const log = latest();
    if (log !== undefined) return log;
    throw new StateMachineError("STORAGE_FAILED", "this file does not hold a region");
  };
  return {
    get resolves() {
      return latest()?.resolves;
    },
    facts: () => current().facts(),
    changes: (...args) => current().changes(...args),
    inspect: (query) => current().inspect?.(query),
  };
}
