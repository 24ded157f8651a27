/** Compares one path with the log and the record, and performs the steps that the core plans. */

import { readdirSync, renameSync, type Stats } from "node:fs";
import path from "node:path";
import { InvariantViolation, invariant } from "../../../base/index.ts";
import { messageOf } from "../../../base/message-of.ts";
import { systemClock } from "../../../runtime/node/time.ts";
import { CorruptFiles, type LoggedFile } from "../../../sqlite/file/file-tables.ts";
import { type FileContent, isRegular, nameOf } from "../../../sqlite/format/files.ts";
import { planPath, type Step } from "../../core/plan.ts";
import type { Content, Phase, Version } from "../../core/view.ts";
import { describe, FileImage } from "../../disk/file-image.ts";
import { patchStates, stateOf } from "../../disk/patch-states.ts";
import { ChangedMeanwhile, type Pause, type Stamp, stampOf, statOf } from "../../disk/read-disk.ts";
import { isApplied, isJournal } from "../../disk/side-files.ts";
import { visibleFile } from "../../disk/visible-files.ts";
import {
  type ChunkSource,
  createParents,
  patchContent,
  removeContent,
  setAttributes,
  writeContent,
} from "../../disk/write-disk.ts";
import { FILE_LIMITS } from "../../limits.ts";
import type { MemberDeps, Stay } from "../shared/deps.ts";
import { InvalidName, type Place, statPlace } from "../shared/directories.ts";
import { isRacy, type RecordedFile, type RecordedVersion, writtenAs } from "../shared/record.ts";
import { Superseded } from "../shared/replica-access.ts";

/** A smaller file is replaced at once. */
const IN_PLACE_BYTES_MIN = 64 * 1024;
/** A file that equals neither the log's version nor the recorded one. */
const LOCAL: Content = { data: Symbol("local"), attributes: "" };
/** A file that the record shows to be half patched, or corrupt. */
const UNFINISHED: Content = { data: Symbol("unfinished"), attributes: "" };

/**
 * - `publish`: the caller logs the disk's content.
 * - `later`: the file has changed meanwhile, or a local change must come to rest before it is set aside.
 */
export type Result = "done" | "publish" | "later";

export interface Attempt extends Pick<Stay, "source" | "signal"> {
  readonly phase: Phase;
  readonly pause: Pause;
  /** Sets a local change aside although it is recent. */
  readonly isForced: boolean;
  /** No process of the application can have a file open. */
  readonly isAlone: boolean;
}

/** What is known of a path before any step. */
interface Found {
  readonly at: Place;
  readonly stats: Stats | undefined;
  readonly stamp: Stamp;
  readonly disk: Content | undefined;
  readonly logged: LoggedFile | undefined;
  readonly recorded: (RecordedFile & { readonly isInHistory: boolean }) | undefined;
}

/** An error of the path becomes its fault. @throws if the attempt is aborted or superseded */
export async function reconcile(deps: MemberDeps, at: Place, attempt: Attempt): Promise<Result> {
  const { paths, progress, record, replica, setAside } = deps;
  invariant(replica.isInSnapshot, "FS-4: a pass gives the disk the files of one cut");
  const readMs = systemClock.wallMs();
  let steps: readonly Step[] = [];
  try {
    paths.set(at.file, "fault", undefined);
    const found = await inspect(deps, at, attempt.pause).catch((error: unknown) => {
      const isLocal =
        attempt.phase === "idle" || (attempt.phase === "starting" && !at.listed.isTrusted);
      if (!(error instanceof InvalidName && isLocal)) throw error;
      moveInvalidNamesAside(deps, at);
      return inspect(deps, at, attempt.pause);
    });
    const { logged, stamp } = found;
    steps = plan(deps, found, attempt);
    if (steps.includes("keep logged") && logged?.content && logged.content.kind !== "directory")
      await setAside.keep(at, logged.content, chunkSource(deps, at, logged.content, attempt.pause));
    if (steps.includes("publish")) return "publish";
    // A program on an idle member may still be writing the file.
    const isRecent = Math.abs(readMs - stamp.changedMs) < FILE_LIMITS.racyMs;
    if (steps.includes("set aside") && attempt.phase === "idle" && isRecent && !attempt.isForced)
      return "later";
    const needsRecheck = recordedStamp(found.recorded) !== stamp.text && isRacy(stamp, readMs);
    let written = logged && writtenAs(logged, stamp, { needsRecheck });
    if (steps.includes("write")) {
      await write(deps, found, steps.includes("set aside"), attempt);
      written = logged && versionAfterWrite(at.file, logged);
    }
    if (steps.includes("record")) record.atOnce(() => record.set(at, written));
    return "done";
  } catch (error) {
    const isOfPass = error instanceof Superseded || error instanceof InvariantViolation;
    if (isOfPass || attempt.signal.aborted) throw error;
    replica.throwIfClosed();
    if (error instanceof ChangedMeanwhile) return "later";
    const isCorrupt = error instanceof CorruptFiles;
    if (isCorrupt) deps.host.reportCorruption(error.message);
    const kind = isCorrupt || steps.includes("write") ? "unwritable" : "skipped";
    const fault = { kind, path: nameOf(at), cause: messageOf(error) } as const;
    paths.set(at.file, "fault", isCorrupt ? { ...fault, isCorrupt } : fault);
    return "done";
  } finally {
    progress.transfer = null;
  }
}

/** The file has the log's time, which any other write changes. An unmount may have exposed another. */
function versionAfterWrite(file: string, logged: LoggedFile): RecordedVersion {
  const { content } = logged;
  const stats = content && statOf(file);
  const isWritten =
    stats?.size === content?.size && Math.round(stats?.mtimeMs ?? 0) === content?.mtimeMs;
  const needsRecheck = stats?.isFile() === true && !isWritten;
  return writtenAs(logged, stampOf(file, stats), { needsRecheck });
}

export function chunkSource(
  { replica, progress }: MemberDeps,
  at: Place,
  content: FileContent,
  pause: Pause,
): ChunkSource {
  let doneBytes = 0;
  return async (number) => {
    if (number > 0) await pause();
    const bytes = replica.files.readChunk(content, number);
    doneBytes += bytes.length;
    progress.transfer = { path: nameOf(at), doneBytes, totalBytes: content.size };
    return bytes;
  };
}

/** A file is read only to see whether it equals the log's version or the recorded one. */
async function inspect(deps: MemberDeps, at: Place, pause: Pause): Promise<Found> {
  const { replica, record, powerLoss } = deps;
  const logged = visibleFile(replica.files, at);
  const known = record.get(at);
  const recorded = known && {
    ...known,
    isInHistory: replica.files.lastIndexOf(known.source) >= known.index,
  };
  const any = statPlace(at);
  const stats = any && isApplied(at.file, any) ? undefined : any;
  const stamp = stampOf(at.file, stats);
  const found = (disk?: Content): Found => ({ at, stats, stamp, disk, logged, recorded });
  if (!stats?.isFile()) return found(stats && contentOf(describe(at.file, stats)));
  const hasStamp = recordedStamp(recorded) === stamp.text && powerLoss.trustsStamp(stats.ctimeMs);
  if (hasStamp && recordedContent(recorded)) return found(recordedContent(recorded));
  const { mode, mtimeMs } = describe(at.file, stats);
  return FileImage.use(at.file, async (image) => {
    const has = async (one: FileContent | undefined): Promise<boolean> =>
      isRegular(one) && one.size === image.size && image.beginsWith(one, pause);
    for (const one of [logged?.content, recorded?.state === "written" && recorded.content])
      if (one && (await has(one))) return found(contentOf({ ...one, mode, mtimeMs }));
    const isUnfinished =
      recorded?.state === "overwriting" &&
      ((await has(recorded.former)) || recorded.states.includes(await stateOf(image, pause)));
    return found(isUnfinished ? UNFINISHED : LOCAL);
  });
}

function plan(
  { powerLoss }: MemberDeps,
  found: Found,
  { phase, source }: Attempt,
): readonly Step[] {
  const { at, stats, disk, logged, recorded } = found;
  // FS-5: a link in place of a directory is no edit.
  const hidesFiles = logged?.content?.kind === "directory" && !stats?.isDirectory();
  const before = recordedContent(recorded);
  const steps = planPath({
    phase,
    logged: logged && {
      ...versionOf(logged, contentOf(logged.content)),
      isOwn: logged.source === source,
    },
    recorded: recorded && { ...versionOf(recorded, before), isInHistory: recorded.isInHistory },
    disk,
    isTrusted: at.listed.isTrusted && powerLoss.trustsChange(stats?.ctimeMs ?? 0) && !hidesFiles,
  });
  // A release may ship an empty directory, which the application needs.
  if (stats?.isDirectory() && !logged?.content && !before && steps.includes("write"))
    return phase === "starting" ? ["publish"] : [];
  // A journal has left with its database if that was set aside, and holds nothing otherwise.
  return isJournal(at.file) ? steps.filter((step) => step !== "set aside") : steps;
}

async function write(
  deps: MemberDeps,
  found: Found,
  setsAside: boolean,
  { phase, pause, signal, isAlone }: Attempt,
): Promise<void> {
  const { record, replica, powerLoss } = deps;
  const { at, stats, stamp, disk, logged, recorded } = found;
  const { file } = at;
  const content = logged?.content;
  const isObsolete = recorded?.isInHistory && disk?.data === recordedContent(recorded)?.data;
  const hasData = disk?.data === contentOf(content)?.data;
  invariant(phase !== "seeding", "a member that supplies its files changes none");
  invariant(
    setsAside || isObsolete || hasData || disk === undefined || isJournal(file),
    "FS-1: content is replaced only if the log has, or has had, it",
  );
  const beforeReplace = (): void => {
    signal.throwIfAborted();
    if (stampOf(file, disk && statPlace(at)).text !== stamp.text || (!disk && isTaken(at)))
      throw new ChangedMeanwhile();
    // At a start, its replicated files have been removed, so what it still has is local.
    const isInTheWay = (): boolean =>
      phase === "starting" && content?.kind !== "directory" && readdirSync(file).length > 0;
    if (stats?.isDirectory() ? content && isInTheWay() : setsAside) moveAside(deps, at);
  };
  if (logged === undefined || content === undefined || hasData) {
    beforeReplace();
    if (content !== undefined) setAttributes(file, content);
    else if (disk !== undefined) removeContent(file);
    return;
  }
  powerLoss.forgetStop();
  const isPatchable = isAlone && isObsolete && canPatch(found, content);
  if (isPatchable && recorded.state === "written" && recorded.content) {
    const writes = () => replica.files.writesSince(content, recorded.index);
    // If the disk is corrupt, the whole file repairs it. If the replica is, that write fails.
    const states = await patchStates(file, recorded.content, content, writes(), pause);
    if (states !== undefined) {
      beforeReplace();
      record.markOverwriting(at, logged, states, recorded.content);
      return patchContent(file, content, writes(), pause);
    }
    reportMismatch(deps, at);
  }
  createParents(at.listed.absolute, at.path);
  const chunkOf = chunkSource(deps, at, content, pause);
  const beforeOverwrite = (): void => record.markOverwriting(at, logged, [], undefined);
  await writeContent(file, content, chunkOf, { beforeReplace, beforeOverwrite });
}

export function reportMismatch({ host }: MemberDeps, at: Place): void {
  const text = `[files] ${nameOf(at)} does not match its digest, and is written again from the replica`;
  host.log("warn", "file_corrupt", text);
}

function isTaken(at: Place): boolean {
  const stats = statPlace(at);
  return stats !== undefined && !isApplied(at.file, stats);
}

/** The file itself must be a version from which the log's was patched, and have no other name. */
function canPatch({ at, stats, recorded }: Found, { pieces, size }: FileContent): boolean {
  return (
    (recorded?.index ?? 0) >= (pieces?.baseIndex ?? Infinity) &&
    size >= IN_PLACE_BYTES_MIN &&
    stats?.nlink === 1 &&
    (stats.mode & 0o200) !== 0 &&
    !statOf(`${at.file}-wal`)?.size
  );
}

function moveAside({ setAside, host }: MemberDeps, at: Place): void {
  const target = setAside.move(at, at.file);
  const text = `[files] ${nameOf(at)} had content that the log lacks, and was moved to ${target}`;
  host.log("warn", "file_set_aside", text);
}

/** FS-12: such a file, as from an archive, has ended the last instance, and must not refuse the next. */
function moveInvalidNamesAside(deps: MemberDeps, at: Place): void {
  const { dir, base } = path.parse(at.file);
  for (const name of readdirSync(dir, "buffer").filter((one) => `${one}` === base)) {
    renameSync(Buffer.concat([Buffer.from(`${dir}/`), name]), at.file);
    moveAside(deps, at);
  }
}

function versionOf(
  { source, index }: LoggedFile | RecordedFile,
  content: Content | undefined,
): Version {
  return { version: `${source} ${index}`, content };
}

function recordedStamp(recorded: RecordedFile | undefined): string | undefined {
  return recorded?.state === "overwriting" ? undefined : recorded?.stamp;
}

function recordedContent(recorded: RecordedFile | undefined): Content | undefined {
  return recorded && (recorded.state === "written" ? contentOf(recorded.content) : UNFINISHED);
}

function contentOf(content: FileContent | undefined): Content | undefined {
  if (content === undefined) return undefined;
  const { kind, digest, data, mode, mtimeMs } = content;
  return {
    data: `${kind === "database" ? "file" : kind} ${digest ?? data}`,
    attributes: `${mode} ${mtimeMs}`,
  };
}
