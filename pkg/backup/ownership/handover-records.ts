import type { History as LogHistory } from "../../replication/history/index.ts";
import type { Clock, Random } from "../../runtime/index.ts";
import type { Catalog } from "../catalog.ts";
import { unlessUnreadable } from "../errors.ts";
import { type Manifest, readManifest, recentCatalog } from "../manifest.ts";
import { handoverName, sequenceOf } from "../names.ts";
import type { Repository } from "../repository.ts";
import type { Base, Readmission, Survey, TimelineRecord } from "./core/state.ts";
import { lastTermOf } from "./rules.ts";
import { latestWriter } from "./succession.ts";
import { readWriter, writeWriter } from "./writer-record.ts";

export interface RecordDeps {
  readonly repository: Repository;
  readonly clock: Clock;
  readonly random: Random;
}

/** Distinguishes a successor's signals from an owner's record, which starts with its timeline. */
const SUCCESSOR_PREFIX = "-";
const HEARTBEAT_SUFFIX = "/0";
/** A pessimistic estimate. A restore runs the application's code, which can block its thread. */
const RESTORE_MS = { base: 60_000, perByte: 0.002, perSegment: 50, perCommand: 2 };

export function baseOf({ timelines, histories: [current] }: Catalog): Base {
  return { timeline: timelines.at(-1)?.id ?? "", index: current?.end.index ?? 0 };
}

export function restoreMsOf({ histories: [current] }: Catalog): number {
  const { base, perByte, perSegment, perCommand } = RESTORE_MS;
  const snapshot = current?.snapshots.at(-1);
  let ms = base + perByte * (snapshot?.sizeBytes ?? 0);
  for (const { index, sizeBytes, commands } of current?.segments ?? [])
    if (index > (snapshot?.index ?? 0))
      ms += perSegment + perByte * sizeBytes + perCommand * commands;
  return Math.ceil(ms);
}

type IsOwn = (id: string, claimant: string | undefined) => boolean;

export function timelinesOf(
  { timelines, identityNames, identities, handovers }: Catalog,
  isOwn: IsOwn,
): TimelineRecord[] {
  const activated = new Set(timelines.map(({ id }) => id));
  const records = new Set(handovers);
  return [...new Set([...activated, ...identityNames.keys()])].sort().map((id) => {
    const claimant = identities.get(id)?.claimant;
    return {
      id,
      sequence: sequenceOf(id),
      isOwn: isOwn(id, claimant),
      isActivated: activated.has(id),
      isFenceable: claimant !== undefined,
      isRequested: records.has(handoverName(id, "requested")),
      isReleased: records.has(handoverName(id, "released")),
    };
  });
}

/** @returns undefined if no writer has been admitted */
export function readmissionOf(
  catalog: Catalog,
  own: LogHistory,
  disk: string,
): Readmission | undefined {
  const writer = latestWriter(catalog);
  if (writer === undefined) return undefined;
  const timelines = timelinesOf(catalog, (_, claimant) => claimant === disk);
  const theirs = writer.identity.history.timelines.at(-1);
  return {
    latest: timelines.find(({ id }) => id === writer.id) as TimelineRecord,
    followsLatest: own.timelines.some(({ id }) => id === theirs?.id),
    isLatestRestored: theirs?.cause === "restore" && theirs.term > lastTermOf(own),
  };
}

/** The objects through which instances communicate. */
export class HandoverRecords {
  readonly #deps: RecordDeps;
  readonly #isOwn: IsOwn;
  /** An outdated manifest only makes a listing longer. */
  #cached: { readonly manifest: Manifest | undefined } | undefined;

  constructor(deps: RecordDeps, isOwn: IsOwn) {
    this.#deps = deps;
    this.#isOwn = isOwn;
  }

  async survey(): Promise<{ readonly survey: Survey; readonly catalog: Catalog }> {
    const { repository, clock } = this.#deps;
    this.#cached ??= { manifest: await readManifest(repository) };
    const beganMs = clock.monotonicMs();
    const [writer, { catalog }] = await Promise.all([
      readWriter(repository),
      recentCatalog(repository, this.#cached.manifest),
    ]);
    const survey: Survey = {
      beganMs,
      endedMs: clock.monotonicMs(),
      timelines: timelinesOf(catalog, this.#isOwn),
      end: catalog.histories[0]?.end ?? { index: 0, timeMs: 0 },
      writer,
      isProbed: writer.startsWith(SUCCESSOR_PREFIX) && !writer.endsWith(HEARTBEAT_SUFFIX),
      holdMs: restoreMsOf(catalog),
    };
    return { survey, catalog };
  }

  forgetManifest(): void {
    this.#cached = undefined;
  }

  /** @returns the time that the requester needs for its restore, if there is a request */
  async readRequest(timeline: string): Promise<number | undefined> {
    const name = handoverName(timeline, "requested");
    const found = await unlessUnreadable(this.#deps.repository.readPlain(name));
    return found && Number(found.holdMs);
  }

  async write(name: string, metadata: { readonly holdMs?: number } = {}): Promise<void> {
    const { repository } = this.#deps;
    try {
      await repository.writePlain(name, metadata);
    } catch (error) {
      // A bucket that refuses overwrites may have the record from an earlier attempt.
      if ((await unlessUnreadable(repository.readPlain(name))) === undefined) throw error;
    }
  }

  signal(kind: "probe" | "heartbeat"): Promise<void> {
    const { repository, random } = this.#deps;
    const unique = Buffer.from(random.bytes(4)).toString("hex");
    const suffix = kind === "heartbeat" ? HEARTBEAT_SUFFIX : "";
    return writeWriter(repository, SUCCESSOR_PREFIX + unique + suffix);
  }
}
