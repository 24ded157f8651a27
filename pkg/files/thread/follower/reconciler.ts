/** Compares one path with the log and the record, and performs the steps that the core plans. */

import { readdirSync, renameSync, type Stats } from "node:fs";
import path from "node:path";
import { invariant } from "../../../base/index.ts";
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
import { doubted, NO_VERSION, type RecordedFile, stampToRecord } from "../shared/record.ts";
import { Superseded } from "../shared/replica-access.ts";

/** A smaller file is replaced at once. */
const IN_PLACE_BYTES_MIN = 64 * 1024;
/** The `data` of a file that equals no version. */
const LOCAL = "local";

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
  readonly disk: FileContent | undefined;
  readonly logged: LoggedFile | undefined;
  readonly recorded: (RecordedFile & { readonly isInHistory: boolean }) | undefined;
}

/** Call in a snapshot of the replica. @throws only if the attempt is aborted or superseded */
export async function reconcile(deps: MemberDeps, at: Place, attempt: Attempt): Promise<Result> {
  const { faults, progress, record, setAside } = deps;
  const readMs = systemClock.wallMs();
  let steps: readonly Step[] = [];
  try {
    faults.delete(at.file);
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
    let text = found.recorded?.stamp === stamp.text ? stamp.text : stampToRecord(stamp, readMs);
    if (steps.includes("write")) {
      await write(deps, found, steps.includes("set aside"), attempt);
      text = stampAfterWrite(at.file, logged?.content);
    }
    if (steps.includes("record"))
      record.atOnce(() => record.set(at, logged && { ...logged, stamp: text }));
    return "done";
  } catch (error) {
    if (error instanceof Superseded || attempt.signal.aborted) throw error;
    deps.replica.throwIfClosed();
    if (error instanceof ChangedMeanwhile) return "later";
    const isCorrupt = error instanceof CorruptFiles;
    if (isCorrupt) deps.host.reportCorruption(error.message);
    const kind = isCorrupt || steps.includes("write") ? "unwritable" : "skipped";
    const fault = { kind, path: nameOf(at), cause: messageOf(error) } as const;
    faults.set(at.file, isCorrupt ? { ...fault, isCorrupt } : fault);
    return "done";
  } finally {
    progress.transfer = null;
  }
}

/** The file has the log's time, which any other write changes. An unmount may have exposed another. */
function stampAfterWrite(file: string, content: FileContent | undefined): string {
  const stats = content && statOf(file);
  const { text } = stampOf(file, stats);
  const isWritten =
    stats?.size === content?.size && Math.round(stats?.mtimeMs ?? 0) === content?.mtimeMs;
  return stats?.isFile() && !isWritten ? doubted(text) : text;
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
  const found = (disk?: FileContent): Found => ({ at, stats, stamp, disk, logged, recorded });
  if (!stats?.isFile()) return found(stats && describe(at.file, stats));
  const hasStamp = recorded?.stamp === stamp.text && powerLoss.trustsStamp(stats.ctimeMs);
  if (recorded?.content && hasStamp) return found(recorded.content);
  const { mode, mtimeMs, ...rest } = describe(at.file, stats);
  return FileImage.use(at.file, async (image) => {
    const has = async (one: FileContent | undefined): Promise<boolean> =>
      isRegular(one) && one.size === image.size && image.beginsWith(one, pause);
    for (const one of [logged?.content, recorded?.states ? undefined : recorded?.content])
      if (one && (await has(one))) return found({ ...one, mode, mtimeMs });
    if (await has(recorded?.former)) return found(recorded?.content);
    if (recorded?.states?.includes(await stateOf(image, pause))) return found(recorded.content);
    return found({ ...rest, mode, mtimeMs, data: LOCAL });
  });
}

function plan(
  { powerLoss }: MemberDeps,
  found: Found,
  { phase, source }: Attempt,
): readonly Step[] {
  const { at, stats, disk, logged, recorded } = found;
  // FS-5: a link in place of a directory is no edit.
  const hidesFiles = logged?.content?.kind === "directory" && disk?.kind !== "directory";
  const steps = planPath({
    phase,
    logged: logged && { ...versionOf(logged), isOwn: logged.source === source },
    recorded: recorded && { ...versionOf(recorded), isInHistory: recorded.isInHistory },
    disk: contentOf(disk),
    isTrusted: at.listed.isTrusted && powerLoss.trustsChange(stats?.ctimeMs ?? 0) && !hidesFiles,
  });
  // A release may ship an empty directory, which the application needs.
  if (stats?.isDirectory() && !logged?.content && !recorded?.content && steps.includes("write"))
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
  const isObsolete = recorded?.isInHistory && dataOf(disk) === dataOf(recorded.content);
  const hasData = dataOf(disk) === dataOf(content);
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
  if (content === undefined || hasData) {
    beforeReplace();
    if (content !== undefined) setAttributes(file, content);
    else if (disk !== undefined) removeContent(file);
    return;
  }
  const beforeOverwrite = (states: readonly number[] = [], former?: FileContent): void => {
    const { index, source } = logged as LoggedFile;
    // With an earlier index, so that it never counts as an edit of the log's version.
    record.set(at, { index: index - 1, source, content: NO_VERSION, stamp: "", states, former });
  };
  powerLoss.forgetStop();
  if (isAlone && isObsolete && recorded.content && canPatch(found, content)) {
    const writes = () => replica.files.writesSince(content, recorded.index);
    // If the disk is corrupt, the whole file repairs it. If the replica is, that write fails.
    const states = await patchStates(file, recorded.content, content, writes(), pause);
    if (states !== undefined) {
      beforeReplace();
      beforeOverwrite(states, recorded.content);
      return patchContent(file, content, writes(), pause);
    }
    reportMismatch(deps, at);
  }
  createParents(at.listed.absolute, at.path);
  const chunkOf = chunkSource(deps, at, content, pause);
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
function canPatch({ at, stats, disk, recorded }: Found, { pieces, size }: FileContent): boolean {
  return (
    (recorded?.index ?? 0) >= (pieces?.baseIndex ?? Infinity) &&
    size >= IN_PLACE_BYTES_MIN &&
    disk?.data !== NO_VERSION.data &&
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

function versionOf({ source, index, content }: LoggedFile | RecordedFile): Version {
  return { version: `${source} ${index}`, content: contentOf(content) };
}

function dataOf(content: FileContent | undefined): string | undefined {
  const kind = content?.kind === "database" ? "file" : content?.kind;
  return content && `${kind} ${content.digest ?? content.data}`;
}

function contentOf(content: FileContent | undefined): Content | undefined {
  return (
    content && { data: `${dataOf(content)}`, attributes: `${content.mode} ${content.mtimeMs}` }
  );
}
