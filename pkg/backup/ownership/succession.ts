/** Pure decisions about who writes a backup next. */

import {
  compareHistories,
  historyUpTo,
  isDivergent,
  type History as LogHistory,
  type Timeline as LogTimeline,
} from "../../replication/history/index.ts";
import type { Catalog, History, Timeline } from "../catalog.ts";
import { FIRST_TENURE, type Identity, type RestoredFrom, type Tenure } from "../identity.ts";
import { BACKUP_LIMITS } from "../limits.ts";
import { HANDOVER_RULES } from "./core/rules.ts";
import { BACKUP_RULES, lastTermOf, timelinesAfter } from "./rules.ts";

/** Why a node may write to the backup. */
export type Right = "continuation" | "vacancy" | "restore" | "command" | "reclaim";

export type IdentifiedTimeline = Timeline & { readonly identity: Identity };

/** The timeline of the last writer that was admitted. */
export function latestWriter({ timelines }: Catalog): IdentifiedTimeline | undefined {
  return timelines
    .filter((one): one is IdentifiedTimeline => one.identity !== undefined)
    .sort((a, b) => a.identity.tenure.generation - b.identity.tenure.generation)
    .at(-1);
}

export function tenureOf(catalog: Catalog): Tenure {
  return latestWriter(catalog)?.identity.tenure ?? FIRST_TENURE;
}

const isExplicit = ({ cause }: LogTimeline): boolean => cause === "restore" || cause === "forced";

/** The ids by which a backup remembers a node's restores and forced promotions. */
export function restoreIds(own: LogHistory, restored: RestoredFrom | undefined): string[] {
  return own.timelines.filter(isExplicit).flatMap((timeline) => idsOf(timeline, restored));
}

function idsOf({ id, first }: LogTimeline, restored: RestoredFrom | undefined): string[] {
  // The restore's own timeline, which may follow a recovery entry, gets a new id at every start
  // until it has an entry.
  const isFirst = restored !== undefined && first <= restored.history.last + 2;
  return [...(id === null ? [] : [id]), ...(isFirst ? [restored.id] : [])];
}

/** BK-9: the timelines by which an operator has recently chosen `own` over the current history. */
export function newRestores(
  own: LogHistory,
  restored: RestoredFrom | undefined,
  catalog: Catalog,
): LogTimeline[] {
  const endMs = catalog.histories[0]?.end.timeMs ?? 0;
  return own.timelines.filter(isExplicit).filter((timeline) => {
    // The term of a restore is its time.
    const ageMs = timeline.cause === "restore" ? endMs - timeline.term : 0;
    if (ageMs > BACKUP_LIMITS.restoreAgeMsMax) return false;
    return BACKUP_RULES.isNewRestore(idsOf(timeline, restored), tenureOf(catalog));
  });
}

interface Succession {
  readonly right: Right;
  readonly current: History | undefined;
  readonly latest: Tenure;
  /** The tenure of this node's previous timeline. */
  readonly own: Tenure | undefined;
  readonly restores: readonly string[];
  readonly nowMs: number;
  /** Whether the node follows a handover, and so replaces even a history without data. */
  readonly hasClaim: boolean;
}

export function nextTenure(succession: Succession): Tenure {
  const { right, current, latest, own, nowMs, hasClaim } = succession;
  const all = new Set([...latest.restores, ...succession.restores]);
  const restores = [...all].slice(-BACKUP_LIMITS.restoresMax);
  const generation = latest.generation + 1;
  const replacesEmpty = HANDOVER_RULES.replacesEmpty(hasClaim, current?.end.index);
  if (right === "continuation" && !replacesEmpty) {
    // A writer without an identity has succeeded the latest one that had an identity.
    const isBehind = (current?.identity?.tenure.generation ?? 0) < latest.generation;
    return { ...latest, restores, ...(isBehind && { generation, provisionalAtMs: null }) };
  }
  if (right === "reclaim") return { ...(own ?? latest), generation, settled: generation, restores };
  const isProvisional = right === "restore" && current?.timelines.at(-1)?.identity === undefined;
  const replaces = right !== "vacancy" || replacesEmpty;
  return {
    generation,
    settled: right === "command" ? generation : latest.settled,
    replacedAtMs: replaces ? Math.floor(nowMs) : latest.replacedAtMs,
    provisionalAtMs: isProvisional ? (current?.end.timeMs ?? null) : null,
    restores,
  };
}

/**
 * What another writer is to a running one:
 * - `predecessor`: an earlier leader of its group, which reached the backup late.
 * - `elected`: a later leader with all its entries. A copy of the whole group looks the same.
 * - `promoted`: a later primary, which may lack its last entries.
 * - `copy`: no member of its group.
 */
export type WriterKind = "predecessor" | "elected" | "promoted" | "copy";

export function classifyWriter(own: Identity, appliedIndex: number, other: Identity): WriterKind {
  const theirs = { ...other.history, last: Number.MAX_SAFE_INTEGER };
  const applied = historyUpTo({ ...own.history, last: appliedIndex }, appliedIndex);
  const relation = compareHistories(theirs, applied);
  const causes = timelinesAfter(theirs, relation.common).map(({ cause }) => cause);
  const isStandalone = [own, other].some((one) => one.history.timelines.at(-1)?.cause === "start");
  if (relation.kind === "foreign" || isStandalone || causes.includes("restore")) return "copy";
  if (other.tenure.settled > own.tenure.settled) return "copy";
  const isSameGeneration = own.tenure.generation === other.tenure.generation;
  if (!isSameGeneration) return causes.includes("forced") ? "promoted" : "copy";
  const lead = lastTermOf(theirs) - lastTermOf(own.history);
  if (lead <= 0) return lead < 0 ? "predecessor" : "copy";
  if (isDivergent(relation))
    return BACKUP_RULES.isFailover(theirs, applied, relation) ? "promoted" : "copy";
  return causes.includes("failover") || causes.includes("forced") ? "promoted" : "elected";
}
