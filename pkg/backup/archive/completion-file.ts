import { readFile } from "../../runtime/files.ts";
import type { FileSystem } from "../../runtime/index.ts";

const COMPLETION_FILE = "backup-complete.json";

/**
 * Remembers when the backup was last complete, for a node that restarts and cannot reach it. The
 * file affects only the reported age, so it is not synced, and I/O errors are ignored.
 */
export class CompletionFile {
  readonly #fileSystem: FileSystem;
  readonly #path: string;
  readonly #url: string;

  constructor(fileSystem: FileSystem, directory: string, url: string) {
    this.#fileSystem = fileSystem;
    this.#path = `${directory}/${COMPLETION_FILE}`;
    this.#url = url;
  }

  /** @returns undefined if the file is absent or corrupt, or is that of another backup */
  read(): number | undefined {
    try {
      const { url, time_ms: timeMs } = JSON.parse(
        readFile(this.#fileSystem, this.#path).toString(),
      );
      return url === this.#url && Number.isFinite(timeMs) ? timeMs : undefined;
    } catch {
      return undefined;
    }
  }

  write(timeMs: number): void {
    const bytes = Buffer.from(
      `${JSON.stringify({ url: this.#url, time_ms: Math.floor(timeMs) })}\n`,
    );
    try {
      const mode = this.#fileSystem.exists(this.#path) ? "write" : "create";
      const file = this.#fileSystem.open(this.#path, mode);
      try {
        file.write(bytes, 0);
        if (file.sizeBytes() > bytes.length) file.truncate(bytes.length);
      } finally {
        file.close();
      }
    } catch {
      // The next write may succeed.
    }
  }
}
