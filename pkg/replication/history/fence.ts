/** What a recovery that a node's log does not contain means for that node. Pure. */

import type { HistoryConflict } from "../health-types.ts";
import { compareHistories, type History, historyUpTo } from "./history.ts";
import { HISTORY_RULES } from "./rules.ts";
import { lastRecoveryOf } from "./supersession.ts";

export interface Fence {
  /**
   * HI-14: in both states the node has left its old Raft group.
   * - `behind`: it loses nothing by following the recovered leader, which lifts the fence.
   * - `superseded`: it has entries that the recovery lacks, and keeps them until a rejoin.
   */
  readonly state: "behind" | "superseded";
  /** The recovered history, up to the recovery. */
  readonly history: History;
  /** The fork from the node on which the recovery ran. */
  readonly conflict: HistoryConflict;
}

export interface OwnLog {
  readonly history: History;
  readonly commit: number;
  /** An index after which the log holds no client's write. */
  lastWrite(): number;
}

/** @returns undefined unless `recovered` supersedes this log */
export function fenceOf(own: OwnLog, recovered: History | undefined): Fence | undefined {
  const recovery = recovered && lastRecoveryOf(recovered.timelines);
  if (recovered === undefined || recovery === undefined) return undefined;
  const history = historyUpTo(recovered, recovery.first);
  if (HISTORY_RULES.supersededSide(own.history, history) !== "own") return undefined;
  const { common } = compareHistories(own.history, history);
  // A write may have been acknowledged although this node does not know that it is committed.
  const hasMore = own.history.last > common && (own.commit > common || own.lastWrite() > common);
  const conflict: HistoryConflict = {
    peer: recovery.writer ?? "",
    relation: "forked",
    commonIndex: common,
    ownIndex: own.history.last,
    peerIndex: recovered.last,
    peerLeads: false,
    superseded: "own",
  };
  return { state: hasMore ? "superseded" : "behind", history, conflict };
}

/** Of two recoveries that have declared each other lost, a node prefers one that it can follow. */
export function replacesFence(next: Fence, current: Fence | undefined): boolean {
  if (current === undefined) return true;
  const side = HISTORY_RULES.supersededSide(current.history, next.history);
  if (side !== "both") return side === "own";
  return current.state === "superseded" && next.state === "behind";
}
