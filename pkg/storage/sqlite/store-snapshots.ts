import type { Awaitable, Position } from "../../base/index.ts";
import type { SnapshotReader } from "../../replication/ports/index.ts";
import type { Timers } from "../../runtime/index.ts";
import { FileSnapshots } from "../../state-machine/sqlite-file/file-snapshots.ts";
import { type Connection, openConnection } from "./connection.ts";
import { committedState, openSnapshot, snapshotPath } from "./snapshot-file.ts";
import { toStateMachineError } from "./sqlite-error.ts";

export interface StoreSnapshotsDeps {
  readonly path: string;
  readonly reserveBytes: number | undefined;
  readonly timers: Timers | undefined;
  /** Runs `verifyStore`. */
  verify(cancelled: Int32Array): Promise<boolean>;
  /** Runs `copyDatabase`. */
  copy(target: string): Promise<Position>;
}

class InvalidStructure extends Error {}

/** Takes the snapshots of a store, and keeps them apart from its replacement. */
export class StoreSnapshots {
  readonly #deps: StoreSnapshotsDeps;
  readonly #file: FileSnapshots<Connection>;
  #names = 0;
  #restoring: Promise<unknown> | undefined;

  constructor(deps: StoreSnapshotsDeps) {
    this.#deps = deps;
    this.#file = new FileSnapshots({
      ...deps,
      connect: () => openConnection(deps.path, "read"),
      temporaryPath: () => this.#temporaryPath(),
    });
  }

  /** Streams the committed pages. Only a file that a receiver would refuse is rebuilt in a copy. */
  async take(): Promise<SnapshotReader> {
    while (this.#restoring !== undefined) await this.#restoring;
    const { path, verify, copy } = this.#deps;
    const pinned = this.#file.pin();
    try {
      const state = committedState(pinned.connection);
      return await pinned.open(state.position, async (signal) => {
        const cancelled = new Int32Array(new SharedArrayBuffer(4));
        signal.addEventListener("abort", () => Atomics.store(cancelled, 0, 1));
        if (!(await verify(cancelled))) throw new InvalidStructure();
      });
    } catch (error) {
      await pinned.close();
      if (!(error instanceof InvalidStructure)) throw toStateMachineError(error, path);
    }
    const file = this.#temporaryPath();
    return openSnapshot(file, await copy(file));
  }

  /** See `FileSnapshots.pace`. */
  pace<T>(results: T): T | Promise<T> {
    return this.#file.pace(results);
  }

  /** Runs a restore, during which no snapshot has the store open. */
  restore(replace: () => Promise<Position>): Promise<Position> {
    const restored = (this.#file.isPinned ? this.#file.detach().then(replace) : replace()).finally(
      () => {
        this.#restoring = undefined;
        this.#file.closeReplacedFile();
      },
    );
    this.#restoring = restored.catch(() => {});
    return restored;
  }

  async close(closeStore: () => Awaitable<void>): Promise<void> {
    if (this.#file.isPinned) await this.#file.detach();
    try {
      await closeStore();
    } finally {
      this.#file.closeFile();
    }
  }

  #temporaryPath(): string {
    this.#names += 1;
    return snapshotPath(this.#deps.path, this.#names);
  }
}
