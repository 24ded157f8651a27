import { readFile, replaceFile } from "../../runtime/files.ts";
import type { FileSystem } from "../../runtime/index.ts";
import { envelopeFields } from "../command-envelope.ts";
import { APPLY_DIRECTORY } from "../skip/skip-list.ts";
import type { Bounds } from "./core.ts";

/**
 * - `stopped`: the bounds that the node knew when it stopped with unapplied entries of its own.
 * - `undecided`: the bounds that would resolve the command at which it waits.
 * - `waived`: a copy of those, which an operator has put into force.
 */
type BoundFile = "stopped" | "undecided" | "waived";

export interface StoredBounds {
  readonly bounds: Bounds;
  /** The undecided command, and the members that did not report on it. */
  readonly index?: number;
  readonly absent?: readonly string[];
}

/** Stores bounds. Each file has one writer, so `nornicctl` can work beside a running node. */
export class BoundFiles {
  readonly #fileSystem: FileSystem;
  readonly #directory: string;

  constructor(fileSystem: FileSystem, replicationDir: string) {
    this.#fileSystem = fileSystem;
    this.#directory = `${replicationDir}/${APPLY_DIRECTORY}`;
  }

  /** @returns undefined if the file is missing or corrupt, which only withholds a proof */
  read(name: BoundFile): StoredBounds | undefined {
    if (!this.#fileSystem.exists(this.#pathOf(name))) return undefined;
    const fields = envelopeFields(readFile(this.#fileSystem, this.#pathOf(name)));
    return fields?.bounds ? (fields as unknown as StoredBounds) : undefined;
  }

  write(name: BoundFile, content: StoredBounds): Promise<void> {
    return replaceFile(this.#fileSystem, this.#pathOf(name), `${JSON.stringify(content)}\n`);
  }

  remove(name: BoundFile): void {
    if (this.#fileSystem.exists(this.#pathOf(name))) this.#fileSystem.remove(this.#pathOf(name));
  }

  #pathOf(name: BoundFile): string {
    return `${this.#directory}/${name}.json`;
  }
}
