import type { ObjectStore } from "../backup/index.ts";
import type { Transport } from "../replication/ports/index.ts";
import type { RaftCore } from "../replication/raft/index.ts";
import type { Clock, FileSystem, HttpClient, Network, Random, Timers } from "../runtime/index.ts";
import { nodeFileSystem } from "../runtime/node/file-system.ts";
import { nodeNetwork } from "../runtime/node/network.ts";
import { systemRandom } from "../runtime/node/random.ts";
import { systemClock, systemTimers } from "../runtime/node/time.ts";
import { watchDirectory } from "../runtime/node/watch-directory.ts";

/** A node's interfaces to the operating system. Simulations substitute their own. */
export interface NodeSystem {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly fileSystem: FileSystem;
  /** The network for connections between cluster members. */
  readonly network: Network;
  /** Replaces the directory or bucket of the continuous backup. */
  readonly backupStore?: ObjectStore | undefined;
  /** Replaces the HTTP client that connects to etcd. */
  readonly etcdClient?: HttpClient | undefined;
  /** Notices the requests of `doctor`. Absent in a simulation, which no other process examines. */
  readonly watchDirectory?: typeof watchDirectory | undefined;
  readonly hooks?: SimulationHooks | undefined;
}

/** Gives a simulation access to parts that no setting reaches. Requires a single thread. */
export interface SimulationHooks {
  readonly segmentBytesMax?: number | undefined;
  /** Wraps the transport between the members of a Raft group. */
  wrapTransport?(transport: Transport): Transport;
  /** Called before the core's first step. */
  onRaftOpened?(mode: { readonly core: RaftCore }): void;
}

export const nodeSystem = (): NodeSystem => ({
  clock: systemClock,
  timers: systemTimers,
  random: systemRandom,
  fileSystem: nodeFileSystem(),
  network: nodeNetwork(),
  watchDirectory,
});
