/** Finds transactions by their timestamps, which need not increase with their positions. */

import { decodeEnvelope } from "../../replication/command-envelope.ts";
import type { Entry } from "../../replication/ports/index.ts";
import { type History, segmentsBetween } from "../catalog.ts";
import { commandOf } from "../entry-codec.ts";
import { unlessUnreadable } from "../errors.ts";
import type { Repository } from "../repository.ts";
import { readSegments } from "./plan.ts";

export interface TransactionStamp {
  readonly position: number;
  readonly timeMs: number;
}

/** @returns undefined if the entry has no command */
export function stampOf(entry: Entry): TransactionStamp | undefined {
  const command = commandOf(entry);
  return command && { position: entry.index, timeMs: decodeEnvelope(command).timestampMs };
}

/** @returns undefined if there is none, or if the log that had it is gone */
export async function lastTransactionUpTo(
  history: History,
  position: number,
  repository: Repository,
): Promise<TransactionStamp | undefined> {
  const used = history.segments.filter(({ first, commands }) => first <= position && commands > 0);
  for (const segment of used.reverse()) {
    if ("gap" in segmentsBetween(history, segment.index, position)) break;
    const read = await unlessUnreadable(readSegments([segment], repository).next());
    if (read === undefined || read.done) break;
    const last = read.value.entries.findLast((one) => one.index <= position && commandOf(one));
    if (last !== undefined) return stampOf(last);
  }
  return undefined;
}

/**
 * The last transaction after `position` that is not later than `atMs`. If `position` precedes a
 * later transaction, one exists only where a clock was wrong.
 */
export async function lastBackdatedTransaction(
  { segments }: History,
  position: number,
  atMs: number,
  repository: Repository,
): Promise<TransactionStamp | undefined> {
  // A segment holds what was written between the time of its predecessor and its own.
  const following = segments.filter(({ index }) => index > position);
  const candidates = following.filter(({ timeMs }, at) => {
    const previousMs = following[at - 1]?.timeMs ?? 0;
    return at < 2 || previousMs <= atMs || timeMs < previousMs;
  });
  for (const segment of candidates.reverse()) {
    const read = await unlessUnreadable(readSegments([segment], repository).next());
    if (read === undefined || read.done) continue;
    const stamps = read.value.entries.flatMap(
      (one) => (one.index > position && stampOf(one)) || [],
    );
    const found = stamps.findLast(({ timeMs }) => timeMs <= atMs);
    if (found !== undefined) return found;
  }
  return undefined;
}
