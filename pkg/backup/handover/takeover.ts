import { readFile, replaceFile } from "../../runtime/files.js";
import type { FileSystem, Random } from "../../runtime/index.js";
import type { Catalog } from "../catalog.js";

const TAKEOVER_FILE = "backup-takeover.json";

/** A node's claim to a backup. It is valid only while no other node has written there since. */
export interface Takeover {
  /** The newest timeline, and the last position, that the node's data includes. */
  readonly timeline: string;
  readonly index: number;
  /** The random part of the ids of the timelines that the node opens under this claim. */
  readonly suffix: string;
  /** Whether the node was restored while that timeline's writer could still acknowledge writes. */
  readonly awaitsOwner?: boolean;
}

export function newTakeover(timeline: string, index: number, random: Random): Takeover {
  return { timeline, index, suffix: Buffer.from(random.bytes(4)).toString("hex") };
}

/**
 * BK-17: the timeline that invalidates a claim, if any. A claimant checks again after it has opened
 * its own, so of two concurrent ones at least one sees the other.
 */
export function conflictingTimeline(
  { timeline, index, suffix }: Takeover,
  { timelines, histories: [current] }: Catalog,
): string | undefined {
  const changed = timelines.filter(
    ({ id }) => id > timeline || (id === current?.id && current.end.index > index),
  );
  return changed.findLast(({ id }) => !id.endsWith(suffix))?.id;
}

/** Keeps a claim across restarts, until the node owns the backup. */
export class TakeoverFile {
  readonly #fileSystem: FileSystem;
  readonly #directory: string;
  readonly #path: string;
  readonly #url: string;

  constructor(fileSystem: FileSystem, directory: string, url: string) {
    this.#fileSystem = fileSystem;
    this.#directory = directory;
    this.#path = `${directory}/${TAKEOVER_FILE}`;
    this.#url = url;
  }

  /** @returns undefined if the file is absent or corrupt, or is that of another backup */
  read(): Takeover | undefined {
    if (!this.#fileSystem.exists(this.#path)) return undefined;
    const text = readFile(this.#fileSystem, this.#path).toString();
    try {
      const { url, ...takeover } = JSON.parse(text);
      return url === this.#url ? takeover : undefined;
    } catch {
      return undefined;
    }
  }

  async write(takeover: Takeover): Promise<void> {
    await this.#fileSystem.makeDirectory(this.#directory);
    const text = `${JSON.stringify({ url: this.#url, ...takeover })}\n`;
    return replaceFile(this.#fileSystem, this.#path, text);
  }

  async remove(): Promise<void> {
    if (!this.#fileSystem.exists(this.#path)) return;
    this.#fileSystem.remove(this.#path);
    await this.#fileSystem.syncDirectory(this.#directory);
  }
}
