import { type Config, loadConfig } from "../../pkg/config/index.ts";
import { delay, type Logger } from "../../pkg/runtime/index.ts";
import {
  type NodeTime,
  ProcessNetwork,
  type SeededRandom,
  SimDisk,
  SimNetwork,
  seededRandom,
  VirtualTime,
} from "../../pkg/simulation/index.ts";
import { SimWitness } from "../../pkg/simulation/sim-witness.ts";
import { sitesOf, WITNESS } from "../../pkg/simulation/topology.ts";
import { defineStateMachine } from "../../pkg/state-machine/definition.ts";
import type { ApplicationNode, StateMachineDefinition } from "../../pkg/state-machine/index.ts";
import type { SourceDigest } from "../../pkg/state-machine/source-digest.ts";
import { preloadModes } from "../../pkg/wiring/create-replicator.ts";
import { openStateMachineOn } from "../../pkg/wiring/open-state-machine.ts";
import type { EmbeddedMode, LogLine } from "../harness/embedded-cluster.ts";
import { MemoryBucket } from "./backup/memory-bucket.ts";

export interface Store {
  values: Map<string, string>;
  migrations?: number[];
}
export interface StoreCommand {
  readonly op: string;
  readonly key: string;
  readonly value: string;
}
export type Release = StateMachineDefinition<Store, StoreCommand, unknown>;
type StoreNode = ApplicationNode<Store, StoreCommand, unknown>;

export const set = (key: string, value = "v"): StoreCommand => ({ op: "set", key, value });

/** A key that is not a string throws, after a partial change. */
export const store: Release = defineStateMachine({
  initial: (): Store => ({ values: new Map() }),
  apply({ values }, { op, key, value }: StoreCommand, context) {
    if (op !== "set") context.reject("INVALID", `unknown op ${op}`);
    values.set(key, value);
    values.set(key.toLowerCase(), value);
    return { ok: true };
  },
});

interface Host {
  config: Config;
  readonly disk: SimDisk;
  /** The digest of the program at the node's next start. */
  sources?: SourceDigest;
  process?: { clock: NodeTime; network: ProcessNetwork; node?: StoreNode } | undefined;
}

/** Simulated nodes that a test restarts with different releases of an application. */
export class ReleaseCluster {
  readonly time = new VirtualTime();
  readonly lines: LogLine[] = [];
  /** Holds the backup, if the settings name one. */
  readonly bucket = new MemoryBucket();
  readonly names: string[];
  readonly #random: SeededRandom;
  readonly #network: SimNetwork;
  readonly #hosts = new Map<string, Host>();

  constructor(mode: EmbeddedMode, settings: Record<string, string> = {}, seed = 1) {
    this.#random = seededRandom(seed);
    this.#network = new SimNetwork({ time: this.time, random: this.#random });
    const common = {
      NORNICDB_DATA_DIR: "/data",
      NORNICDB_CLUSTER_THREADS: "single",
      NORNICDB_CLUSTER_VERIFY_INTERVAL: "1h",
    };
    for (const [name, env] of sitesOf(mode, "sync").flatMap(({ machines }) => [...machines])) {
      const { config } = loadConfig({ env: { ...common, ...env, ...settings } });
      this.#hosts.set(name, {
        config,
        disk: new SimDisk({ time: this.time, random: this.#random }),
      });
    }
    this.names = [...this.#hosts.keys()];
  }

  static async of(
    mode: EmbeddedMode,
    release: Release | ((name: string) => Release),
    settings?: Record<string, string>,
  ): Promise<ReleaseCluster> {
    const cluster = new ReleaseCluster(mode, settings);
    await cluster.boot(release);
    await cluster.settle();
    return cluster;
  }

  /** Starts the nodes, and the witness of a pair. */
  async boot(release: Release | ((name: string) => Release)): Promise<void> {
    await preloadModes();
    const deps = { time: this.time, random: this.#random, network: this.#network };
    if (this.names.length === 2) await this.run(new SimWitness(WITNESS, deps).start());
    for (const name of this.names)
      await this.start(name, typeof release === "function" ? release(name) : release);
  }

  /** Forms a Raft cluster whose member `c` stops before a leader has asked it for its version. */
  async foundWithoutC(release: Release): Promise<void> {
    for (const name of this.names) await this.start(name, release);
    await this.time.runUntil(() => this.leader() !== undefined, { ticksMax: 60_000 });
    await this.stop("c", "kill");
    await this.time.runUntil(() => this.leader() !== undefined, { ticksMax: 60_000 });
  }

  run<T>(promise: Promise<T>): Promise<T> {
    return this.time.run(promise, { ticksMax: 100_000 });
  }

  host(name: string): Host {
    return this.#hosts.get(name) as Host;
  }

  node(name: string): StoreNode {
    return this.host(name).process?.node as StoreNode;
  }

  /** The clock, disk and network of a new process on a host. */
  system(name: string) {
    const clock = this.time.clock();
    const network = new ProcessNetwork(this.#network.host(name), clock);
    return {
      clock,
      timers: clock,
      network,
      random: this.#random,
      fileSystem: this.host(name).disk,
      backupStore: this.bucket.connect(() => delay(clock, 1)),
    };
  }

  /** Takes effect at the node's next start. */
  setReleaseId(name: string, releaseId: string): void {
    const host = this.host(name);
    host.config = { ...host.config, cluster: { ...host.config.cluster, releaseId } };
  }

  start(name: string, release: Release): Promise<void> {
    return this.run(this.open(name, release));
  }

  /** As `start`, but the caller runs the simulation, so several nodes can start together. */
  async open(name: string, release: Release): Promise<void> {
    const host = this.host(name);
    const system = this.system(name);
    const logger: Logger = {
      log: (level, event, message, fields) =>
        void this.lines.push({ ...fields, name, level, event, message }),
      child: () => logger,
    };
    host.process = { ...system };
    host.process.node = await openStateMachineOn(system, release, host.config, {
      logger,
      sources: host.sources,
    });
  }

  async stop(name: string, how: "close" | "kill" | "power" = "kill"): Promise<void> {
    const host = this.host(name);
    if (how === "close") await this.run(this.node(name).close());
    host.process?.clock.halt();
    host.process?.network.end();
    host.process = undefined;
    if (how === "power") host.disk.crash();
    else host.disk.kill();
    this.#network.killHost(name);
  }

  /** Drops or restores all traffic between two hosts. */
  partition(one: string, other: string, cut = true): void {
    this.#network.setLink(one, other, { cut });
    this.#network.setLink(other, one, { cut });
  }

  async deploy(names: readonly string[], release: Release, how?: "close" | "kill"): Promise<void> {
    for (const name of names) {
      await this.stop(name, how);
      await this.start(name, release);
      await this.settle();
    }
  }

  /** Waits for a leader, and then for one negotiation of the version. */
  async settle(): Promise<void> {
    await this.time.runUntil(() => this.leader() !== undefined, { ticksMax: 60_000 });
    await this.time.advance(1_500);
  }

  leader(): string {
    return this.names.find((name) => this.node(name)?.replicator.isLeader()) as string;
  }

  followers(): [string, ...string[]] {
    return this.names.filter((name) => name !== this.leader()) as [string, ...string[]];
  }

  async lead(target: string): Promise<void> {
    if (this.leader() === target) return;
    const action = this.names.length === 2 ? "switch over" : "transfer leadership";
    await this.run(this.node(this.leader()).replicator.order(action, { target }));
    await this.settle();
  }

  /** Sends the command through a follower, if one runs. */
  apply(command: StoreCommand, requestId?: string) {
    const name = this.followers().find((one) => this.node(one)) ?? this.leader();
    return this.run(this.node(name).apply(command, { requestId }));
  }

  async verify() {
    const result = await this.run(
      this.node(this.leader()).replicator.order("verify", {}, { timeoutMs: 60_000 }),
    );
    await this.time.advance(100);
    return result;
  }

  /** Reads every node's state. */
  async read<T>(query: (state: Readonly<Store>) => T): Promise<T[]> {
    await this.time.advance(500);
    return this.run(
      Promise.all(this.names.map((name) => this.node(name).read(query, { level: "ONE" }))),
    );
  }

  health(name: string) {
    return this.run(this.node(name).health());
  }

  each<T>(value: T): T[] {
    return this.names.map(() => value);
  }

  events(level: string): string[] {
    return this.lines.filter((line) => line.level === level).map(({ event }) => event);
  }
}
