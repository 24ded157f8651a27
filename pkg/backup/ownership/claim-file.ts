import { readFile, replaceFile } from "../../runtime/files.ts";
import type { FileSystem } from "../../runtime/index.ts";
import type { Claim } from "./core/state.ts";

const CLAIM_FILE = "backup-takeover.json";

/** Keeps a claim across restarts, until the node owns the backup. */
export class ClaimFile {
  readonly #fileSystem: FileSystem;
  readonly #directory: string;
  readonly #path: string;
  readonly #url: string;

  constructor(fileSystem: FileSystem, directory: string, url: string) {
    this.#fileSystem = fileSystem;
    this.#directory = directory;
    this.#path = `${directory}/${CLAIM_FILE}`;
    this.#url = url;
  }

  /** @returns undefined if the file is absent or corrupt, or is that of another backup */
  read(): Claim | undefined {
    if (!this.#fileSystem.exists(this.#path)) return undefined;
    const text = readFile(this.#fileSystem, this.#path).toString();
    try {
      const { url, timeline, index, awaitsOwner, granted = timeline } = JSON.parse(text);
      if (url !== this.#url) return undefined;
      return { timeline, index, granted: awaitsOwner ? undefined : granted };
    } catch {
      return undefined;
    }
  }

  async write(claim: Claim): Promise<void> {
    await this.#fileSystem.makeDirectory(this.#directory);
    const stored = { url: this.#url, ...claim, awaitsOwner: claim.granted === undefined };
    return replaceFile(this.#fileSystem, this.#path, `${JSON.stringify(stored)}\n`);
  }

  async remove(): Promise<void> {
    if (!this.#fileSystem.exists(this.#path)) return;
    this.#fileSystem.remove(this.#path);
    await this.#fileSystem.syncDirectory(this.#directory);
  }
}
