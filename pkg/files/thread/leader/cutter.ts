/** Performs the steps of a cut, and logs what it holds. */

import { getHeapStatistics } from "node:v8";
import { invariant } from "../../../base/index.ts";
import { isDiskRefusal } from "../../../replication/core/disk-conditions.ts";
import { collectThisThread } from "../../../runtime/node/garbage-collection.ts";
import { nextTurn, systemClock } from "../../../runtime/node/time.ts";
import { CorruptFiles, type LoggedFile } from "../../../sqlite/file/file-tables.ts";
import {
  chunksOf,
  type FileContent,
  type FilesEntry,
  isRegular,
  nameOf,
} from "../../../sqlite/format/files.ts";
import { type Cut, newCut, stepCut } from "../../core/cut.ts";
import { type Growth, pastLimits } from "../../core/growth.ts";
import { ChangedMeanwhile, isPaged, type Pause } from "../../disk/read-disk.ts";
import { belongsToDatabase } from "../../disk/side-files.ts";
import { FILE_LIMITS } from "../../limits.ts";
import type { Fault } from "../../protocol.ts";
import type { MemberDeps } from "../shared/deps.ts";
import { LostDirectory, type Place, statPlace } from "../shared/directories.ts";
import type { PathStates } from "../shared/path-states.ts";
import { Superseded } from "../shared/replica-access.ts";
import { type KnownBlocks, partsOf, wholeOf } from "./patches.ts";
import { PathReader, type PathReading, type ReadContext } from "./path-reader.ts";
import { Publisher, type Sending, Unloggable, unloggablePath } from "./publisher.ts";
import { Spool } from "./spool.ts";
import type { Stager } from "./stager.ts";

/** A round of reading that takes longer is repeated beside the instance. */
const LONG_ROUND_MS = 50;
const WORK_MS_PER_PAUSE = 5;
const LARGE_CUT_PATHS = 5_000;
const GARBAGE_BYTES_MAX = 16 * 1024 * 1024;

export interface CutRequest {
  readonly pending: Iterable<string>;
  placeAt(file: string): Place | undefined;
  /** Passes the barrier. @returns the paths that have changed since the last call */
  changes(cut: Cut<PathReading>, pause: Pause): Promise<ReadonlySet<string>>;
  /** Sees the stable cut before anything of it takes effect. @returns false to drop it */
  accepts(cut: Cut<PathReading>): boolean;
  readonly extra?: Pick<FilesEntry, "seeded" | "sweeps"> | undefined;
}

export interface TakenCut {
  readonly cut: Cut<PathReading>;
  /** Its readings, each with the log's version, which is now that content. */
  readonly logged: readonly (readonly [PathReading, LoggedFile | undefined])[];
}

interface Attempt extends ReadContext {
  readonly request: CutRequest;
  readonly cut: Cut<PathReading>;
  readonly growths: Map<string, Growth>;
}

export class Cutter {
  readonly reader: PathReader;
  /** The log may have chunks that were sent for a reading which a later one has replaced. */
  mayHaveGarbage = false;
  #suspension: { readonly pids: Set<number>; readonly sinceMs: number } | undefined;
  readonly #deps: MemberDeps;
  readonly #sending: Sending;
  readonly #stager: Stager | undefined;
  readonly #knownBlocks: KnownBlocks = new Map();
  /** Of the cut that is being taken. */
  #attempt: Attempt | undefined;
  #liveBytes = 0;
  #number = 0;
  #pausedMs = 0;

  /** @param stager - only beside an instance, which has open files and can be suspended */
  constructor(deps: MemberDeps, sending: Sending, stager?: Stager) {
    this.#deps = deps;
    this.#sending = sending;
    this.#stager = stager;
    deps.paths.forgetReadings();
    this.reader = new PathReader(deps, stager);
    // The thread may end before the cut notices.
    sending.signal.addEventListener("abort", () => void this.#resume().catch(() => {}));
  }

  get isSuspending(): boolean {
    return this.#suspension !== undefined;
  }

  /**
   * @returns undefined if the request has dropped it
   * @throws Superseded; LostDirectory; Unloggable; CorruptFiles; ReplicationError `OVERLOADED` if the disk is full
   */
  async take(request: CutRequest): Promise<TakenCut | undefined> {
    const { directory, paths, progress } = this.#deps;
    invariant(
      this.#attempt === undefined,
      "FS-4: cuts reach the log in the order of their readings",
    );
    const cut = newCut<PathReading>(request.pending, paths.having("isExternallyModified"));
    const spool = new Spool(directory);
    this.#liveBytes = 0;
    const attempt: Attempt = {
      request,
      cut,
      spool,
      growths: new Map(),
      readings: cut.readings,
      pause: () => this.#pause(spool),
      isSuspended: () => cut.phase === "suspended",
    };
    this.#attempt = attempt;
    try {
      await this.#stabilize(attempt).finally(() => this.#resume());
      paths.setOnly("isExternallyModified", cut.externallyModified);
      attempt.growths.clear();
      if (!request.accepts(cut)) return undefined;
      refuseFailed(cut, paths);
      return { cut, logged: await this.#log(attempt) };
    } finally {
      progress.transfer = null;
      this.#attempt = undefined;
      spool.close();
    }
  }

  async #stabilize(attempt: Attempt): Promise<void> {
    const { request, cut, readings, pause } = attempt;
    const canFollow = (file: string): boolean =>
      (readings.get(file)?.cursor ?? this.#deps.paths.get(file).cursor)?.wal !== undefined;
    for (let wasLong = false; ;) {
      const changed = await request.changes(cut, pause);
      this.#sending.signal.throwIfAborted();
      const step = stepCut(cut, { changed, wasLong, canFollow, isDatabase: belongsToDatabase });
      const startMs = systemClock.monotonicMs();
      if (step.kind === "stable") return;
      if (step.kind === "read") await this.#read(attempt, step.paths);
      else if (this.#stager !== undefined) {
        this.#suspension ??= { pids: new Set(), sinceMs: startMs };
        this.#deps.writers.suspend(this.#suspension.pids, cut.suspensions > 1);
      }
      wasLong = systemClock.monotonicMs() - startMs > LONG_ROUND_MS;
    }
  }

  async #resume(): Promise<void> {
    const { host, progress } = this.#deps;
    if (this.#suspension === undefined) return;
    const { pids, sinceMs } = this.#suspension;
    this.#suspension = undefined;
    await host.resume([...pids]);
    const ms = Math.ceil(systemClock.monotonicMs() - sinceMs);
    progress.longestSuspensionMs = Math.max(progress.longestSuspensionMs, ms);
  }

  /** A transfer never runs while the instance is suspended. */
  async #pause(spool: Spool): Promise<void> {
    if (!this.isSuspending && spool.chunkBytes >= FILE_LIMITS.unsentBytesMax) {
      const publisher = new Publisher(this.#deps, this.#sending);
      this.mayHaveGarbage = true;
      for (const [hash, bytes] of spool.chunks) await publisher.addChunk(hash, spool.get(bytes));
      await publisher.finish();
      spool.dropChunks();
    }
    if (systemClock.monotonicMs() - this.#pausedMs < WORK_MS_PER_PAUSE) return;
    await nextTurn();
    this.#limitGarbage();
    this.#pausedMs = systemClock.monotonicMs();
    this.#sending.signal.throwIfAborted();
  }

  /** V8 would let the heap grow to four times the readings of a cut with very many paths. */
  #limitGarbage(): void {
    const usedBytes = (): number => getHeapStatistics().used_heap_size;
    const { readings, growths } = this.#attempt ?? {};
    const isLarge = (readings?.size ?? 0) + (growths?.size ?? 0) > LARGE_CUT_PATHS;
    if (this.isSuspending || !isLarge || usedBytes() < this.#liveBytes + GARBAGE_BYTES_MAX) return;
    collectThisThread();
    this.#liveBytes = usedBytes();
  }

  async #read(attempt: Attempt, paths: readonly string[]): Promise<void> {
    const { request, cut, pause } = attempt;
    invariant(
      this.#stager === undefined || this.isSuspending === attempt.isSuspended(),
      "FS-4: the instance is stopped in exactly the rounds that count as suspended",
    );
    this.#pausedMs = systemClock.monotonicMs();
    this.reader.openFiles.expire();
    const refused = await this.#checkLimits(attempt, paths);
    const directories = new Set<string>();
    const files = new Set([...refused.keys(), ...paths]);
    const readOne = async (file: string): Promise<void> => {
      const at = request.placeAt(file);
      if (at === undefined) return;
      let stats: ReturnType<typeof statPlace>;
      try {
        stats = statPlace(at, directories);
        const limit = refused.get(file);
        if (limit !== undefined) throw new Error(limitText(limit));
        cut.readings.set(file, await this.reader.read(at, stats, attempt));
      } catch (error) {
        const isOfCut = [Superseded, LostDirectory, Unloggable, CorruptFiles].some(
          (one) => error instanceof one,
        );
        if (isOfCut || isDiskRefusal(error) || this.#sending.signal.aborted) throw error;
        const blank = this.reader.blank(at, stats);
        const failed = { ...blank, kind: "failed", error: error as Error } as const;
        const isTorn = error instanceof ChangedMeanwhile;
        cut.readings.set(file, isTorn ? { ...blank, kind: "interrupted", isTorn } : failed);
      }
      // Whether a WAL file is applied or logged depends on its database.
      const wal = `${file}-wal`;
      if (files.has(wal) || !(isPaged(stats) || this.#deps.paths.get(file).cursor?.wal)) return;
      if (!SIDE_NAME.test(file)) await readOne(wal);
    };
    for (const file of files) {
      await readOne(file);
      await pause();
    }
  }

  /** Before anything is read, so that a file past a limit costs nothing. */
  async #checkLimits(
    { request, growths, pause }: Attempt,
    paths: readonly string[],
  ): Promise<Map<string, "count" | "bytes">> {
    const { replica } = this.#deps;
    const directories = new Set<string>();
    for (const file of paths) {
      const at = request.placeAt(file);
      const before = at && replica.files.get(at)?.content;
      growths.delete(file);
      try {
        const stats = at && statPlace(at, directories);
        const count = Number(stats?.isDirectory() === false) - Number(isCounted(before));
        const bytes = (stats?.isFile() ? stats.size : 0) - (before?.size ?? 0);
        const isDatabase = before || SIDE_NAME.test(file) ? belongsToDatabase : isNoDatabase;
        if (count || bytes) growths.set(file, { count, bytes, isDatabase });
      } catch {
        // Its reading fails.
      }
      await pause();
    }
    const { count, bytes } = replica.files.totals();
    const { filesMax, totalBytesMax } = FILE_LIMITS;
    return pastLimits(growths, { count: filesMax - count, bytes: totalBytesMax - bytes });
  }

  async #log(attempt: Attempt): Promise<TakenCut["logged"]> {
    const { replica } = this.#deps;
    const { source, signal } = this.#sending;
    invariant(!this.isSuspending, "nothing is sent while the instance is suspended");
    invariant(attempt.cut.phase === "stable", "FS-4: only one moment of the disk is logged");
    signal.throwIfAborted();
    const held = [...attempt.cut.readings.values()];
    this.#number += 1;
    const publisher = new Publisher(this.#deps, this.#sending, this.#number);
    const sent = new Set<PathReading>();
    for (const reading of held) {
      if (await this.#add(attempt, publisher, reading)) sent.add(reading);
      if (sent.size % 1_000 === 999) this.#limitGarbage();
    }
    await publisher.finish(attempt.request.extra);
    return held.map((reading) => {
      const logged = replica.files.get(reading.at);
      const isOwn = logged?.source === source && logged.index > reading.base;
      if (sent.has(reading) ? !isOwn : (logged?.index ?? 0) !== reading.base)
        throw new Superseded(`the log has refused a change of ${reading.at.file}`);
      return [reading, logged];
    });
  }

  /** @returns false if the log has that content */
  async #add({ spool }: Attempt, to: Publisher, reading: PathReading): Promise<boolean> {
    const { at, base, edits } = reading;
    invariant(reading.kind === "read", "FS-12: a cut is logged whole or not at all");
    const { files } = this.#deps.replica;
    const logged = files.get(at);
    if ((logged?.index ?? 0) !== base) throw new Superseded(`${at.file} has another version`);
    const before = isRegular(logged?.content) ? logged.content : undefined;
    const whole = edits && reading.content && wholeOf(reading.content, edits, before);
    const content = whole ?? reading.content;
    const change = { root: at.root, path: at.path, base };
    const addChunks = async (hashes: Iterable<string>): Promise<void> => {
      for (const hash of hashes) {
        const bytes = spool.chunks.get(hash);
        if (bytes !== undefined) await to.addChunk(hash, spool.get(bytes));
      }
    };
    if (content === undefined || edits === undefined || whole !== undefined) {
      if (isSame(content, logged?.content)) return false;
      await addChunks(chunksOf(content));
      await to.add({ ...change, content: content ?? null });
      return true;
    }
    invariant(isRegular(content), "only a regular file is patched");
    await addChunks(edits.chunks.values());
    const { replica } = this.#deps;
    const deps = { replica, spool, knownBlocks: this.#knownBlocks };
    const parts = partsOf(deps, content, edits, before);
    let isSent = false;
    for (const { patch, bytes, digest } of parts) {
      const isEmpty = patch.chunks.length + patch.ranges.length === 0;
      if (!isSent && isEmpty && isSame({ ...content, digest }, before)) break;
      await to.add({ ...change, content: { ...content, digest }, patch }, bytes);
      isSent = true;
    }
    return isSent;
  }
}

/** FS-12: the rest of such a cut could delete the files whose content has moved into the failed one. */
function refuseFailed({ readings }: Cut<PathReading>, paths: PathStates): void {
  let first: Fault | undefined;
  for (const { at, kind, error } of readings.values()) {
    if (kind !== "failed") continue;
    const cause = error?.message ?? "a program outside the application keeps changing it";
    const fault = { kind: "skipped", path: nameOf(at), cause } as const;
    paths.set(at.file, "fault", fault);
    first ??= fault;
  }
  if (first !== undefined) throw unloggablePath(first);
}

const isNoDatabase = (): boolean => false;
const SIDE_NAME = /-(wal|shm|journal)$/;

const isCounted = (content: FileContent | undefined): boolean =>
  content !== undefined && content.kind !== "directory";

function isSame(a: FileContent | undefined, b: FileContent | undefined): boolean {
  const fields = ["kind", "mode", "mtimeMs", "size", "data", "digest"] as const;
  return fields.every((field) => a?.[field] === b?.[field]);
}

function limitText(limit: "count" | "bytes"): string {
  const { filesMax, totalBytesMax } = FILE_LIMITS;
  return limit === "count"
    ? `the limit of ${filesMax.toLocaleString("en-US")} files is reached`
    : `the files would exceed the limit of ${totalBytesMax / 2 ** 30} GiB`;
}
