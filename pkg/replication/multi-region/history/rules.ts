import { compareHistories, type History, type Relation } from "../../history/index.ts";
import type { StreamIdentity, Vector } from "../../ports/index.ts";
import { includes } from "../core/index.ts";

/** The decisions on the identity of change streams. Mutation tests replace them one at a time. */
export interface RegionHistoryRules {
  /** MR-60: whether the leader must begin a timeline before its next write. */
  needsTimeline(hasBegun: boolean): boolean;
  /** MR-61: how the changes of one origin here relate to those in another region. */
  compare(own: History, other: History): Relation;
  /** MR-61: whether a peer's last change of this region must be looked up in its content. */
  isDoubtful(seq: number, acknowledged: number): boolean;
  /** MR-61: whether a region may hold entities whose tombstones another has collected. */
  missesDeletions(have: Vector, collected: Vector): boolean;
  /** MR-63: whether another region has changes of this one that do not exist here. */
  isRewound(relation: Relation): boolean;
  /** MR-63: whether a region lacks changes that another no longer retains. */
  lacksDropped(have: Vector, floor: Vector): boolean;
  /** MR-64: whether the first `last` changes of `own` are known to be those of `other`. */
  isProvenPrefix(own: StreamIdentity, last: number, other: StreamIdentity): boolean;
  /** MR-64: whether a copy of the source keeps every local change. */
  losesNothing(own: Vector, source: Vector): boolean;
}

export const REGION_HISTORY_RULES: RegionHistoryRules = {
  needsTimeline: (hasBegun) => !hasBegun,
  compare: (own, other) => compareHistories(own, other),
  isDoubtful: (seq, acknowledged) => seq > acknowledged,
  missesDeletions: (have, collected) => !includes(have, collected),
  isRewound: ({ kind }) => kind === "ancestor",
  lacksDropped: (have, floor) => !includes(have, floor),
  isProvenPrefix: (own, last, other) =>
    last === 0 ||
    (own.id !== null && own.id === other.id && other.timelines.some(([first]) => first <= last)),
  losesNothing: (own, source) => includes(source, own),
};
