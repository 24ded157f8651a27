import type { AnyReplicator } from "../../replication/client/index.js";
import type { ApplyOptions, StateReadOptions } from "../../replication/replicator.js";
import type { Random, RuntimeDeps } from "../../runtime/index.js";
import type { Sender } from "../sender.js";
import type { Readers } from "./readers.js";

/** What a connection needs of its node. */
export interface ConnectionDeps extends Pick<RuntimeDeps, "clock" | "timers"> {
  readonly replicator: Pick<AnyReplicator, "order" | "onEvent">;
  readonly sender: Sender;
  readonly random: Random;
  readonly commitTimeoutMs: number;
  /** How long the current batch of entries, or a recent one, has taken; see `ApplyTimer`. */
  applyingMs(): number;
  /** Calls `read` once this node's file is set up and recent enough. */
  withReaders<T>(options: StateReadOptions, read: (readers: Readers) => Promise<T>): Promise<T>;
  /** Waits for the setup. Rejects if the cluster's format level has no connections. */
  beforeWrite(options: ApplyOptions): Promise<void>;
}
