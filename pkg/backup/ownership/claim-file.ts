import { readFile, replaceFile } from "../../runtime/files.js";
import type { FileSystem, Random } from "../../runtime/index.js";
import type { Claim } from "./core/state.js";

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

  /**
   * `suffix` ends the ids of the timelines that version 0.5.0 has opened under the claim.
   * @returns undefined if the file is absent or corrupt, or is that of another backup
   */
  read(): (Claim & { readonly suffix: string }) | undefined {
    if (!this.#fileSystem.exists(this.#path)) return undefined;
    const text = readFile(this.#fileSystem, this.#path).toString();
    try {
      const { url, timeline, index, suffix, awaitsOwner, granted = timeline } = JSON.parse(text);
      if (url !== this.#url) return undefined;
      return { timeline, index, suffix, granted: awaitsOwner ? undefined : granted };
    } catch {
      return undefined;
    }
  }

  async write(claim: Claim, random: Random): Promise<void> {
    await this.#fileSystem.makeDirectory(this.#directory);
    const suffix = Buffer.from(random.bytes(4)).toString("hex");
    const stored = { url: this.#url, ...claim, suffix, awaitsOwner: claim.granted === undefined };
    return replaceFile(this.#fileSystem, this.#path, `${JSON.stringify(stored)}\n`);
  }

  async remove(): Promise<void> {
    if (!this.#fileSystem.exists(this.#path)) return;
    this.#fileSystem.remove(this.#path);
    await this.#fileSystem.syncDirectory(this.#directory);
  }
}
