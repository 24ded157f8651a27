import {
  compareHistories,
  type History as LogHistory,
  type Relation,
  timelineAt,
} from "../../replication/history/index.ts";
import { compareLastCommand } from "../archive/continuation.ts";
import type { TimelineDeps } from "../archive/timeline-writer.ts";
import type { History } from "../catalog.ts";
import { unlessUnreadable } from "../errors.ts";
import type { RestoredFrom } from "../identity.ts";
import type { Repository, SnapshotOrigin } from "../repository.ts";
import { lastTermOf } from "./rules.ts";

const FOREIGN: Relation = { kind: "foreign", common: 0 };
/** A database that has had an identity since its creation drew it at this index or before. */
const FOUNDING_INDEX_MAX = 2;

/**
 * Returns what a node's log is to a history of the backup. Entries of earlier releases have only
 * terms, which every database reuses, so they are also compared byte for byte where possible.
 */
export async function relationTo(
  archived: History,
  own: LogHistory,
  { source, repository, origin }: TimelineDeps,
): Promise<Relation> {
  const { log, segments, snapshots } = archived;
  const relation = compareHistories(own, log);
  const { common } = relation;
  if (relation.kind === "foreign" || sharesTimeline(own, log, common)) return relation;
  const writer = await lastSnapshotOrigin(archived, repository);
  const clusterId = (archived.identity ?? writer)?.clusterId ?? origin.clusterId;
  if (clusterId !== origin.clusterId) return FOREIGN;
  const proof = segments.findLast(({ commands, index }) => commands > 0 && index <= common);
  const command = proof ? await compareLastCommand(proof, source, repository) : "unknown";
  if (command !== "unknown") return command === "same" ? relation : FOREIGN;
  if (log.origin !== null && log.origin.id === own.origin?.id) return relation;
  // The backup would have this node's origin if these entries were the same.
  if (own.origin !== null && own.origin.first <= common) return FOREIGN;
  if (log.origin !== null && timelineAt(own, common) === undefined) return FOREIGN;
  // A term has one writer, and terms never decrease.
  const isOtherNode = writer !== undefined && writer.nodeId !== origin.nodeId;
  if (isOtherNode && snapshots.at(-1)?.term === lastTermOf(own)) return FOREIGN;
  return common === log.last && lastTermOf(own) < lastTermOf(log) ? FOREIGN : relation;
}

/** Whether restored data is a state of the database that wrote a history of the backup. */
export async function isRestoredFrom(
  archived: History,
  { clusterId, history }: RestoredFrom,
  { repository, origin }: TimelineDeps,
): Promise<boolean> {
  const writer = archived.identity ?? (await lastSnapshotOrigin(archived, repository));
  if (writer !== undefined && writer.clusterId !== clusterId) return false;
  // A region is rebuilt from the snapshot of another, which has a log of its own.
  if (origin.model === "region") return true;
  const { log } = archived;
  const { kind, common } = compareHistories(history, log);
  if (history.origin !== null && log.origin !== null)
    return history.origin.id === log.origin.id || sharesTimeline(history, log, common);
  const foundedBy = Math.min(FOUNDING_INDEX_MAX, history.last, log.last);
  const known = history.origin ?? log.origin;
  return kind !== "forked" && (known === null || known.first > foundedBy);
}

function sharesTimeline(a: LogHistory, b: LogHistory, index: number): boolean {
  const id = timelineAt(a, index)?.id ?? null;
  return id !== null && id === timelineAt(b, index)?.id;
}

async function lastSnapshotOrigin(
  { snapshots }: History,
  repository: Repository,
): Promise<SnapshotOrigin | undefined> {
  const snapshot = snapshots.at(-1);
  return snapshot && unlessUnreadable(repository.readOrigin(snapshot.name));
}
