import { HistoryKeeper } from "../../../../pkg/replication/driver/history-keeper.js";
import { HISTORY_RULES, NodeHistory } from "../../../../pkg/replication/history/index.js";
import { BOOTSTRAP_RULES } from "../../../../pkg/replication/raft/membership/discovery-plan.js";
import type { Mutation } from "../mutations.js";
import { override } from "../override.js";

/** Holds the fence in memory only. */
function recordFence(this: NodeHistory, value: unknown): void {
  Object.defineProperty(this, "fence", { value, configurable: true });
}

export const SITE_MUTATIONS: readonly Mutation[] = [
  {
    rule: "recordFence",
    configuration: "raft",
    seed: 2,
    plant: () => override(NodeHistory.prototype, { recordFence }),
  },
  // Forwarded requests bypass the refusal.
  {
    rule: "leaderRefusal",
    configuration: "regions",
    seed: 3,
    plant: () => override(HistoryKeeper.prototype, { leaderRefusal: () => undefined }),
  },
  // The number of nodes decides, as between any other forked histories.
  {
    rule: "supersededSide",
    configuration: "raft",
    seed: 2,
    plant: () => override(HISTORY_RULES, { supersededSide: () => undefined }),
  },
  {
    rule: "regionSeeds",
    configuration: "regions",
    seed: 1,
    plant: () => override(BOOTSTRAP_RULES, { regionSeeds: () => [] }),
  },
];
