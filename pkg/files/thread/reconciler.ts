/** Compares one path with the log and the record, and performs the steps that the core plans. */

import { readdirSync, rmSync, type Stats } from "node:fs";
import path from "node:path";
import { lowDiskReason } from "../../replication/core/disk-conditions.js";
import { ReplicationError } from "../../replication/errors.js";
import { codeOf } from "../../runtime/node/system-error.js";
import { freeBytes } from "../../runtime/node/volume.js";
import type { LoggedFile, LoggedFiles } from "../../sqlite/file/file-tables.js";
import type { FileContent, FilePath } from "../../sqlite/format/files.js";
import { planPath, type Step } from "../core/plan.js";
import type { Content, Phase, Version } from "../core/view.js";
import {
  ChangedMeanwhile,
  type Found,
  isDatabase,
  type Pause,
  readContent,
  SIDE_FILES,
  type Stamp,
  stampOf,
  statOf,
} from "../disk/read-disk.js";
import type { SetAside } from "../disk/set-aside.js";
import {
  type ChunkSource,
  createParents,
  isReachable,
  removeContent,
  setAttributes,
  writeContent,
} from "../disk/write-disk.js";
import { FILE_LIMITS } from "../limits.js";
import type { Fault, FilesHost, Transfer } from "../protocol.js";
import type { PowerLoss } from "./power-loss.js";
import type { Publisher } from "./publisher.js";
import type { FileRecord, RecordedFile } from "./record.js";
import type { ReplicaAccess } from "./replica-access.js";
import type { Root } from "./root.js";

export interface Place extends FilePath {
  readonly listed: Root;
  readonly file: string;
}

/**
 * - `recheck`: it is done, but its stamp does not stand for its content yet.
 * - `later`: a local change must come to rest before it is set aside.
 * - `again`: the file or the log changed meanwhile.
 */
export type Result = "done" | "recheck" | "later" | "again" | Failure;

interface Failure {
  readonly kind: Fault["kind"];
  readonly error: Error;
}

export interface Attempt {
  readonly phase: Phase;
  readonly publisher: Publisher;
  readonly pause: Pause;
  /** Sets a local change aside although it is recent. */
  readonly isForced: boolean;
  /** Called once, at the latest when the publisher is flushed. */
  onResult(result: Result): void;
}

export interface ReconcilerDeps {
  readonly host: Pick<FilesHost, "log">;
  readonly replica: ReplicaAccess;
  readonly record: FileRecord;
  readonly setAside: SetAside;
  readonly powerLoss: PowerLoss;
  /** For the copies of other databases. It is on the volume of the log. */
  readonly temporaryDir: string;
  readonly reserveBytes: number;
}

/** The disk's side of a path. */
interface Local {
  readonly stats: Stats | undefined;
  readonly found: Found | undefined;
  readonly stamp: Stamp;
}

export class Reconciler {
  transfer: Transfer | null = null;
  readonly #deps: ReconcilerDeps;
  #copies = 0;

  constructor(deps: ReconcilerDeps) {
    this.#deps = deps;
  }

  /** True if the disk, the record and the log agree, as far as that is known without a read. */
  isCurrent(at: Place, stats: Stats | undefined, files: LoggedFiles): boolean {
    const [recorded, logged] = [this.#deps.record.get(at), files.get(at)];
    if (recorded === undefined) return stats === undefined && logged === undefined;
    return (
      versionOf(recorded).version === (logged && versionOf(logged).version) &&
      recorded.content?.kind === logged?.content?.kind &&
      this.#hasStamp(at, stats, recorded)
    );
  }

  /** True if the disk is as the record has it. */
  isRecorded(at: Place, stats: Stats | undefined): boolean {
    const recorded = this.#deps.record.get(at);
    return recorded === undefined ? stats === undefined : this.#hasStamp(at, stats, recorded);
  }

  /** @throws only what `pause` and the publisher throw when they are aborted */
  async reconcile(at: Place, attempt: Attempt): Promise<void> {
    const copy = this.newCopy();
    let kind: Fault["kind"] = "skipped";
    let local: Local | undefined;
    try {
      local = await this.#read(at, copy, attempt);
      const { steps, logged } = await this.#plan(at, local, attempt);
      if (steps.includes("publish")) return await this.#publish(at, local, logged, steps, attempt);
      if (steps.includes("set aside") && mustWait(local, attempt)) return attempt.onResult("later");
      if (steps.includes("write")) kind = "unwritable";
      const stamp = steps.includes("write")
        ? await this.#write(at, local, logged?.content, steps, attempt)
        : local.stamp;
      attempt.onResult(steps.includes("record") ? this.#record(at, logged, stamp) : "done");
    } catch (error) {
      await attempt.pause();
      attempt.onResult(
        error instanceof ChangedMeanwhile ? "again" : { kind, error: error as Error },
      );
    } finally {
      this.transfer = null;
      if (local === undefined || local.found?.bytesIn === copy) rmSync(copy, { force: true });
    }
  }

  /** A name for the copy of a database. */
  newCopy(): string {
    this.#copies += 1;
    return path.join(this.#deps.temporaryDir, `${this.#copies}.db`);
  }

  chunkSource(pause: Pause, onChunk?: (bytes: number) => void): ChunkSource {
    return async (hash) => {
      await pause();
      const bytes = (await this.#deps.replica.get()).chunk(hash);
      onChunk?.(bytes?.length ?? 0);
      return bytes;
    };
  }

  /** @throws Error if a file of this size cannot be logged in place of `logged` */
  checkLimits(
    size: number,
    logged: FileContent | undefined,
    files: LoggedFiles,
    to: Publisher,
  ): void {
    const { temporaryDir, reserveBytes } = this.#deps;
    const { filesMax, totalBytesMax, spaceFactor, fullDiskBytes } = FILE_LIMITS;
    const growth = size - (logged?.size ?? 0);
    const { count, bytes } = files.totals();
    const queued = to.queued.filter(({ base, content }) => base === 0 && content !== null);
    const queuedBytes = queued.reduce((sum, { content }) => sum + (content?.size ?? 0), 0);
    if (logged === undefined && count + queued.length >= filesMax)
      throw new Error(`the limit of ${filesMax.toLocaleString("en-US")} files is reached`);
    if (growth > 0 && bytes + queuedBytes + growth > totalBytesMax)
      throw new Error(`the files would exceed the limit of ${totalBytesMax / 2 ** 30} GiB`);
    if (growth <= 0) return;
    const spareBytes = freeBytes(temporaryDir) - reserveBytes;
    if (spaceFactor * growth <= spareBytes) return;
    if (spareBytes < fullDiskBytes) throw new ReplicationError("OVERLOADED", lowDiskReason(true));
    throw new Error(`the data directory needs free space of ${spaceFactor} times its size`);
  }

  #hasStamp(at: Place, stats: Stats | undefined, { stamp, content }: RecordedFile): boolean {
    return (
      stamp === stampOf(at.file, stats, content?.kind === "database").text &&
      (stats === undefined || this.#deps.powerLoss.trustsStamp(stats.ctimeMs))
    );
  }

  async #read(at: Place, copy: string, { phase, pause, publisher }: Attempt): Promise<Local> {
    const { record, replica } = this.#deps;
    const stats = isReachable(at.listed.absolute, at.path) ? statOf(at.file) : undefined;
    const recorded = record.get(at);
    const [plain, withWal] = [stampOf(at.file, stats, false), stampOf(at.file, stats, true)];
    const local = (found: Found | undefined): Local => {
      return { stats, found, stamp: found?.content.kind === "database" ? withWal : plain };
    };
    if (stats === undefined) return local(undefined);
    if (recorded?.content !== undefined && this.#hasStamp(at, stats, recorded))
      return local({ content: recorded.content, bytesIn: at.file });
    const files = await replica.get();
    const logged = files.get(at)?.content;
    // A file past a limit would otherwise be read at every scan.
    if (phase === "running" && stats.size > FILE_LIMITS.awaitedBytesMax)
      this.checkLimits(stats.size, logged, files, publisher);
    const known = phase === "running" ? [] : [logged, recorded?.content];
    const found = await readContent(at.file, stats, { copy, known, pause });
    // A pause may have published a newer state of this path.
    if (record.get(at)?.index === recorded?.index) return local(found);
    throw new ChangedMeanwhile();
  }

  async #plan(
    at: Place,
    { stats, found }: Local,
    { phase, publisher }: Attempt,
  ): Promise<{ readonly steps: readonly Step[]; readonly logged: LoggedFile | undefined }> {
    const { replica, record, powerLoss } = this.#deps;
    const files = await replica.get();
    const logged = visibleFile(files, at);
    const recorded = record.get(at);
    const steps = planPath({
      phase,
      logged: logged && { ...versionOf(logged), isOwn: logged.source === publisher.source },
      recorded: recorded && { ...versionOf(recorded), isInHistory: files.includes(recorded) },
      disk: contentOf(found?.content),
      isTrusted: at.listed.isTrusted && powerLoss.trustsChange(stats?.ctimeMs ?? 0),
    });
    // A release may ship an empty directory, which the application needs.
    const isNewDirectory = stats?.isDirectory() && !logged?.content && !recorded?.content;
    return { logged, steps: isNewDirectory && steps.includes("write") ? [] : steps };
  }

  async #publish(
    at: Place,
    { found, stamp }: Local,
    logged: LoggedFile | undefined,
    steps: readonly Step[],
    { publisher, pause, onResult }: Attempt,
  ): Promise<void> {
    const { replica, setAside } = this.#deps;
    const content = found?.content;
    // FS-5: the files of an unmounted volume have not been deleted.
    if (!at.listed.isInPlace) return onResult("done");
    if (content !== undefined && content.kind !== "directory")
      this.checkLimits(content.size, logged?.content, await replica.get(), publisher);
    if (steps.includes("keep logged") && logged?.content && logged.content.kind !== "directory")
      await setAside.keep(at, logged.content, this.chunkSource(pause));
    const onProgress = (doneBytes: number): void => {
      this.transfer = { path: nameOf(at), doneBytes, totalBytes: content?.size ?? 0 };
    };
    await publisher.add(
      { root: at.root, path: at.path, base: logged?.index ?? 0, content: content ?? null },
      { file: found?.bytesIn ?? at.file, pause, onProgress },
      (index) => {
        if (index instanceof Error) onResult({ kind: "skipped", error: index });
        else if (index === 0) onResult("again");
        else onResult(this.#record(at, { index, source: publisher.source, content }, stamp));
      },
    );
  }

  /** @returns the stamp of what it has written */
  async #write(
    at: Place,
    { stats, found, stamp }: Local,
    content: FileContent | undefined,
    steps: readonly Step[],
    { pause, phase }: Attempt,
  ): Promise<Stamp> {
    const { file } = at;
    const before = found?.content;
    // At a start, its replicated files have been removed, so what it still has is local.
    const isInTheWay = (): boolean =>
      phase === "starting" && content?.kind !== "directory" && readdirSync(file).length > 0;
    const beforeReplace = (): void => {
      const now = isReachable(at.listed.absolute, at.path) ? statOf(file) : undefined;
      if (stampOf(file, now, before?.kind === "database").text !== stamp.text)
        throw new ChangedMeanwhile();
      if (stats?.isDirectory() ? content && isInTheWay() : steps.includes("set aside"))
        this.#setAside(at, stats);
    };
    if (content === undefined) {
      beforeReplace();
      if (before !== undefined) removeContent(file, before.kind);
    } else if (before !== undefined && contentOf(before)?.data === contentOf(content)?.data) {
      beforeReplace();
      setAttributesIfPermitted(file, content);
    } else {
      let doneBytes = 0;
      const chunkOf = this.chunkSource(pause, (bytes) => {
        doneBytes += bytes;
        this.transfer = { path: nameOf(at), doneBytes, totalBytes: content.size };
      });
      this.#deps.powerLoss.forgetStop();
      createParents(at.listed.absolute, at.path);
      await writeContent(file, content, chunkOf, { beforeReplace });
    }
    return stampOf(file, content && statOf(file), content?.kind === "database");
  }

  #setAside(at: Place, stats: Stats | undefined): void {
    const target = this.#deps.setAside.move(at, at.file, isDatabase(at.file, stats));
    const text = `[files] ${nameOf(at)} had content that the log lacks, and was moved to ${target}`;
    this.#deps.host.log("warn", "file_set_aside", text);
  }

  #record(at: Place, logged: LoggedFile | undefined, { text, isRacy }: Stamp): Result {
    try {
      this.#deps.record.set(at, logged && { ...logged, stamp: isRacy ? "" : text });
      return isRacy ? "recheck" : "done";
    } catch {
      // Without a record, the next scan compares the content.
      return "done";
    }
  }
}

export function nameOf({ root, path: relative }: FilePath): string {
  return relative === "" ? root : `${root.replace(/\/$/, "")}/${relative}`;
}

/** The application can use a file with the right content that is read-only, or another user's. */
function setAttributesIfPermitted(file: string, content: FileContent): void {
  try {
    setAttributes(file, content);
  } catch (error) {
    if (codeOf(error) !== "EROFS" && codeOf(error) !== "EPERM") throw error;
  }
}

/** A program on an idle member may still be writing the file. */
function mustWait({ stamp }: Local, { phase, isForced }: Attempt): boolean {
  return phase === "idle" && stamp.isRacy && !isForced;
}

/**
 * A crash or a union can leave a path below a file in the log. No disk can have both. A WAL file that
 * has outlived its database is logged as a plain file, and must not appear beside a new one.
 */
export function visibleFile(files: LoggedFiles, at: FilePath): LoggedFile | undefined {
  const logged = files.get(at);
  const names = logged?.content === undefined || at.path === "" ? [] : at.path.split("/");
  const isHidden = names.some((_, count) => {
    const parent = files.get({ root: at.root, path: names.slice(0, count).join("/") })?.content;
    return parent !== undefined && parent.kind !== "directory";
  });
  const suffix = SIDE_FILES.find((one) => at.path.endsWith(one));
  const main = suffix && files.get({ root: at.root, path: at.path.slice(0, -suffix.length) });
  const isSideFile = main ? main.content?.kind === "database" : false;
  return logged && (isHidden || isSideFile) ? { ...logged, content: undefined } : logged;
}

function versionOf({ source, index, content }: LoggedFile | RecordedFile): Version {
  return { version: `${source} ${index}`, content: contentOf(content) };
}

function contentOf(content: FileContent | undefined): Content | undefined {
  if (content === undefined) return undefined;
  const { kind, data, mode, mtimeMs } = content;
  return { data: `${kind} ${data}`, attributes: `${mode} ${mtimeMs}` };
}
