import type { AnyReplicator } from "../../replication/client/index.ts";
import type { ApplyOptions, StateReadOptions } from "../../replication/replicator.ts";
import type { Random, RuntimeDeps } from "../../runtime/index.ts";
import type { CommandFeed } from "../../state-machine/command-feed.ts";
import type { LocalWriter } from "./local-writer.ts";
import type { Readers } from "./readers.ts";
import type { Sender } from "./sender.ts";

/** Calls `read` with readers of a file that is set up and recent enough. */
export type WithReaders = <T>(
  options: StateReadOptions,
  read: (readers: Readers) => Promise<T>,
) => Promise<T>;

/** What a connection needs of its node. */
export interface ConnectionDeps extends Pick<RuntimeDeps, "clock" | "timers"> {
  readonly replicator: Pick<
    AnyReplicator,
    "order" | "onEvent" | "isLeader" | "leaderId" | "nodeId"
  >;
  readonly sender: Sender;
  readonly localWriter: LocalWriter;
  readonly feed: CommandFeed;
  readonly random: Random;
  readonly commitTimeoutMs: number;
  /** If set, a write with an unknown outcome is repeated under its request id for this long. */
  readonly resolveMs?: number;
  /** If set, reads need no leader, and so a plain BEGIN of a driver does not wait for one. */
  readonly readsWithoutLeader?: boolean;
  /** How long the current batch of entries, or a recent one, has taken; see `ApplyTimer`. */
  applyingMs(): number;
  readonly withReaders: WithReaders;
  /** Waits for the setup. Rejects if the cluster's format level has no connections. */
  beforeWrite(options: ApplyOptions): Promise<void>;
}
