import type { Resolver } from "../../storage/crdt/conflicts/conflict-resolver.ts";

export interface ResolverOption {
  /**
   * In active-active regions, merges the concurrent values of a property in place of
   * `conflict_strategy`. It must be deterministic and the same on every node of every region. The
   * storage then runs in the calling thread. No other mode has concurrent values.
   */
  readonly resolver?: Resolver | undefined;
}
