import { compareHistories, type History as LogHistory } from "../../replication/history/index.ts";
import {
  type Catalog,
  type History,
  type PointObject,
  type Segment,
  segmentsBetween,
} from "../catalog.ts";
import { commandOf, unpackEntries } from "../entry-codec.ts";
import { unlessUnreadable } from "../errors.ts";
import type { Point } from "../names.ts";
import type { Repository } from "../repository.ts";
import type { ArchiveSource } from "./source.ts";

/** The place in the backup from which a new leader's log continues. */
export interface Continuation {
  readonly parent: string;
  readonly fork: Point;
  readonly snapshot: PointObject;
  /** The first index of the last segment with a command. */
  readonly proofFrom: number;
}

/** Segments per request for their terms. */
const TERMS_PER_REQUEST = 256;

/**
 * BK-3: finds the last archived segment that is also in this node's log.
 * @returns undefined if there is none, so that the backup must start again with a snapshot
 */
export async function findContinuation(
  { histories }: Catalog,
  own: LogHistory,
  source: ArchiveSource,
  repository: Repository,
): Promise<Continuation | undefined> {
  const { firstIndex } = await source.status();
  const candidates: { history: History; last: Segment }[] = [];
  for (const history of histories) {
    const { common } = compareHistories(own, history.log);
    const retained = history.segments.filter(({ index }) => index >= firstIndex && index <= common);
    const last = await lastCommonSegment(retained, source);
    if (last !== undefined) candidates.push({ history, last });
  }
  for (const { history, last } of candidates.sort((a, b) => b.last.index - a.last.index)) {
    const snapshot = history.snapshots.findLast(({ index }) => index <= last.index);
    if (snapshot === undefined) continue;
    if ("gap" in segmentsBetween(history, snapshot.index, last.index)) continue;
    const proof = history.segments.findLast((one) => one.commands > 0 && one.index <= last.index);
    // Skips a history whose last command differs, or is unreadable and so cannot be restored.
    if (!proof || (await compareLastCommand(proof, source, repository)) !== "same") continue;
    // Chooses the later of the segment's and the snapshot's timelines: the only snapshot left may be
    // in a timeline without segments.
    const parent = history.timelines.findLast(
      ({ segments, snapshots }) =>
        segments.some(({ name }) => name === last.name) || snapshots.includes(snapshot),
    ) as { id: string };
    return { parent: parent.id, fork: last, snapshot, proofFrom: proof.first };
  }
  return undefined;
}

/**
 * BK-3: continues from the end of the current history, for a node that has claimed the backup. That
 * node has restored or written the state, so its log need not contain a command as proof.
 */
export async function continuationOfClaim(
  { histories: [current] }: Catalog,
  own: LogHistory,
  source: ArchiveSource,
  repository: Repository,
): Promise<Continuation | undefined> {
  const snapshot = current?.snapshots.at(-1);
  if (current?.timelines.at(-1)?.identity === undefined || snapshot === undefined) return undefined;
  const { id: parent, end: fork, log } = current;
  if (fork.index === 0 || compareHistories(own, log).common < fork.index) return undefined;
  if ((await source.termsAt([fork.index]))[0] !== fork.term) return undefined;
  if ("gap" in segmentsBetween(current, snapshot.index, fork.index)) return undefined;
  // Checks that the snapshot is readable, because the encryption key may have changed.
  if ((await unlessUnreadable(repository.readOrigin(snapshot.name))) === undefined)
    return undefined;
  return { parent, fork, snapshot, proofFrom: (await source.status()).firstIndex };
}

async function lastCommonSegment(
  retained: Segment[],
  source: ArchiveSource,
): Promise<Segment | undefined> {
  while (retained.length > 0) {
    const batch = retained.splice(-TERMS_PER_REQUEST);
    const terms = await source.termsAt(batch.map(({ index }) => index));
    const found = batch.findLast(({ term }, at) => terms[at] === term);
    if (found !== undefined) return found;
  }
  return undefined;
}

/**
 * Whether the segment's last command is also in the log. Equal positions prove nothing, because
 * every new database starts at term 1, but a command carries a unique request id and a timestamp.
 */
export async function compareLastCommand(
  segment: Segment,
  source: ArchiveSource,
  repository: Repository,
): Promise<"same" | "different" | "unknown"> {
  const content = await unlessUnreadable(repository.readSegment(segment));
  const archived = content?.entries.findLast((entry) => commandOf(entry) !== undefined);
  if (archived === undefined) return "unknown";
  const index = archived.index - 1;
  const [term = null] = await source.termsAt([index]);
  const range = term === null ? undefined : await source.read({ index, term }, archived.index);
  const own = range && unpackEntries(range.bytes, range)?.[0];
  if (own === undefined) return "unknown";
  const isSame = own.term === archived.term && Buffer.compare(own.payload, archived.payload) === 0;
  return isSame ? "same" : "different";
}
