import { type Awaitable, closeAllInOrder } from "../base/index.ts";
import type { Config } from "../config/index.ts";
import { pendingRejoin } from "../data-dir/rejoin.ts";
import { recordStartFailure } from "../data-dir/start-failure.ts";
import { ReplicationError } from "../replication/errors.ts";
import { WRITE_OPTIONS } from "../replication/options/call-options.ts";
import { matching, misplaced } from "../replication/options/rules.ts";
import type { StateMachine } from "../replication/ports/index.ts";
import type { Replicator } from "../replication/replicator.ts";
import { BaseNode, type Fence, type NodeHandle } from "../state-machine/node-handle.ts";
import type { SqliteStorage } from "../storage/index.ts";
import type { StateKind } from "../wiring/kinds/state-kind.ts";
import { nodeSystem } from "../wiring/node-system.ts";
import { openNode, type Replica, withReplica } from "../wiring/open-node.ts";
import {
  type NodeArguments,
  type NodeSource,
  type OpenOptions,
  readArguments,
  toConfig,
} from "../wiring/settings/config-sources.ts";
import { kindOf } from "./kind-of.ts";

type Writes = Pick<Replicator, "apply" | "applyBatch">;

/** One node of a replicated storage. Applications implement it in tests, so it gains no members. */
export interface ReplicatorNode<Storage = SqliteStorage>
  extends Pick<NodeHandle, "replicator" | "close">,
    AsyncDisposable {
  /** This node's replica. Read it at the position that `replicator.read` returns. */
  readonly storage: Storage;
  /** The effective configuration, including the node id. */
  readonly config: Config;
}

/** What `openReplicator` returns. */
export type ReplicatorHandle<Storage = SqliteStorage> = ReplicatorNode<Storage> &
  NodeHandle<Writes>;

export interface StorageOptions<Storage extends StateMachine> extends OpenOptions {
  /**
   * The state machine to replicate instead of the graph; the node closes it, also if it cannot
   * start. Prefer a function, which is called once the data directory is locked and a pending
   * rejoin is done.
   */
  readonly storage: Storage | ((config: Config) => Awaitable<Storage>);
}

type StorageOption = StorageOptions<StateMachine>["storage"];
type Prepared = Replica & { readonly storage: StateMachine };

const isStateMachine = (value: unknown): boolean => typeof Object(value).applyBatch === "function";

const RULES = {
  storage: {
    ...matching(
      "an open StateMachine, or a function that opens one",
      (value) => typeof value === "function" || isStateMachine(value),
    ),
    aliases: ["stateMachine"],
  },
  bolt: misplaced("passed to openGraph, which serves Bolt and also has a replicator"),
  resolver: misplaced("passed to openGraph, or to openRegionStorage in the option storage"),
};

/** Starts a node of your own state machine in the configured mode. */
export function openReplicator<Storage extends StateMachine>(
  source: NodeSource | undefined,
  options: StorageOptions<Storage>,
): Promise<ReplicatorHandle<Storage>>;
export function openReplicator<Storage extends StateMachine>(
  source: StorageOptions<Storage>,
  options?: OpenOptions,
): Promise<ReplicatorHandle<Storage>>;
/**
 * Opens the graph storage and the replicator of the configured mode, and starts them. It resolves
 * when the log is recovered; a cluster may not have a leader yet, see `ready`.
 * @throws ConfigError for invalid settings; Error `ELOCKED` if the data directory is in use;
 * ReplicationError or StateMachineError if its data does not fit the settings or cannot be read
 * @example
 * ```ts
 * import { openReplicator } from "nornic-replication";
 * import { encodeOperations } from "nornic-replication/storage";
 *
 * const { replicator, storage, ready, close } = await openReplicator({ env: process.env });
 * await ready();
 * await replicator.apply(encodeOperations([{ op: "put_node", id: "ada", properties: {} }]));
 * console.log(await storage.getNode("ada", await replicator.read("LEADER")));
 * await close();
 * ```
 */
export function openReplicator(
  source?: NodeSource,
  options?: OpenOptions,
): Promise<ReplicatorHandle>;
export async function openReplicator(
  source?: unknown,
  more?: unknown,
): Promise<ReplicatorHandle<StateMachine>> {
  const options = readArguments<{ readonly storage?: StorageOption }>(source, more, RULES);
  const config = toConfig(options);
  // Loaded on demand: an application with its own state machine does not need the graph.
  const { replicator, storage, start, close }: Prepared = await (options.storage
    ? prepareOwn(config, options.storage, options)
    : (await import("../database/wiring/prepare-node.ts")).prepareNode(config, options));
  try {
    await start();
  } catch (error) {
    recordStartFailure(config.dataDir, error);
    await close().catch(() => {});
    throw error;
  }
  const node = new CommandNode({ ...nodeSystem(), logger: options.logger, replicator, close });
  // A plain object, because applications destructure it.
  return {
    replicator,
    storage,
    config: { ...config, nodeId: replicator.nodeId() },
    ready: (given) => node.ready(given),
    health: () => node.health(),
    whileLeader: (task) => node.whileLeader(task),
    close: () => node.close(),
    [Symbol.asyncDispose]: () => node.close(),
  };
}

/** The storages that a node has taken over, and will close. */
const owned = new WeakSet<StateMachine>();

async function prepareOwn(
  config: Config,
  given: StorageOption,
  options: NodeArguments,
): Promise<Prepared> {
  try {
    return await lockAndPrepare(config, given, options);
  } catch (error) {
    // The caller receives no node through which it could close the storage.
    if (typeof given !== "function" && !owned.has(given))
      await closeAllInOrder([() => given.close()]).catch(() => {});
    throw error;
  }
}

function lockAndPrepare(
  config: Config,
  given: StorageOption,
  options: NodeArguments,
): Promise<Prepared> {
  const directories = { replicationDir: config.cluster.dataDir };
  if (typeof given !== "function" && pendingRejoin(directories, nodeSystem().fileSystem)) {
    const message = "a rejoin is pending, but the files of an open storage cannot be set aside";
    const hint = "pass a function that opens it, or run nornicctl rejoin --yes while it is stopped";
    throw new ReplicationError("INVALID", message, { field: "storage", hint });
  }
  return openNode(config, options, async (system, onClosed) => {
    const storage = typeof given === "function" ? await given(config) : given;
    if (!isStateMachine(storage)) {
      const message = "storage must return an open StateMachine";
      throw new ReplicationError("INVALID", message, { field: "storage" });
    }
    owned.add(storage);
    const all = { ...options, onClosed, kind: await kindOrClose(storage) };
    return withReplica(system, config, storage, all, async (replica) => ({ ...replica, storage }));
  });
}

async function kindOrClose(storage: StateMachine): Promise<StateKind> {
  try {
    return kindOf(storage);
  } catch (error) {
    await storage.close();
    throw error;
  }
}

class CommandNode extends BaseNode<Writes> {
  protected leaderWrites(fence: Fence): Writes {
    const { replicator } = this;
    return {
      apply: async (command, options) => replicator.apply(command, fence(WRITE_OPTIONS, options)),
      applyBatch: async (all, options) => replicator.applyBatch(all, fence(WRITE_OPTIONS, options)),
    };
  }
}
