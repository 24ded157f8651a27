import { posix } from "node:path";
import { describeError } from "../../../cmd/nornicd/describe-error.ts";
import { kindOf } from "../../../pkg/api/kind-of.ts";
import type { Config } from "../../../pkg/config/index.ts";
import { PENDING_RESTORE, walDirectory } from "../../../pkg/data-dir/layout.ts";
import type { AnyReplicator } from "../../../pkg/replication/client/index.ts";
import type { Logger } from "../../../pkg/runtime/index.ts";
import { readLog } from "../../../pkg/wal/index.ts";
import type { NodeSystem } from "../../../pkg/wiring/node-system.ts";
import type { NodeTime, SimNetwork } from "../../support/index.ts";
import { configOf, SimNode } from "../../support/sim-node.ts";
import { DIRECTORIES, limitsOf, type Settings, settingsOf } from "./layout.ts";
import { union, type Writes, writesInBytes } from "./ledger.ts";
import { type Files, openMemoryStore, openRegionStore, type Store } from "./stores.ts";
import type { World } from "./world.ts";

/** A copy of a data directory. */
export interface Image {
  readonly replication: Files;
  readonly store: Files;
}

export const EMPTY_IMAGE: Image = { replication: new Map(), store: new Map() };

export const STOPS = ["kill", "power failure", "shutdown"] as const;
export type Stop = (typeof STOPS)[number];

/** The acknowledged writes on a disk. */
export interface Holdings {
  /** In the store, or in the log up to the stored commit index. */
  readonly committed: Writes;
  /** In the store or anywhere in the log. */
  readonly held: Writes;
}

export interface MachineDeps {
  readonly world: World;
  readonly network: SimNetwork;
  readonly deployment: string;
  readonly connect: (clock: NodeTime) => Pick<NodeSystem, "backupStore" | "etcdClient">;
  readonly onElected: (machine: Machine) => void;
}

interface NodeProcess {
  readonly clock: NodeTime;
  readonly store: Store;
  readonly replicator: AnyReplicator;
  readonly startedAtMs: number;
}

/** The next start loads it into an application's state machine. */
const STAGED_SNAPSHOT = posix.join(DIRECTORIES.replicationDir, PENDING_RESTORE.snapshot);

/** A simulated machine that runs one production node, and whose disk can be copied and replaced. */
export class Machine extends SimNode {
  settings: Settings;
  process: NodeProcess | undefined;
  /** The error with which the node refused to start, or failed. */
  failure: string | undefined;
  /** Override the intended settings until an operator corrects them. */
  staleSettings: Settings = {};
  /** The last logged warning that a region was removed. */
  removalWarning = "";
  stoppedAtMs = 0;
  readonly #deps: MachineDeps;
  #storeFiles: Files = new Map();

  constructor(name: string, deps: MachineDeps) {
    super(name, { time: deps.world.time, random: deps.world.random, network: deps.network });
    this.#deps = deps;
    this.settings = settingsOf(deps.world.layout, name);
  }

  get config(): Config {
    return configOf({ ...this.settings, ...this.staleSettings });
  }

  get isLeader(): boolean {
    return this.process?.replicator.isLeader() === true;
  }

  trace(line: string): void {
    this.#deps.world.trace?.(`${this.#deps.deployment}/${this.name} ${line}`);
  }

  async openStore(files: Files, clock: NodeTime): Promise<Store> {
    const { mode, cluster } = this.config;
    const store = await (mode === "multi_region" && !this.#deps.world.layout.hasOwnState
      ? openRegionStore(files, cluster.clusterId, clock)
      : openMemoryStore(this.#deps.world.layout, files));
    this.#deps.world.stores.push(store);
    return store;
  }

  async start(): Promise<void> {
    if (this.process !== undefined) return;
    const { world, connect } = this.#deps;
    this.trace("STARTS");
    this.failure = undefined;
    const random = world.random.fork(`process-${world.stores.length}`);
    this.disk.syncDelayMs = random.pick([0, 0, 2]);
    const clock = world.time.clock({ skewMs: random.between(-50, 50) });
    const store = await this.openStore(this.#storeFiles, clock).catch((error: unknown) =>
      this.#exit(`refuses to start: ${describeError(error)}`),
    );
    if (store === undefined) return clock.halt();
    this.spawn({ clock, random });
    const replicator = this.open(this.config, store.storage, {
      services: connect(clock),
      log: this.#log,
      limits: limitsOf(world.layout),
      kind: kindOf(store.storage),
    });
    this.process = { clock, store, replicator, startedAtMs: world.time.monotonicMs() };
    this.#watch(replicator);
    await replicator
      .start()
      .catch((error: Error) => this.#exit(`refuses to start: ${describeError(error)}`));
  }

  #watch(replicator: AnyReplicator): void {
    let wasLeader = false;
    replicator.onEvent((event) => {
      if (this.process?.replicator !== replicator) return;
      if (event.kind === "state" && event.state === "failed")
        void this.#exit(`failed: ${event.reason}`);
      if (this.isLeader && !wasLeader) this.#deps.onElected(this);
      wasLeader = this.isLeader;
    });
  }

  #exit(failure: string): Promise<void> {
    this.trace(failure);
    this.failure = failure;
    return this.stop("kill");
  }

  readonly #log: Logger["log"] = (level, event, message, fields) => {
    const { world } = this.#deps;
    if (level === "debug") return;
    world.tags.add(`event: ${event}`);
    if (event === "region_removed") this.removalWarning = String(fields?.reason);
    // Nothing corrupts data here, so replicas differ only if they applied different entries.
    if (event === "replica_differs") world.violate("mixture", `${this.name}: ${message}`);
    if (world.trace) this.trace(`${event}: ${message} ${JSON.stringify(fields ?? {})}`);
  };

  async stop(how: Stop): Promise<void> {
    const { process } = this;
    if (process === undefined) return;
    this.trace(`STOPS: ${how}`);
    this.process = undefined;
    if (how === "shutdown") await process.replicator.shutdown();
    this.stoppedAtMs = this.#deps.world.time.monotonicMs();
    this.crash(how === "shutdown" ? "kill" : how);
    this.#storeFiles = await process.store.files(how === "power failure");
  }

  /** Copies the disk at one instant, as a volume snapshot does. */
  async image(): Promise<Image> {
    const replication = this.disk.snapshotFiles();
    return { replication, store: (await this.process?.store.files(false)) ?? this.#storeFiles };
  }

  /** Replaces the disk of the stopped node. */
  async mount({ replication, store }: Image): Promise<void> {
    this.#storeFiles = store;
    await this.loadDisk(replication);
  }

  /** The writes in the store, which a local read returns. */
  async content(): Promise<Writes> {
    if (this.process !== undefined) return this.process.store.content();
    const staged = this.disk.snapshotFiles().get(STAGED_SNAPSHOT);
    if (staged !== undefined) return writesInBytes(staged);
    return union(...[...this.#storeFiles.values()].map(writesInBytes));
  }

  async holdings(): Promise<Holdings> {
    const { ledger } = this.#deps.world;
    const log = readLog({ directory: walDirectory(DIRECTORIES), fileSystem: this.disk });
    const entries = [...log.batchesAfter(0)].flat();
    const content = await this.content();
    const upTo = (last: number): Writes => {
      const due = entries.filter(({ index, kind }) => kind === "command" && index <= last);
      return ledger.acknowledgedOf(
        union(content, ...due.map(({ payload }) => writesInBytes(payload))),
      );
    };
    return { committed: upTo(log.hardState.commit), held: upTo(log.last.index) };
  }

  /** The writes in salvage files, and in the data that a repair has set aside. */
  setAside(paths = /salvage|aside/): Writes {
    const files = [...this.disk.snapshotFiles()].filter(([path]) => paths.test(path));
    return union(...files.map(([, bytes]) => writesInBytes(bytes)));
  }
}
