import { isSafeCount, type Position, toLogIndex, toTerm } from "../../base/index.js";
import type { FileSystem } from "../../runtime/index.js";
import { ReplicationError } from "../errors.js";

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
    const file = this.#fileSystem.open(this.#path, "read");
    try {
      const bytes = new Uint8Array(Math.min(file.sizeBytes(), BYTES_MAX));
      file.read(bytes, 0);
      const { index, term } = JSON.parse(Buffer.from(bytes).toString("utf8"));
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
    } finally {
      file.close();
    }
  }

  async write(position: Position): Promise<void> {
    const temporary = `${this.#path}.tmp`;
    if (this.#fileSystem.exists(temporary)) this.#fileSystem.remove(temporary);
    const file = this.#fileSystem.open(temporary, "create");
    try {
      file.write(Buffer.from(`${JSON.stringify(position)}\n`), 0);
      await file.sync();
    } finally {
      file.close();
    }
    this.#fileSystem.rename(temporary, this.#path);
    await this.#fileSystem.syncDirectory(this.#directory);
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
