import { HistoryKeeper } from "../../../../pkg/replication/driver/history-keeper.ts";
import { HISTORY_RULES, NodeHistory } from "../../../../pkg/replication/history/index.ts";
import { BOOTSTRAP_RULES } from "../../../../pkg/replication/raft/membership/discovery-plan.ts";
import type { Mutation } from "../mutations.ts";
import { override } from "../override.ts";

/** Holds the fence in memory only. */
function recordFence(this: NodeHistory, value: unknown): void {
  Object.defineProperty(this, "fence", { value, configurable: true });
}

export const SITE_MUTATIONS: readonly Mutation[] = [
  {
    rule: "recordFence",
    configuration: "raft",
    seed: 4,
    plant: () => override(NodeHistory.prototype, { recordFence }),
  },
  // Forwarded requests bypass the refusal.
  {
    rule: "leaderRefusal",
    configuration: "regions",
    seed: 33,
    plant: () => override(HistoryKeeper.prototype, { leaderRefusal: () => undefined }),
  },
  // The number of nodes decides, as between any other forked histories.
  {
    rule: "supersededSide",
    configuration: "raft",
    seed: 3,
    plant: () => override(HISTORY_RULES, { supersededSide: () => undefined }),
  },
  {
    rule: "regionSeeds",
    configuration: "regions",
    seed: 1,
    plant: () => override(BOOTSTRAP_RULES, { regionSeeds: () => [] }),
  },
];
