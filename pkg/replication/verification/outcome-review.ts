import type { LogIndex, NodeId } from "../../base/index.js";
import type { Logger } from "../../runtime/index.js";
import { differences, judge, placeholderChecksum, type ReplicaChecksums } from "./core/judge.js";
import { VERIFY_LIMITS } from "./core/limits.js";
import { type Review, review } from "./core/review.js";
import type { ReplicaHost } from "./replica.js";

export interface OutcomeReviewDeps extends Pick<ReplicaHost, "ask"> {
  readonly recordsOutcomes: boolean;
  /** See `Digest.resultsShard`. */
  resultsShard(): number | undefined;
  readonly logger: Logger;
}

/** The leader's judgement of a full round: the majority's, corrected by the recorded outcomes. */
export class OutcomeReview {
  readonly #deps: OutcomeReviewDeps;
  #resultsDiffered = false;

  constructor(deps: OutcomeReviewDeps) {
    this.#deps = deps;
  }

  async judge(
    index: LogIndex,
    votersCount: number,
    nodes: readonly ReplicaChecksums[],
  ): Promise<Review> {
    const { ask, recordsOutcomes, logger } = this.#deps;
    const verdict = judge(
      votersCount,
      nodes.map((one) => this.#withoutResults(one)),
    );
    const usable = nodes.filter(({ node, stored }) =>
      stored.some((sum) => sum !== placeholderChecksum(node)),
    );
    const states = usable.map((one) => this.#withoutResults(one));
    this.#reportResults(index, differ(usable) && !differ(states));
    if (!recordsOutcomes || !differ(usable)) {
      return { verdict, rejecting: new Map<NodeId, number>(), spared: [], postponed: [] };
    }
    const replicas = states.map(async ({ node, stored }) => {
      const reply = await ask(node, index, { kind: "outcomes" }, VERIFY_LIMITS.responseMsMax);
      return { node, stored, evidence: reply.status === "ready" ? reply.result : undefined };
    });
    const reviewed = review(verdict, await Promise.all(replicas));
    for (const peer of reviewed.spared) {
      const text =
        "[verification] A differing replica is not replaced, because it may hold acknowledged writes that the others lack";
      const hint =
        "run one release on all nodes, then name the replica to keep: nornicctl verify --keep ID";
      logger.log("error", "repair_withheld", text, { index, peer, hint });
    }
    return reviewed;
  }

  statesDiffer(one: readonly number[], other: readonly number[]): boolean {
    return differences(one, other).some((shard) => shard !== this.#deps.resultsShard());
  }

  #withoutResults(one: ReplicaChecksums): ReplicaChecksums {
    const shard = this.#deps.resultsShard();
    if (shard === undefined) return one;
    const mask = (sums: readonly number[]) => sums.map((sum, at) => (at === shard ? 0 : sum));
    return { ...one, incremental: mask(one.incremental), stored: mask(one.stored) };
  }

  #reportResults(index: LogIndex, resultsDiffer: boolean): void {
    if (resultsDiffer && !this.#resultsDiffered) {
      const text = "[verification] The replicas have equal states, but returned different results";
      const hint =
        "expected while a release changes a result; otherwise apply is not deterministic";
      this.#deps.logger.log("warn", "result_changed", text, { index, hint });
    }
    this.#resultsDiffered = resultsDiffer;
  }
}

function differ([first, ...rest]: readonly ReplicaChecksums[]): boolean {
  return rest.some(({ stored }) => differences(stored, first?.stored ?? []).length > 0);
}
