/** The successor's side of a handover. */

import { delay, type Random, type RuntimeDeps } from "../../runtime/index.js";
import { type Catalog, type History, newestTimelineId } from "../catalog.js";
import { BackupError, unlessUnreadable } from "../errors.js";
import { BACKUP_LIMITS } from "../limits.js";
import { handoverName } from "../names.js";
import { PROBE_PREFIX, readWriter, writeWriter } from "../ownership/writer-record.js";
import type { Repository } from "../repository.js";

interface RequestDeps extends Pick<RuntimeDeps, "clock" | "timers" | "logger"> {
  readonly random: Random;
  readonly repository: Repository;
}

const POLL_MS = 200;
/** Twice the longest interval between the rounds of a running writer. */
const ABANDONED_MS = 7_200_000;
/** A pessimistic estimate of the time for a restore and the upload of the next snapshot. */
const RESTORE_MS = { base: 60_000, perByte: 0.002, perSegment: 50, perCommand: 2 };

/**
 * BK-17: asks the backup's writer to upload its last writes and accept no more, and waits until it
 * has done so or has stopped.
 * @returns the final catalog
 * @throws BackupError `BACKUP_TARGET` if the writer keeps running
 */
export async function requestHandover(deps: RequestDeps, first: Catalog): Promise<Catalog> {
  const { repository, clock, random, logger } = deps;
  const [current] = first.histories;
  if (current === undefined) return first;
  const holdMs = restoreMsOf(current);
  const deadlineMs = clock.monotonicMs() + holdMs;
  for (let catalog = first; clock.monotonicMs() < deadlineMs; ) {
    const newest = newestTimelineId(catalog);
    await writeWriter(repository, PROBE_PREFIX + Buffer.from(random.bytes(4)).toString("hex"));
    for (const id of new Set([newest, catalog.histories[0]?.id ?? newest])) {
      const name = handoverName(id, "requested");
      if (!catalog.handovers.includes(name)) await repository.writePlain(name, { holdMs });
    }
    if (clock.wallMs() - current.end.timeMs > ABANDONED_MS) return catalog;
    if (!catalog.handovers.includes(handoverName(newest, "released"))) {
      const text = `Waiting until the writer of timeline ${newest} hands the backup over or stops`;
      logger.log("info", "backup_awaited", text, { url: repository.store.url });
    }
    const isReleased = await awaitRelease(deps, newest);
    const before = catalog.histories[0]?.end;
    catalog = await repository.catalog();
    if (newestTimelineId(catalog) !== newest) continue;
    if (isReleased) return catalog;
    const hasUploaded = catalog.histories[0]?.end.timeMs !== before?.timeMs;
    if (!hasUploaded && (await readWriter(repository)).startsWith(PROBE_PREFIX)) return catalog;
  }
  throw new BackupError(
    "BACKUP_TARGET",
    "a running node writes to it, and has not handed it over",
    "stop that node first. For a copy, run nornicctl restore and set another NORNICDB_BACKUP_URL",
  );
}

async function awaitRelease(
  { repository, clock, timers }: RequestDeps,
  id: string,
): Promise<boolean> {
  const untilMs = clock.monotonicMs() + BACKUP_LIMITS.silenceMs;
  while (!(await unlessUnreadable(repository.readPlain(handoverName(id, "released"))))) {
    if (clock.monotonicMs() >= untilMs) return false;
    await delay(timers, POLL_MS);
  }
  return true;
}

function restoreMsOf({ snapshots, segments }: History): number {
  const { base, perByte, perSegment, perCommand } = RESTORE_MS;
  const snapshot = snapshots.at(-1);
  let ms = base + perByte * (snapshot?.sizeBytes ?? 0);
  for (const { index, sizeBytes, commands } of segments)
    if (index > (snapshot?.index ?? 0))
      ms += perSegment + perByte * sizeBytes + perCommand * commands;
  return Math.ceil(ms);
}
