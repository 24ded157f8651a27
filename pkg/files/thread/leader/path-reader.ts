/** Gives a cut its reading of one path. */

import { accessSync, constants, type Stats } from "node:fs";
import path from "node:path";
import { systemClock } from "../../../runtime/node/time.ts";
import type { LoggedFile } from "../../../sqlite/file/file-tables.ts";
import { type FileContent, isRegular, nameOf } from "../../../sqlite/format/files.ts";
import { unitOf } from "../../core/cut.ts";
import type { Reading } from "../../core/view.ts";
import { describe, FileImage } from "../../disk/file-image.ts";
import { type Pause, type Stamp, stampOf, statOf } from "../../disk/read-disk.ts";
import { hasRollbackJournal, isApplied } from "../../disk/side-files.ts";
import { FILE_LIMITS } from "../../limits.ts";
import type { MemberDeps } from "../shared/deps.ts";
import { LostDirectory, type Place } from "../shared/directories.ts";
import type { ReadCursor } from "../shared/path-states.ts";
import { compareFile, type FileRead, type FileState, followWal } from "./file-reader.ts";
import { Mappings } from "./mappings.ts";
import { OpenFiles } from "./open-files.ts";
import { type Edits, wholeOf } from "./patches.ts";
import type { Spool } from "./spool.ts";
import type { Stager } from "./stager.ts";

export interface PathReading extends Reading {
  readonly at: Place;
  /** The index of the logged version against which it was read. */
  readonly base: number;
  /** Undefined for a deletion. With `edits`, it lacks its `data`. */
  readonly content: FileContent | undefined;
  readonly edits?: Edits;
  readonly cursor?: ReadCursor | undefined;
  readonly stamp: Stamp;
  readonly error?: Error;
  /** See `PathState.isVolatile`. */
  readonly isVolatile?: boolean;
}

export interface ReadContext {
  readonly readings: ReadonlyMap<string, PathReading>;
  readonly spool: Spool;
  isSuspended(): boolean;
  readonly pause: Pause;
}

export class PathReader {
  readonly openFiles: OpenFiles;
  readonly mappings: Mappings;
  readonly #deps: MemberDeps;
  readonly #stager: Stager | undefined;

  constructor(deps: MemberDeps, stager: Stager | undefined) {
    this.#deps = deps;
    this.#stager = stager;
    this.openFiles = new OpenFiles(() => deps.writers.pids());
    this.mappings = new Mappings(this.openFiles, deps);
  }

  /** A reading that has found nothing yet. */
  blank(
    at: Place,
    stats: Stats | undefined,
    logged = this.#deps.replica.files.get(at),
  ): PathReading {
    return {
      at,
      kind: "read",
      isTorn: false,
      isFollowed: false,
      base: logged?.index ?? 0,
      content: undefined,
      stamp: stampOf(at.file, stats),
    };
  }

  /** @throws ChangedMeanwhile; LostDirectory; Error if the path is unreadable */
  async read(at: Place, stats: Stats | undefined, context: ReadContext): Promise<PathReading> {
    const { paths, replica, record } = this.#deps;
    const logged = replica.files.get(at);
    const blank = this.blank(at, stats, logged);
    if (stats === undefined || isOmitted(at, stats, context)) return blank;
    if (!stats.isFile()) return { ...blank, content: this.#describeOther(at, stats, logged) };
    const { cursor: kept, isEdited, isMapped = false } = paths.get(at.file);
    if (isEdited) {
      paths.set(at.file, "isEdited", undefined);
      paths.set(at.file, "cursor", undefined);
      this.openFiles.forget();
    }
    const isValid = !isEdited && kept?.index === blank.base && kept.inode === stats.ino;
    const cursor = isValid ? kept : undefined;
    const recorded = record.versionAt(at);
    if (!isMapped && recorded?.stamp === blank.stamp.text && recorded.index === blank.base)
      return { ...blank, content: logged?.content, cursor };
    const before = isRegular(logged?.content) ? logged.content : undefined;
    const { content, edits, base, cursor: newer } = context.readings.get(at.file) ?? {};
    const prior: FileState | undefined =
      !isEdited && content && edits && base === blank.base && newer?.inode === stats.ino
        ? { content, edits, cursor: newer }
        : before &&
          cursor && { content: before, edits: { chunks: new Map(), writes: new Map() }, cursor };
    return FileImage.use(at.file, async (image) => {
      const read = { ...context, at, image, logged: before, prior };
      const followed = followWal(read);
      if (followed !== undefined) return { ...blank, ...followed, isFollowed: true };
      const isVolatile = isMapped || (at.file.endsWith("-journal") && image.omitSuperJournal());
      const reading = await this.#compare(blank, read, recorded?.inode === stats.ino);
      // No event would show a write to memory, or a commit between the readings of two journals.
      const isTorn = reading.isTorn || (isVolatile && !context.isSuspended());
      return { ...reading, isTorn, isVolatile };
    });
  }

  /** @param isLogged - the log has this inode under this name */
  async #compare(blank: PathReading, read: FileRead, isLogged: boolean): Promise<PathReading> {
    const { at, image, logged } = read;
    // HO-4: a staged file is logged whole, because the digest of a patch would read all of it again.
    const isStaged =
      !this.#deps.paths.get(at.file).isMapped && this.#stager?.isComplete(image.stats);
    const appender = isStaged ? undefined : this.#appenderOf(at.file, image.stats);
    const startMs = systemClock.monotonicMs();
    const staged = isStaged && !image.cursor ? (this.#stager?.hashesOf(image) ?? []) : [];
    const state = await compareFile(this.#deps, read, appender, staged);
    if (isLogged && logged?.size) this.#timeRead(read, systemClock.monotonicMs() - startMs);
    const hasChanged = stampOf(at.file, statOf(at.file)).text !== blank.stamp.text;
    const reading = { ...blank, isTorn: hasChanged && appender === undefined };
    const edits = isStaged
      ? { ...state.edits, chunks: new Map([...staged.entries(), ...state.edits.chunks]) }
      : state.edits;
    const whole = state.cursor ? undefined : wholeOf(state.content, edits, logged);
    return whole === undefined ? { ...reading, ...state } : { ...reading, content: whole };
  }

  /** A descriptor that is opened and closed between two cuts is not seen, so a small file is read whole. */
  #appenderOf(file: string, { size }: Stats): string | undefined {
    if (this.#stager === undefined || size <= FILE_LIMITS.rereadBytesMax) return undefined;
    const open = this.openFiles.find(file);
    return open?.appends || open?.isSequential ? open.link : undefined;
  }

  #timeRead({ at, image }: FileRead, ms: number): void {
    const isSlow = ms > FILE_LIMITS.slowReadMs && !image.cursor && hasRollbackJournal(at.file);
    const fault = {
      kind: "slow",
      path: nameOf(at),
      cause: `that took ${Math.round(ms)} ms`,
    } as const;
    this.#deps.paths.set(at.file, "slow", isSlow ? fault : undefined);
  }

  #describeOther(at: Place, stats: Stats, logged: LoggedFile | undefined): FileContent {
    const { directories, replica } = this.#deps;
    const content = describe(at.file, stats);
    if (content.kind === "directory") accessSync(at.file, constants.R_OK | constants.X_OK);
    else if (
      logged?.content?.kind === "directory" &&
      !directories.isListed(path.resolve(path.dirname(at.file), content.data)) &&
      replica.files.pathsBelow(at).length > 0
    )
      throw new LostDirectory(nameOf(at), "was replaced by a link");
    return content;
  }
}

/** The side files that the log does not have. */
function isOmitted({ file }: Place, stats: Stats, { readings }: ReadContext): boolean {
  if (unitOf(file) === file) return false;
  if (file.endsWith("-wal") && readings.get(unitOf(file))?.cursor?.wal) return true;
  return isApplied(file, stats);
}
