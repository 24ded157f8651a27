import { problem } from "../catalogue.ts";
import type { Rehearsal } from "../health/rehearsals.ts";
import type { Arbiter } from "../ports/index.ts";

/** @param primaryEpoch - the epoch of the primary that this node follows, or 0 */
export function arbiterRehearsal(arbiter: Arbiter, primaryEpoch: number): Rehearsal {
  return {
    key: "arbiter",
    isCostly: arbiter.isRehearsalCostly === true,
    async run(): Promise<void> {
      const record = await arbiter.rehearse?.();
      if (record === undefined || record.epoch >= primaryEpoch) return;
      throw new Error(
        `it has not granted the primary's epoch ${primaryEpoch}; give all nodes the same cluster.ha.arbiter_addr`,
      );
    },
    problemOf: (cause) =>
      problem("arbiter_unusable", `the arbiter could not serve a restart or failover: ${cause}`),
    isCoveredBy: ({ code }) => code === "arbiter_unreachable",
  };
}
