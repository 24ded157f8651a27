/** Finds the changes of a running instance that gave no event, beside the cuts. */

import { systemClock } from "../../../runtime/node/time.ts";
import { chunkCount } from "../../../sqlite/format/file-digest.ts";
import { type FileContent, isRegular, nameOf } from "../../../sqlite/format/files.ts";
import { FileImage } from "../../disk/file-image.ts";
import { type Pause, type Stamp, stampOf, statOf } from "../../disk/read-disk.ts";
import { FILE_LIMITS } from "../../limits.ts";
import type { Changes } from "../shared/changes.ts";
import type { MemberDeps } from "../shared/deps.ts";
import type { Place } from "../shared/directories.ts";
import { isRacy, type RecordedVersion, writtenAs } from "../shared/record.ts";

export interface ScannerDeps extends MemberDeps {
  readonly changes: Changes;
  readonly pause: Pause;
  /** Resolves when every earlier change that gave an event is in a committed cut. */
  barrier(): Promise<void>;
}

/** A file whose bytes differed from the logged version with this index. */
interface Difference {
  readonly at: Place;
  readonly index: number;
  readonly stamp: Stamp;
}

interface Scan {
  readonly differences: Difference[];
  /** How many more chunks it may compare, of files whose stamp is unchanged. */
  budget: number;
  /** How many such files it has visited. */
  visited: number;
}

export class Scanner {
  readonly #deps: ScannerDeps;
  /** Where the next comparison within the budget begins. Each scan visits the files in the same order. */
  #next = { file: 0, chunk: 0 };

  constructor(deps: ScannerDeps) {
    this.#deps = deps;
  }

  async scan(): Promise<void> {
    const { changes, directories, pause } = this.#deps;
    const scan: Scan = { differences: [], budget: FILE_LIMITS.comparedChunksMax, visited: 0 };
    let missed: readonly Difference[] = [];
    try {
      for (const { absolute } of directories.active)
        await changes.scan(absolute, pause, {
          onDiffers: (at) => this.#verify(at, scan),
          onCurrent: (at) => this.#sample(at, scan),
        });
      if (this.#next.file >= scan.visited) this.#next = { file: 0, chunk: 0 };
      if (scan.differences.length === 0) return;
      // Usually the event of such a change is on its way, and that cut logs the file.
      await this.#deps.barrier();
      missed = scan.differences.filter((one) => this.#isUnchanged(one));
    } finally {
      for (const one of scan.differences) this.#readAgain(one);
    }
    for (const { at } of missed) this.#countMissed(at);
  }

  /** A file whose stamp is in doubt is read here, where it delays no cut. */
  async #verify(at: Place, { differences }: Scan): Promise<void> {
    const { changes, paths, pause, record } = this.#deps;
    const recorded = record.versionAt(at);
    const { cursor } = paths.get(at.file);
    if (paths.pendingSinceMs(at.file) !== undefined && !cursor?.appender) return;
    const readMs = systemClock.wallMs();
    // The comparison of a busy database would fail, and make the next cut read it whole.
    const isBusy = (): boolean =>
      cursor?.wal !== undefined &&
      readMs - stampOf(at.file, statOf(at.file)).changedMs < FILE_LIMITS.racyMs;
    const content = recorded?.content;
    if (recorded === undefined || !isRegular(content) || isBusy()) return changes.report(at.file);
    const found = await FileImage.use(at.file, async (image) => {
      const stamp = stampOf(at.file, image.stats);
      const hasSize = image.size === content.size;
      const hasBytes = (hasSize || !cursor?.wal) && (await image.beginsWith(content, pause));
      return { stamp, hasBytes, isEqual: hasBytes && hasSize && hasAttributes(image, content) };
    }).catch(() => undefined);
    const compared = found && { at, index: recorded.index, stamp: found.stamp };
    if (compared && !found.hasBytes && !isBusy()) differences.push(compared);
    else if (!compared || !found.isEqual || !this.#isUnchanged(compared)) changes.report(at.file);
    else if (!paths.get(at.file).isMapped)
      this.#record(at, recorded, found.stamp, isRacy(found.stamp, readMs));
  }

  /** A write to a page that is mapped and already dirty changes no stamp, and neither does a failing disk. */
  async #sample(at: Place, scan: Scan): Promise<void> {
    const { pause, record, replica } = this.#deps;
    const next = this.#next;
    scan.visited += 1;
    if (scan.visited - 1 !== next.file || scan.budget <= 0) return;
    const { index = 0, content } = record.versionAt(at) ?? {};
    const compare = async (image: FileImage, logged: FileContent): Promise<boolean> => {
      const compared = { at, index, stamp: stampOf(at.file, image.stats) };
      for (; next.chunk < chunkCount(logged.size); next.chunk += 1) {
        if (scan.budget-- <= 0) return false;
        await pause();
        if (!this.#isUnchanged(compared)) break;
        if (image.read(next.chunk).equals(replica.files.readChunk(logged, next.chunk))) continue;
        scan.differences.push(compared);
        break;
      }
      return true;
    };
    // A file that has gone meanwhile has an event, and the replica reports its own corruption.
    const isDone =
      !isRegular(content) ||
      (await FileImage.use(at.file, (image) => compare(image, content)).catch(() => true));
    if (isDone) this.#next = { file: next.file + 1, chunk: 0 };
  }

  /** Whether the file and the log's version are still those that were compared. */
  #isUnchanged({ at, index, stamp }: Difference): boolean {
    const hasStamp = stamp.text === stampOf(at.file, statOf(at.file)).text;
    return hasStamp && this.#deps.replica.files.get(at)?.index === index;
  }

  /** The next cut reads all of the file, whatever its cursor and its stamp. */
  #readAgain({ at, stamp }: Difference): void {
    const { changes, paths, record } = this.#deps;
    const recorded = record.versionAt(at);
    if (recorded !== undefined) this.#record(at, recorded, stamp, true);
    paths.set(at.file, "isEdited", true);
    changes.report(at.file);
  }

  #record(at: Place, version: RecordedVersion, stamp: Stamp, needsRecheck: boolean): void {
    const { record } = this.#deps;
    record.atOnce(() => record.set(at, writtenAs(version, stamp, { needsRecheck })));
  }

  #countMissed(at: Place): void {
    const { host, paths, progress } = this.#deps;
    // Every cut reads such a file, so it has changed back before the last one.
    if (paths.get(at.file).isMapped) return;
    progress.missedChanges += 1;
    const text = `[files] ${nameOf(at)} had changed without an event, so a failover could have lost that change. It is replicated now`;
    host.log("warn", "file_change_missed", text);
  }
}

const hasAttributes = ({ stats }: FileImage, content: FileContent): boolean =>
  (stats.mode & 0o777) === content.mode && Math.round(stats.mtimeMs) === content.mtimeMs;
