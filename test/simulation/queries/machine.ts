import { copyFileSync, existsSync, mkdirSync, statSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { kindOf } from "../../../pkg/api/kind-of.ts";
import type { ObjectStore } from "../../../pkg/backup/index.ts";
import { type Config, loadConfig } from "../../../pkg/config/index.ts";
import { createService, type Service } from "../../../pkg/database/service/index.ts";
import { openQueries, type Queries } from "../../../pkg/database/session/index.ts";
import { TransactionManager } from "../../../pkg/database/txn/index.ts";
import { DEFAULT_LIMITS, type ReplicatorClient } from "../../../pkg/replication/index.ts";
import { type Logger, noMetrics } from "../../../pkg/runtime/index.ts";
import type { ProcessNetwork } from "../../../pkg/simulation/process-network.ts";
import {
  openRegionStorage,
  openSqliteStorage,
  type SqliteStorage,
} from "../../../pkg/storage/index.ts";
import {
  type NodeTime,
  type SeededRandom,
  SimDisk,
  type SimNetwork,
  type VirtualTime,
} from "../../support/index.ts";
import { localLockService } from "../../support/local-locks.ts";
import { SimNode } from "../../support/sim-node.ts";
import { hasLocalLocks, type PlantedBug, withPlantedBug } from "./planted-bugs.ts";

interface MachineContext {
  readonly time: VirtualTime;
  readonly random: SeededRandom;
  readonly network: SimNetwork;
  /** A real directory, for SQLite. */
  readonly folder: string;
  readonly bug: PlantedBug | undefined;
  /** Log entries that a node retains. A follower that lags further gets a snapshot. */
  readonly trailingEntries: number;
  /** Entries per WAL segment, which is the unit of compaction. By default only its size is limited. */
  readonly segmentEntries?: number;
  /** Connects a process to the bucket of its continuous backup. */
  readonly backupStore?: (timers: NodeTime) => ObjectStore;
  readonly onLog?: (event: string, message: string) => void;
  readonly report: (problem: string) => void;
}

/** Log events that indicate a bug, because this simulation injects no corruption. */
const FORBIDDEN_EVENTS: ReadonlySet<string> = new Set([
  "log_lost",
  "replica_differs",
  "storage_lost",
  "storage_mended",
  "verify_mismatch",
]);

/** The components of one server process, wired as in `openGraph`. */
export interface NodeProcess {
  readonly clock: NodeTime;
  readonly network: ProcessNetwork;
  /** Resolves when the process dies. Its pending requests never complete. */
  readonly ended: PromiseWithResolvers<void>;
  replicator?: ReplicatorClient;
  storage?: SqliteStorage;
  service?: Service;
  transactions?: TransactionManager;
  /** Set once the node accepts queries. */
  queries?: Queries;
}

/** A simulated machine with a disk, on which one node is killed and restarted. */
export class Machine {
  readonly name: string;
  readonly config: Config;
  readonly #context: MachineContext;
  readonly #random: SeededRandom;
  readonly #node: SimNode;
  #incarnation = 0;
  /** The length of SQLite's -wal file that survives a power failure. */
  #syncedBytes = 0;
  /** The processes of all incarnations, to close at the end. */
  readonly #opened: NodeProcess[] = [];
  process: NodeProcess | undefined;

  constructor(name: string, settings: Readonly<Record<string, string>>, context: MachineContext) {
    this.name = name;
    this.#context = context;
    this.#random = context.random.fork(`machine-${name}`);
    this.#node = new SimNode(name, context);
    this.#node.disk = new SimDisk({ time: context.time, random: this.#random.fork("disk") });
    this.#node.disk.syncDelayMs = this.#random.below(4);
    const own = { NORNICDB_DATA_DIR: "/data", NORNICDB_CLUSTER_DATA_DIR: "/replication" };
    const env = { ...own, NORNICDB_CLUSTER_THREADS: "single", ...settings };
    this.config = loadConfig({ env }).config;
  }

  /** The SQLite file of the current incarnation. */
  get #path(): string {
    return join(this.#context.folder, `${this.name}-${this.#incarnation}`, "graph.db");
  }

  /** The simulated disk with the replication directory, and the real file of the store. */
  get files(): { readonly disk: SimDisk; readonly store: string } {
    return { disk: this.#node.disk, store: this.#path };
  }

  boot(): void {
    if (this.process !== undefined) return;
    const clock = this.#context.time.clock({ skewMs: this.#random.between(-500, 500) });
    const random = this.#random.fork(`life-${this.#incarnation}`);
    const { network } = this.#node.spawn({ clock, random });
    const process: NodeProcess = { clock, network, ended: Promise.withResolvers<void>() };
    this.process = process;
    this.#opened.push(process);
    this.#open(process, random).catch((error: Error) => {
      if (this.process === process) this.#context.report(`${this.name} does not start: ${error}`);
    });
  }

  async #open(process: NodeProcess, random: SeededRandom): Promise<void> {
    const { clock } = process;
    const { bug, trailingEntries, report } = this.#context;
    const { config } = this;
    const logger: Logger = {
      log: (_level, event, message, fields) => {
        this.#context.onLog?.(event, message);
        if (FORBIDDEN_EVENTS.has(event))
          report(`${this.name}: ${message} ${JSON.stringify(fields)}`);
      },
      child: () => logger,
    };
    const context = { clock, timers: clock, random, logger };
    const storage = await this.#openStorage(clock, logger);
    process.storage = storage;
    if (this.process !== process) return;
    const backupStore = this.#context.backupStore?.(clock);
    const limits = {
      trailingEntries,
      segmentEntries: this.#context.segmentEntries ?? DEFAULT_LIMITS.segmentEntries,
      compactionThresholdEntries: Math.min(
        trailingEntries,
        DEFAULT_LIMITS.compactionThresholdEntries,
      ),
    };
    const replicator = this.#node.open(config, storage, {
      log: logger.log,
      services: { backupStore },
      limits,
      kind: kindOf(storage),
      isRestored: true,
    });
    process.replicator = replicator;
    replicator.onEvent((event) => {
      if (event.kind !== "state" || event.state !== "failed" || this.process !== process) return;
      report(`${this.name} gave up: ${event.reason}`);
    });
    const readLevel = config.cluster.readConsistency;
    const parts = { ...context, replicator, storage, metrics: noMetrics };
    const locks = hasLocalLocks(bug) ? localLockService(parts.clock) : undefined;
    const transactions = new TransactionManager({ ...parts, nodeId: this.name, locks });
    const service: Service = createService({
      ...parts,
      transactions,
      authentication: { kind: "none" },
      readLevel,
    });
    const queries = await openQueries({
      ...context,
      replicator,
      storage,
      transactions,
      service: withPlantedBug(service, storage, bug),
      readLevel,
      threads: "single",
      importDir: null,
    });
    await replicator.start();
    Object.assign(process, { service, transactions, queries });
  }

  async #openStorage(clock: NodeTime, logger: Logger): Promise<SqliteStorage> {
    const { clusterId } = this.config.cluster;
    const options = { path: this.#path, clusterId, clock, timers: clock, logger };
    mkdirSync(join(this.#path, ".."), { recursive: true });
    const storage: SqliteStorage =
      this.config.mode === "multi_region"
        ? await openRegionStorage(options)
        : await openSqliteStorage({ ...options, threads: "single" });
    this.#noteSynced();
    // Data that storage reported as durable must survive a power failure.
    const { durablePosition, flush } = storage;
    return Object.assign(storage, {
      durablePosition: () => {
        this.#noteSynced();
        return durablePosition.call(storage);
      },
      flush: async () => {
        const position = await flush.call(storage);
        this.#noteSynced();
        return position;
      },
    });
  }

  #noteSynced(): void {
    this.#syncedBytes = sizeOf(`${this.#path}-wal`);
  }

  /** Kills the process. A power failure also loses some or all of the unsynced data. */
  end(how: "kill" | "power"): void {
    const { process } = this;
    if (process === undefined) return;
    this.process = undefined;
    this.#node.crash(how === "power" ? "power failure" : "kill");
    this.#copyFilesForRestart(how);
    process.ended.resolve();
  }

  /** Closes the real files after the simulation has ended. */
  async close(): Promise<void> {
    this.process?.clock.halt();
    for (const { queries, storage } of this.#opened) {
      await queries?.close();
      await storage?.close();
    }
  }

  /**
   * Copies SQLite's files for the next incarnation, because the dead process still has them open.
   */
  #copyFilesForRestart(how: "kill" | "power"): void {
    const before = this.#path;
    this.#incarnation += 1;
    mkdirSync(join(this.#path, ".."), { recursive: true });
    for (const side of ["", "-wal"]) {
      if (existsSync(`${before}${side}`)) copyFileSync(`${before}${side}`, `${this.#path}${side}`);
    }
    const size = sizeOf(`${this.#path}-wal`);
    const least = Math.min(this.#syncedBytes, size);
    if (how === "power" && size > 0) {
      truncateSync(`${this.#path}-wal`, this.#random.between(least, size));
    }
  }
}

const sizeOf = (path: string): number => (existsSync(path) ? statSync(path).size : 0);
