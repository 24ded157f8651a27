import { isSafeCount, type Position, toLogIndex, toTerm } from "../../base/index.ts";
import { readFile, replaceFile } from "../../runtime/files.ts";
import type { FileSystem } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";

const FILE = "installing.json";
const BYTES_MAX = 4_096;

/**
 * A file that records the log position of a snapshot install in progress, so that startup can
 * complete the install after a crash.
 */
export class InstallMarker {
  readonly #fileSystem: FileSystem;
  readonly #directory: string;

  constructor(fileSystem: FileSystem, directory: string) {
    this.#fileSystem = fileSystem;
    this.#directory = directory;
  }

  /**
   * Returns the position of the interrupted snapshot install; null if there is none.
   * @throws ReplicationError `STORAGE_FAILED` if the file exists but is corrupt
   */
  read(): Position | null {
    if (!this.#fileSystem.exists(this.#path)) return null;
    const bytes = readFile(this.#fileSystem, this.#path, BYTES_MAX);
    try {
      const { index, term } = JSON.parse(bytes.toString());
      if (isSafeCount(index) && isSafeCount(term)) {
        return { index: toLogIndex(index), term: toTerm(term) };
      }
      throw new Error("the position is missing or invalid");
    } catch (cause) {
      throw new ReplicationError(
        "STORAGE_FAILED",
        `${this.#path} cannot be read`,
        { hint: "wipe this node's data directory; it then restores a snapshot from the primary" },
        { cause },
      );
    }
  }

  write(position: Position): Promise<void> {
    return replaceFile(this.#fileSystem, this.#path, `${JSON.stringify(position)}\n`);
  }

  /** Removes the marker once the install is complete. */
  async clear(): Promise<void> {
    if (!this.#fileSystem.exists(this.#path)) return;
    this.#fileSystem.remove(this.#path);
    await this.#fileSystem.syncDirectory(this.#directory);
  }

  get #path(): string {
    return `${this.#directory}/${FILE}`;
  }
}
