import { type LogIndex, type NodeId, once } from "../../base/index.ts";
import type { Logger } from "../../runtime/index.ts";
import { differences, judge, placeholderChecksum, type ReplicaChecksums } from "./core/judge.ts";
import { VERIFY_LIMITS } from "./core/limits.ts";
import { type Review, review } from "./core/review.ts";
import { type Findings, judgePair, type SelfCheck, toFindings } from "./core/self-check.ts";
import type { Members, ReplicaHost } from "./replica.ts";

export interface OutcomeReviewDeps extends Pick<ReplicaHost, "ask"> {
  readonly recordsOutcomes: boolean;
  /** Whether the state machine can recompute its checksums from its stored data. */
  readonly hasContent: boolean;
  /** See `Digest.resultsShard`. */
  resultsShard(): number | undefined;
  readonly logger: Logger;
}

/** The checksums that a full round has collected. */
export interface Comparison {
  readonly index: LogIndex;
  readonly members: Members;
  /** The voters that have not lost their data. */
  readonly votersCount: number;
  readonly nodes: readonly ReplicaChecksums[];
  /** The replicas that maintain checksums during apply. */
  readonly maintaining: ReadonlySet<NodeId>;
  readonly mayReplay: boolean;
}

/**
 * The leader's judgement of a full round: that of the majority or of the replicas' own checks,
 * corrected by the recorded outcomes.
 */
export class OutcomeReview {
  readonly #deps: OutcomeReviewDeps;
  #resultsDiffered = false;

  constructor(deps: OutcomeReviewDeps) {
    this.#deps = deps;
  }

  async judge(comparison: Comparison): Promise<Review> {
    const { ask, recordsOutcomes, logger } = this.#deps;
    const { index, members, votersCount, nodes } = comparison;
    const usable = nodes.filter(({ node, stored }) =>
      stored.some((sum) => sum !== placeholderChecksum(node)),
    );
    const all = nodes.map((one) => this.#withoutResults(one));
    const states = usable.map((one) => this.#withoutResults(one));
    const check = once(() => this.#check(comparison, states));
    const verdict = members.isPair
      ? judgePair(members.voters.length + members.learners.length, all, states, await check())
      : judge(votersCount, all);
    this.#reportResults(index, differ(usable) && !differ(states));
    if (!recordsOutcomes || !differ(usable)) {
      return { verdict, rejecting: new Map<NodeId, number>(), spared: [], postponed: [] };
    }
    const replicas = await Promise.all(
      states.map(async ({ node, stored }) => {
        const reply = await ask(node, index, { kind: "outcomes" }, VERIFY_LIMITS.responseMsMax);
        return { node, stored, evidence: reply.status === "ready" ? reply.result : undefined };
      }),
    );
    let reviewed = review(verdict, replicas);
    // A replay is expensive, and a majority needs none unless acknowledged writes are at stake.
    if (reviewed.spared.length > 0 || reviewed.rejecting.size > 0) {
      const findings = await check();
      reviewed = review(
        verdict,
        replicas.map((one) => ({ ...one, finding: findings.get(one.node) })),
      );
    }
    for (const peer of reviewed.spared) {
      const text =
        "[verification] A differing replica is not replaced, because it may hold acknowledged writes that the others lack";
      const hint =
        "run one release on all nodes, then name the replica to keep: nornicctl verify --keep ID";
      logger.log("error", "repair_withheld", text, { index, peer, hint });
    }
    return reviewed;
  }

  /** VF-25: checks each replica against its incremental checksums, or against a replay. */
  async #check(
    { index, maintaining, mayReplay }: Comparison,
    states: readonly ReplicaChecksums[],
  ): Promise<Findings> {
    const { ask, hasContent } = this.#deps;
    const checks = new Map<NodeId, SelfCheck>();
    const checkOne = async ({ node, incremental }: ReplicaChecksums): Promise<void> => {
      if (hasContent) {
        if (maintaining.has(node)) checks.set(node, { shards: incremental, isConclusive: true });
      } else if (mayReplay && differ(states)) {
        const reply = await ask(node, index, { kind: "replay" }, VERIFY_LIMITS.responseMsMax);
        if (reply.status === "ready" && reply.result !== null)
          checks.set(node, { ...reply.result, shards: this.#mask(reply.result.shards) });
      }
    };
    await Promise.all(states.map(checkOne));
    return toFindings(states, checks);
  }

  statesDiffer(one: readonly number[], other: readonly number[]): boolean {
    return differences(one, other).some((shard) => shard !== this.#deps.resultsShard());
  }

  #withoutResults(one: ReplicaChecksums): ReplicaChecksums {
    return { ...one, incremental: this.#mask(one.incremental), stored: this.#mask(one.stored) };
  }

  #mask(sums: readonly number[]): readonly number[] {
    const shard = this.#deps.resultsShard();
    return shard === undefined ? sums : sums.with(shard, 0);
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
