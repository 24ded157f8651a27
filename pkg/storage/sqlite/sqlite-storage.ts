import type { Awaitable, Position } from "../../base/index.ts";
import type { User } from "../../base/user-roles.ts";
import type { Digest } from "../../replication/ports/index.ts";
import type { Clock, Timers } from "../../runtime/index.ts";
import type { CachedRequest } from "../apply/state-engine.ts";
import type { Storage } from "../storage.ts";
import type { StoreOptions } from "./store-options.ts";

/** Graph storage in one SQLite file. */
export interface SqliteStorage extends Storage {
  readonly path: string;
  /**
   * Commits applied entries if necessary, so that the caller's own connections see log position
   * `atLeast`.
   * @returns the committed position
   * @throws ReplicationError `LAGGING` if `atLeast` is not applied yet
   */
  committed(atLeast: Position): Promise<Position>;
  /** All users, sorted by name. The array is the same for as long as none changes. */
  users(atLeast: Position): Promise<readonly User[]>;
  /** Looks a request id up in the idempotency cache, which covers the entries applied here. */
  findRequest(requestId: string): Promise<CachedRequest | undefined>;
  /**
   * Registers a callback that must close the caller's own connections before a restore replaces the
   * file. The caller may reconnect once `committed` resolves.
   * @returns a function that unregisters the callback
   */
  onRelease(release: () => Awaitable<void>): () => void;
  /** Recomputes the checksum that replicas compare from the stored rows, ignoring stored hashes. */
  recomputeDigest(read?: Int32Array): Awaitable<Digest>;
}

export interface SqliteStorageOptions extends StoreOptions {
  /** `worker` runs writes and long reads in worker threads; `single` uses the calling thread. */
  readonly threads: "worker" | "single";
  /**
   * With `threads: "worker"`: a custom entry script for the writer thread, so that the thread can
   * also run other work. The script serves the storage by calling `serveSharedWriter`.
   * @internal
   */
  readonly writerProgram?: URL | undefined;
  /**
   * In `single` thread mode, timers enable group commit; without them each batch is committed
   * immediately. In `worker` mode they are used only for the startup timeout, since the writer
   * thread has its own timers.
   * @internal
   */
  readonly timers?: Timers | undefined;
  /**
   * In `single` thread mode, the clock of `timers`. With it, scrubs use a fifth of a core.
   * @internal
   */
  readonly clock?: Clock | undefined;
  /** Called when a worker thread dies. All later calls to the storage fail. */
  readonly onFailure?: ((error: Error) => void) | undefined;
}
