/** Decides where a timeline starts, and writes its identity. */

import { isUnused, newestTimelineId } from "../catalog.ts";
import { encodeIdentity } from "../identity.ts";
import { identityName, type Point, sequenceOf, timelineId } from "../names.ts";
import { WHOLE_TIMELINE } from "../ownership/core/state.ts";
import type { Handover } from "../ownership/handover.ts";
import { baseOf } from "../ownership/handover-records.ts";
import type { Admission, Ownership } from "../ownership/ownership.ts";
import type { ArchiverDeps } from "./archiver-deps.ts";
import { type Continuation, continuationOfClaim, findContinuation } from "./continuation.ts";
import type { SnapshotSource } from "./snapshot-source.ts";
import {
  snapshotAt,
  type TimelineStart,
  TimelineWriter,
  uploadSnapshot,
} from "./timeline-writer.ts";

export interface NewTimeline {
  readonly admission: Admission;
  readonly writer: TimelineWriter;
  /** The modifications that its snapshot includes; -1 if another program may have written it. */
  readonly modifications: number;
  /** Uploads the snapshot of an empty database, if the timeline still lacks it. */
  readonly prepare?: () => Promise<void>;
}

interface Opening extends ArchiverDeps {
  readonly ownership: Ownership;
  readonly handover: Handover | undefined;
  readonly snapshots: SnapshotSource;
  /** Whether the backup cannot be restored without a new snapshot. */
  readonly hasGap: boolean;
  readonly isLast: boolean;
  readonly onAdmission: (admission: Admission) => void;
  /** Called before the upload of a snapshot, which can take long. */
  readonly onUpload: () => void;
}

/**
 * @returns undefined if another instance has fenced the timeline
 * @throws NotOwner
 */
export async function createTimeline(opening: Opening): Promise<NewTimeline | undefined> {
  const { source, repository, origin, handover, snapshots, ownership } = opening;
  const { term } = ownership;
  const { admission, found } = await admit(opening, true);
  const { emptyAtMs, modifications = 0 } = await source.status();
  const id = nextId(opening, admission);
  const reserveAt = (at: Point): Promise<TimelineWriter> => {
    const name = { id, start: at.index, parent: undefined };
    const snapshot = snapshotAt(name, at);
    const start = { name, term, archived: at, snapshot, proofFrom: at.index + 1 };
    return reserve(opening, admission, start);
  };
  if (found !== undefined && found.snapshot.index > opening.modifiedAt) {
    const { fork: archived, parent, snapshot, proofFrom } = found;
    const name = { id, start: archived.index, parent };
    const writer = await reserve(opening, admission, { name, term, archived, snapshot, proofFrom });
    return { admission, writer, modifications: opening.runsUserCode ? -1 : 0 };
  }
  const isFirst =
    !opening.hasGap && modifications === 0 && admission.catalog.histories.every(isUnused);
  // A new database is archived from its first entry, however soon that was written.
  if (emptyAtMs !== undefined && isFirst) {
    const writer = await reserveAt({ index: 0, term: 0, timeMs: emptyAtMs });
    const content = { metadata: { ...origin, isEmpty: true }, body: [] };
    const prepare = (): Promise<void> => repository.write(writer.snapshot.name, content);
    return { admission, writer, modifications, prepare };
  }
  const { backoff } = snapshots;
  if (backoff !== undefined && !opening.isLast) throw new Error(backoff);
  return snapshots.use(async (reader, at) => {
    if (at.term > term) throw new Error("another node has become the leader");
    const writer = await reserveAt(at);
    // The first write must not wait for a snapshot, so this timeline is activated now.
    await handover?.survey(true);
    if (handover && handover.state.phase.name !== "activating") return undefined;
    opening.onUpload();
    await uploadSnapshot(opening, writer.name, reader, at);
    return { admission, writer, modifications };
  });
}

async function admit(
  opening: Opening,
  maySummarize: boolean,
): Promise<{ readonly admission: Admission; readonly found?: Continuation | undefined }> {
  const { repository, source, ownership, handover } = opening;
  const hasClaim = handover?.state.claim !== undefined;
  const admission = await ownership.admit(maySummarize, hasClaim);
  const { catalog, right, identity, isSummarized } = admission;
  opening.onAdmission(admission);
  if (opening.hasGap || right === "command") return { admission };
  const find = hasClaim ? continuationOfClaim : findContinuation;
  const found = await find(catalog, identity.history, source, repository);
  // The summary may lack the segment from which this log continues.
  const isInDoubt = found === undefined && isSummarized && right === "continuation";
  if (isInDoubt && (await source.status()).firstIndex <= baseOf(catalog).index)
    return admit(opening, false);
  return { admission, found };
}

/** A claim must collide with a reservation that has appeared since its survey, and not fence it. */
function nextId({ handover, random }: Opening, { catalog }: Admission): string {
  const phase = handover?.state.phase;
  const after = (phase?.name === "claiming" ? phase.after : undefined) ?? newestTimelineId(catalog);
  return timelineId((sequenceOf(after) || 0) + 1, random.bytes(4));
}

async function reserve(
  opening: Opening,
  { identity, catalog, right }: Admission,
  start: TimelineStart,
): Promise<TimelineWriter> {
  await opening.repository.writePlain(identityName(start.name), encodeIdentity(identity));
  // The other rights supersede a history, even if it is still being written.
  const base = { ...baseOf(catalog), ...(right !== "continuation" && { index: WHOLE_TIMELINE }) };
  await opening.handover?.input({ kind: "reserved", timeline: start.name.id, base });
  return new TimelineWriter(opening, start);
}
