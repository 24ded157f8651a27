/** The successor's side of a handover. */

import { delay, type Random, type RuntimeDeps } from "../../runtime/index.js";
import { type Catalog, type History, newestTimelineId } from "../catalog.js";
import { unlessUnreadable } from "../errors.js";
import { BACKUP_LIMITS } from "../limits.js";
import { handoverName } from "../names.js";
import { PROBE_PREFIX, readWriter, writeWriter } from "../ownership/writer-record.js";
import type { Repository } from "../repository.js";

interface RequestDeps extends Pick<RuntimeDeps, "clock" | "timers" | "logger"> {
  readonly random: Random;
  readonly repository: Repository;
}

/** What a running writer changes within `silenceMs`. */
interface Probe {
  readonly writer: string;
  readonly uploadedAtMs: number | undefined;
  readonly untilMs: number;
}

const POLL_MS = 200;
/** How long a start waits for a running writer that ignores the request. */
const IGNORED_MS = 20_000;
/** Twice the longest interval between the rounds of a running writer. */
const ABANDONED_MS = 7_200_000;
/** A pessimistic estimate of the time for a restore and the upload of the next snapshot. */
const RESTORE_MS = { base: 60_000, perByte: 0.002, perSegment: 50, perCommand: 2 };

/**
 * BK-17: asks the backup's writer to upload its last writes and accept no more, and waits until it
 * has done so or has stopped.
 * @returns the final catalog, or undefined if the writer keeps running
 */
export async function requestHandover(
  deps: RequestDeps,
  first: Catalog,
): Promise<Catalog | undefined> {
  const { repository, clock, timers, logger } = deps;
  const [current] = first.histories;
  if (current === undefined) return first;
  const beganMs = clock.monotonicMs();
  let waitMs = restoreMsOf(current);
  let probe: Probe | undefined;
  for (let catalog = first; clock.monotonicMs() < beganMs + waitMs; ) {
    const newest = newestTimelineId(catalog);
    probe = await sendRequest(deps, catalog, newest, probe !== undefined);
    if (clock.wallMs() - current.end.timeMs > ABANDONED_MS) return catalog;
    let isReleased = await hasReleased(repository, newest);
    if (!isReleased) {
      const text = `Waiting until the writer of timeline ${newest} hands the backup over or stops`;
      logger.log("info", "backup_awaited", text, { url: repository.store.url });
    }
    while (!isReleased && clock.monotonicMs() < probe.untilMs) {
      await delay(timers, POLL_MS);
      isReleased = await hasReleased(repository, newest);
    }
    catalog = await repository.catalog();
    if (newestTimelineId(catalog) !== newest) continue;
    if (isReleased || (await presumeStopped(deps, catalog, probe))) return catalog;
    const isAccepted = catalog.handovers.includes(handoverName(newest, "accepted"));
    waitMs = isAccepted ? restoreMsOf(current) : IGNORED_MS;
  }
  return undefined;
}

/** The request of a node that has started without a handover. It never blocks a round. */
export class PendingRequest {
  readonly #deps: RequestDeps;
  readonly #timeline: string;
  #probe: Probe | undefined;

  constructor(deps: RequestDeps, timeline: string) {
    this.#deps = deps;
    this.#timeline = timeline;
  }

  /** @returns whether the timeline's writer has handed the backup over or has stopped */
  async poll(): Promise<boolean> {
    const { repository, clock } = this.#deps;
    const probe = this.#probe;
    if (probe === undefined || clock.monotonicMs() >= probe.untilMs) {
      const catalog = await repository.catalog();
      if (probe && (await presumeStopped(this.#deps, catalog, probe))) return true;
      this.#probe = await sendRequest(this.#deps, catalog, this.#timeline, probe !== undefined);
    }
    return hasReleased(repository, this.#timeline);
  }
}

async function sendRequest(
  { repository, clock, random }: RequestDeps,
  { histories: [current], handovers }: Catalog,
  newest: string,
  isRepeated: boolean,
): Promise<Probe> {
  // Successors share a probe, because each would take the other's for the writer's response.
  let writer = isRepeated ? await readWriter(repository) : "";
  if (!writer.startsWith(PROBE_PREFIX)) {
    writer = PROBE_PREFIX + Buffer.from(random.bytes(4)).toString("hex");
    await writeWriter(repository, writer);
  }
  const holdMs = current ? restoreMsOf(current) : RESTORE_MS.base;
  for (const id of current && current.id < newest ? [newest, current.id] : [newest]) {
    const name = handoverName(id, "requested");
    if (!handovers.includes(name)) await repository.writePlain(name, { holdMs });
  }
  const untilMs = clock.monotonicMs() + BACKUP_LIMITS.silenceMs;
  return { writer, uploadedAtMs: current?.end.timeMs, untilMs };
}

/** A writer that is cut off from the store looks the same, so the presumption is logged. */
async function presumeStopped(
  { repository, logger }: RequestDeps,
  catalog: Catalog,
  probe: Probe,
): Promise<boolean> {
  if (catalog.histories[0]?.end.timeMs !== probe.uploadedAtMs) return false;
  if ((await readWriter(repository)) !== probe.writer) return false;
  const timeline = newestTimelineId(catalog);
  const index = catalog.histories[0]?.end.index;
  const text = `The writer of timeline ${timeline} does not respond, and is presumed to have stopped. This node lacks any writes that it acknowledged after position ${index}; if it still runs, stop it`;
  logger.log("warn", "backup_owner_silent", text, { timeline, index });
  return true;
}

async function hasReleased(repository: Repository, id: string): Promise<boolean> {
  return (await unlessUnreadable(repository.readPlain(handoverName(id, "released")))) !== undefined;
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
