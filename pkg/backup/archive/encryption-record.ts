import { readFile, replaceFile } from "../../runtime/files.ts";
import type { FileSystem } from "../../runtime/index.ts";

const RECORD_FILE = "backup-encrypted.json";

/** Remembers that a node has had a key for its backup, for a start that cannot reach the backup. */
export class EncryptionRecord {
  readonly #fileSystem: FileSystem;
  readonly #path: string;
  readonly #url: string;

  constructor(fileSystem: FileSystem, directory: string, url: string) {
    this.#fileSystem = fileSystem;
    this.#path = `${directory}/${RECORD_FILE}`;
    this.#url = url;
  }

  /** False if the file is absent or corrupt, or is that of another backup. */
  exists(): boolean {
    try {
      return JSON.parse(readFile(this.#fileSystem, this.#path).toString()).url === this.#url;
    } catch {
      return false;
    }
  }

  async write(): Promise<void> {
    if (this.exists()) return;
    const text = `${JSON.stringify({ url: this.#url })}\n`;
    // A full disk must not prevent the start. The archiver checks the backup itself.
    await replaceFile(this.#fileSystem, this.#path, text).catch(() => {});
  }

  remove(): void {
    if (this.exists()) this.#fileSystem.remove(this.#path);
  }
}
