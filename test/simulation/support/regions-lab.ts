import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import {
  type JsonValue,
  NO_POSITION,
  type NodeId,
  parseNodeId,
  parseRegionId,
  type RegionId,
} from "../../../pkg/base/index.ts";
import type { Config } from "../../../pkg/config/index.ts";
import { loadOrCreateIdentity } from "../../../pkg/data-dir/identity.ts";
import type { ReplicatorClient } from "../../../pkg/replication/client/replicator-client.ts";
import { ReplicationError } from "../../../pkg/replication/errors.ts";
import type { Health, RegionHealth } from "../../../pkg/replication/health-types.ts";
import type { MultiRegionSettings } from "../../../pkg/replication/multi-region/index.ts";
import type { Durability, Receipt } from "../../../pkg/replication/replicator.ts";
import {
  type LogFields,
  type Metrics,
  noMetrics,
  silentLogger,
} from "../../../pkg/runtime/index.ts";
import { encodeOperations, type Operation, openRegionStorage } from "../../../pkg/storage/index.ts";
import { openSegmentedLog } from "../../../pkg/wal/index.ts";
import { type NodeTime, SimNetwork, seededRandom, VirtualTime } from "../../support/index.ts";
import { clusterConfigOf, SimNode } from "../../support/sim-node.ts";
import { settleDiskAndRemovals } from "./settle-disk.ts";
import { withoutSyncs } from "./without-syncs.ts";

export const [EU, US, AP] = ["eu", "us", "ap"].map((name) => parseRegionId(name) as RegionId) as [
  RegionId,
  RegionId,
  RegionId,
];

const CLUSTER = "all-regions";
const PORT = 7688;
const DIRECTORY = "/replication";
const TICKS_MAX = 2_000_000;

type Storage = Awaited<ReturnType<typeof openStorage>>;
export type NodeSettings = Partial<Omit<MultiRegionSettings, "self">> & {
  readonly skewMs?: number;
  readonly clusterId?: string;
  /** Gives the node other random numbers than its namesake in another lab. */
  readonly seed?: string;
  /** The highest format level that the node supports. By default it stays at level 1. */
  readonly newestLevel?: number;
  readonly verifyIntervalMs?: number;
  readonly writeConsistency?: string;
  /**
   * The host name that the region's only node uses for itself. Other regions reach it by `name`.
   */
  readonly innerName?: string;
};

function openStorage(path: string) {
  return openRegionStorage({ path, threads: "single" });
}

/** A member of a region, with its store in real SQLite files. */
export class LabNode extends SimNode {
  readonly id: NodeId;
  readonly region: RegionId;
  readonly lines: { readonly event: string; readonly fields: LogFields }[] = [];
  readonly #lab: RegionsLab;
  readonly #folder = mkdtempSync(join(tmpdir(), "regions-lab-"));
  #incarnation = 0;
  /** Set by the first start. */
  clock!: NodeTime;
  client!: ReplicatorClient;
  storage: Storage | undefined;
  #settings: NodeSettings;

  constructor(lab: RegionsLab, region: RegionId, at: number, given: NodeSettings) {
    super(`${region}-${at}`, lab);
    this.#lab = lab;
    this.region = region;
    // Node ids deliberately repeat across regions.
    this.id = parseNodeId(`n${at}`) as NodeId;
    this.#settings = given;
  }

  /** Starts a process. The caller advances simulated time. */
  async start(): Promise<void> {
    const { seed = "", skewMs = 0, newestLevel } = this.#settings;
    const { time, random, metrics } = this.#lab;
    this.#incarnation += 1;
    this.clock = time.clock({ skewMs });
    const system = this.spawn({
      clock: this.clock,
      random: random.fork(`${seed}${this.name}-${this.#incarnation}`),
    });
    this.storage ??= await openStorage(this.storeFile);
    const position = this.storage.getWALPosition();
    if (position.index > 0 && !this.disk.exists(DIRECTORY)) {
      // The store is a restored snapshot, so its log begins at the same position.
      await loadOrCreateIdentity({ nodeId: this.id, clusterId: CLUSTER }, DIRECTORY, system);
      const ports = { ...system, metrics, logger: silentLogger };
      const log = await openSegmentedLog({
        ...ports,
        directory: `${DIRECTORY}/wal`,
        clusterId: CLUSTER,
      });
      await log.reset(position);
      await log.close();
    }
    this.client = this.open(this.#config(), withoutSyncs(this.storage, newestLevel), {
      metrics,
      limits: { drainTimeoutMs: 1_000 },
      log: (_level, event, _message, fields = {}) => void this.lines.push({ event, fields }),
    });
    await this.client.start();
  }

  #config(): Config {
    const given = { ...this.#lab.settingsOf(this.region), ...this.#settings };
    const { innerName, verifyIntervalMs } = given;
    const members = this.#lab.of(this.region);
    return clusterConfigOf({
      MODE: "multi_region",
      NODE_ID: this.id,
      DATA_DIR: DIRECTORY,
      BIND_ADDR: at(innerName ?? this.name),
      INSECURE: "true",
      ...(verifyIntervalMs !== undefined && { VERIFY_INTERVAL: `${verifyIntervalMs}ms` }),
      ...(given.writeConsistency && { WRITE_CONSISTENCY: given.writeConsistency }),
      RAFT_CLUSTER_ID: given.clusterId ?? CLUSTER,
      RAFT_BOOTSTRAP: "true",
      RAFT_PEERS: members.map(({ id, name }) => `${id}:${at(innerName ?? name)}`).join(),
      RAFT_ELECTION_TIMEOUT: "200ms",
      RAFT_HEARTBEAT_TIMEOUT: "40ms",
      RAFT_LEADER_LEASE_TIMEOUT: "100ms",
      RAFT_COMMIT_TIMEOUT: "4s",
      REGION_ID: this.region,
      REMOTE_REGIONS: given.remotes.map(({ region, address }) => `${region}:${address}`).join(),
      CROSS_REGION_MODE: given.mode,
      CROSS_REGION_BATCH_SIZE: `${given.batchChanges}`,
      CROSS_REGION_BATCH_TIMEOUT: `${given.batchMs}ms`,
      CROSS_REGION_KEPT_CHANGES: `${given.keptChangesMax}`,
      CONFLICT_STRATEGY: given.strategy,
      REGION_CLOCK_DRIFT: `${given.driftMsMax}ms`,
      TOMBSTONE_RETENTION: `${given.tombstoneMs}ms`,
    });
  }

  get storeFile(): string {
    return join(this.#folder, "graph.db");
  }

  async snapshot(): Promise<readonly Uint8Array[]> {
    const reader = await (this.storage as Storage).snapshot();
    const chunks: Uint8Array[] = [];
    for await (const chunk of reader.chunks()) chunks.push(Uint8Array.from(chunk));
    await reader.close();
    return chunks;
  }

  /** Restarts the node on a new disk that is empty, or holds the restored snapshot. */
  async replaceDisk(snapshot?: readonly Uint8Array[]): Promise<void> {
    await this.stop();
    this.remove();
    mkdirSync(this.#folder);
    await this.loadDisk();
    if (snapshot !== undefined) {
      const storage = await openStorage(this.storeFile);
      await storage.restore(Readable.from(snapshot));
      await storage.close();
    }
    await this.resume();
  }

  /** Restarts the node with its current settings. */
  resume(): Promise<void> {
    return this.restart(this.#settings);
  }

  /** Seeds this node from a snapshot of another, before its first start. */
  async copyFrom(other: LabNode): Promise<void> {
    const reader = await (other.storage as Storage).snapshot();
    this.storage = await openStorage(join(this.#folder, "graph.db"));
    await this.storage.restore(reader.chunks());
    await reader.close();
  }

  /** Restarts the node on the same data with new settings. */
  async restart(given: NodeSettings = {}): Promise<void> {
    await this.stop();
    this.#settings = given;
    this.storage = await openStorage(join(this.#folder, "graph.db"));
    await this.#lab.run(this.start());
  }

  async stop(): Promise<void> {
    if (this.storage === undefined) return;
    if (this.system !== undefined) await this.#lab.run(this.client.shutdown());
    this.crash("kill");
    await this.storage?.close();
    this.storage = undefined;
  }

  remove(): void {
    rmSync(this.#folder, { recursive: true, force: true });
  }

  /** Runs a write to completion. Returns its error instead of throwing it. */
  async write(
    operations: readonly Operation[],
    durability?: Durability,
  ): Promise<Receipt | ReplicationError> {
    return this.#lab.run(this.writing(operations, durability));
  }

  /** Like `write`, but does not advance simulated time. */
  writing(
    operations: readonly Operation[],
    durability?: Durability,
  ): Promise<Receipt | ReplicationError> {
    const applied = this.client.apply(encodeOperations(operations), { durability });
    return applied.catch((error: unknown) => {
      if (error instanceof ReplicationError) return error;
      throw error;
    });
  }

  order(action: string, args: { readonly [name: string]: JsonValue } = {}): Promise<JsonValue> {
    return this.#lab.run(this.client.order(action, args, { timeoutMs: 12_000 }));
  }

  health(): Promise<Health> {
    return this.#lab.run(this.client.health());
  }

  async regionHealth(region: RegionId): Promise<RegionHealth | undefined> {
    return (await this.client.health()).regions?.find((other) => other.region === region);
  }

  /** Waits until this node's health report for the region matches `expected`. */
  awaitRegionHealth(region: RegionId, expected: Partial<RegionHealth>): Promise<void> {
    return this.#lab.eventually(async () => {
      const seen: Partial<RegionHealth> = (await this.regionHealth(region)) ?? {};
      return Object.entries(expected).every(
        ([name, value]) => seen[name as keyof RegionHealth] === value,
      );
    });
  }

  async has(id: string): Promise<boolean> {
    return (await this.storage?.getNode(id, NO_POSITION)) !== undefined;
  }

  /** Counts the node's log lines with this event name. */
  countLogged(event: string): number {
    return this.lines.filter((line) => line.event === event).length;
  }
}

function at(name: string): string {
  return `${name}:${PORT}`;
}

export const put = (id: string, properties: Readonly<Record<string, number>> = {}): Operation => ({
  op: "put_node",
  id,
  labels: ["T"],
  properties,
});

/** A simulated multi-region deployment. */
export class RegionsLab {
  readonly time = new VirtualTime({ settle: settleDiskAndRemovals });
  readonly random = seededRandom("regions-lab");
  readonly network = new SimNetwork({ time: this.time, random: this.random.fork("network") });
  readonly metrics: Metrics;
  readonly nodes: LabNode[];
  readonly #regions: readonly RegionId[];

  constructor(
    regions: readonly RegionId[],
    nodesEach: number,
    given: Readonly<Partial<Record<string, NodeSettings>>> = {},
    metrics: Metrics = noMetrics,
  ) {
    this.#regions = regions;
    this.metrics = metrics;
    this.nodes = [];
    for (const region of regions) {
      for (let node = 1; node <= nodesEach; node += 1) {
        this.nodes.push(new LabNode(this, region, node, given[region] ?? {}));
      }
    }
  }

  static async started(...args: ConstructorParameters<typeof RegionsLab>): Promise<RegionsLab> {
    const lab = new RegionsLab(...args);
    await lab.start(lab.nodes);
    return lab;
  }

  async start(nodes: readonly LabNode[]): Promise<void> {
    await this.run(Promise.all(nodes.map((node) => node.start())));
  }

  settingsOf(self: RegionId): MultiRegionSettings {
    const others = this.nodes.filter(({ region }) => region !== self);
    return {
      self,
      remotes: others.map(({ region, name }) => ({ region, address: at(name) })),
      mode: "async",
      batchChanges: 100,
      batchMs: 40,
      strategy: "last_write_wins",
      driftMsMax: 10_000,
      tombstoneMs: 3_600_000,
      keptChangesMax: 0,
    };
  }

  of(region: RegionId): readonly LabNode[] {
    return this.nodes.filter((node) => node.region === region);
  }

  run<T>(promise: Promise<T>): Promise<T> {
    return this.time.run(promise, { ticksMax: TICKS_MAX });
  }

  until(condition: () => boolean): Promise<void> {
    return this.time.runUntil(condition, { ticksMax: TICKS_MAX });
  }

  /** Polls the condition every 20 ms of simulated time until it holds. */
  async eventually(condition: () => Promise<boolean>): Promise<void> {
    const poll = async () => {
      while (!(await condition()))
        await new Promise<void>((next) => void this.time.after(20, next));
    };
    await this.run(poll());
  }

  /** Waits for the region to have a leader, and returns it. */
  async leader(region: RegionId): Promise<LabNode> {
    const leading = () => this.of(region).find(({ client }) => client?.isLeader());
    await this.until(() => leading() !== undefined);
    return leading() as LabNode;
  }

  async followers(region: RegionId): Promise<readonly LabNode[]> {
    const leader = await this.leader(region);
    return this.of(region).filter((node) => node !== leader);
  }

  /** Waits until every running node has the graph node with this id. */
  everywhere(id: string): Promise<void> {
    return this.eventually(async () => {
      const running = this.nodes.filter(({ storage }) => storage !== undefined);
      return (await Promise.all(running.map((node) => node.has(id)))).every(Boolean);
    });
  }

  /**
   * Disconnects two regions in both directions, or reconnects them. Dials are refused, because a
   * dropped one would delay the reconnection by the connect timeout.
   */
  cut(a: RegionId, b: RegionId, cut = true): void {
    for (const from of this.of(a)) {
      for (const to of this.of(b)) {
        this.network.setLink(from.name, to.name, { refuse: cut });
        this.network.setLink(to.name, from.name, { refuse: cut });
        if (cut) this.network.reset(from.name, to.name);
      }
    }
  }

  get regions(): readonly RegionId[] {
    return this.#regions;
  }

  async close(): Promise<void> {
    for (const node of this.nodes) {
      await node.stop();
      node.remove();
    }
  }
}
