import { type RegionLog, StateMachineError } from "../../replication/ports/index.js";

/**
 * Returns a view of the multi-region change log that delegates each call to `latest()`. The view
 * stays valid when a snapshot restore replaces the underlying database writer.
 */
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
