import { isNoSpace } from "../../base/index.ts";
import type { File, FileSystem } from "../../runtime/index.ts";
import { openOrCreate, readMark, writeMark } from "../outcomes/mark-file.ts";
import { APPLY_DIRECTORY } from "./skip-list.ts";

/** The entries among which one failed or stalled. */
export interface FailedRange {
  readonly from: number;
  readonly to: number;
}

export interface Progress {
  /** The highest index that any process of this node has applied. A replay does not lower it. */
  readonly applied: number;
  readonly failed: FailedRange | undefined;
}

const pathOf = (replicationDir: string): string => `${replicationDir}/${APPLY_DIRECTORY}/progress`;

/** @returns undefined if nothing is recorded, as in the directory of an earlier release */
export function readProgress(fileSystem: FileSystem, replicationDir: string): Progress | undefined {
  const [applied, from = 0, to = 0] = readMark(fileSystem, pathOf(replicationDir)) ?? [];
  return applied === undefined
    ? undefined
    : { applied, failed: from === 0 ? undefined : { from, to } };
}

/** Keeps a node's `Progress` readable while the node is stopped. The file is never synced. */
export class ProgressFile {
  #file: File | undefined;
  #current: Progress;

  constructor(fileSystem: FileSystem, replicationDir: string, current: Progress) {
    this.#current = current;
    unlessFull(() => {
      this.#file = openOrCreate(fileSystem, pathOf(replicationDir));
    });
    this.write(current);
  }

  get current(): Progress {
    return this.#current;
  }

  write(progress: Progress): void {
    const { applied, failed } = progress;
    this.#current = progress;
    unlessFull(
      () => this.#file && writeMark(this.#file, [applied, failed?.from ?? 0, failed?.to ?? 0]),
    );
  }

  close(): void {
    this.#file?.close();
    this.#file = undefined;
  }
}

function unlessFull(write: () => void): void {
  try {
    write();
  } catch (error) {
    if (!isNoSpace(error)) throw error;
  }
}
