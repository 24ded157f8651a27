import type { Clock } from "../../../runtime/index.ts";
import { SqlError } from "../../sql/index.ts";

const CHECK_INTERVAL_MS = 25;
/** Finding the temporary files visits every socket too, so it may take at most this share of the time. */
const SCAN_SHARE = 1 / 10;
/** A thread that has written less has not enlarged a temporary file. */
const WRITTEN_BYTES_MIN = 64 * 1024;
/** A shorter statement is not the cause of memory pressure. */
const LONG_STATEMENT_MS = 250;

export interface ResourceGuardDeps {
  readonly clock: Clock;
  /** The limit of all temporary files of the process together. */
  readonly tempFileBytesMax: number;
  temporaryFileBytes(): number;
  threadWrittenBytes(): number | undefined;
  isUnderPressure(): boolean;
}

/** Limits what SQLite allocates without reporting it: temporary files, and the memory of its operators. */
export class ResourceGuard {
  readonly #deps: ResourceGuardDeps;
  #nextCheckMs = 0;
  #writtenBytes = 0;

  constructor(deps: ResourceGuardDeps) {
    this.#deps = deps;
  }

  nowMs(): number {
    return this.#deps.clock.monotonicMs();
  }

  /**
   * Called for each row of a statement.
   * @param startedMs - when the running call began
   * @throws SqlError `53400` or `53200`
   */
  check(startedMs: number): void {
    const nowMs = this.nowMs();
    if (nowMs < this.#nextCheckMs) return;
    if (nowMs - startedMs >= LONG_STATEMENT_MS && this.#deps.isUnderPressure()) throw outOfMemory();
    this.#checkTemporaryFiles();
    const endMs = this.nowMs();
    this.#nextCheckMs = endMs + Math.max(CHECK_INTERVAL_MS, (endMs - nowMs) / SCAN_SHARE);
  }

  #checkTemporaryFiles(): void {
    const { tempFileBytesMax } = this.#deps;
    // A query thread writes nothing else, so this spares the statements on other threads.
    const writtenBytes = this.#deps.threadWrittenBytes();
    if (writtenBytes !== undefined) {
      if (writtenBytes - this.#writtenBytes < WRITTEN_BYTES_MIN) return;
      this.#writtenBytes = writtenBytes;
    }
    if (this.#deps.temporaryFileBytes() > tempFileBytesMax) throw tooManyFiles(tempFileBytesMax);
  }
}

function tooManyFiles(bytesMax: number): SqlError {
  const message = `temporary file size exceeds ${bytesMax} bytes (NORNICDB_QUERY_TEMP_FILE_BYTES)`;
  const hint = "sort or group fewer rows, run fewer such statements at once, or raise that setting";
  return new SqlError("53400", message, { hint });
}

function outOfMemory(): SqlError {
  const message = "out of memory: the node has reached its memory budget (NORNICDB_MEMORY_BYTES)";
  return new SqlError("53200", message, { hint: "retry when the node is less busy" });
}
