import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ObjectStore } from "../../../pkg/backup/index.ts";
import { delay, type Timers } from "../../../pkg/runtime/index.ts";
import { SimWitness } from "../../../pkg/simulation/sim-witness.ts";
import { type ModeName, sitesOf, WITNESS } from "../../../pkg/simulation/topology.ts";
import { MemoryBucket, unavailable } from "../../support/backup/memory-bucket.ts";
import { type SeededRandom, SimNetwork, seededRandom, VirtualTime } from "../../support/index.ts";
import { Machine } from "../queries/machine.ts";
import { settleDiskAndRemovals } from "../support/settle-disk.ts";

/** Deployments with the same time and bucket run side by side, on separate networks. */
interface SimulationOptions {
  readonly time?: VirtualTime;
  readonly bucket?: MemoryBucket;
  /** Replaces the random settings of the backup. */
  readonly settings?: Readonly<Record<string, string>>;
}

/** Production nodes on simulated machines, of which the first site writes to a simulated bucket. */
export class BackupSimulation {
  readonly time: VirtualTime;
  readonly random: SeededRandom;
  readonly bucket: MemoryBucket;
  readonly folder = mkdtempSync(join(existsSync("/dev/shm") ? "/dev/shm" : tmpdir(), "backup-"));
  readonly problems: string[] = [];
  /** The log lines about another writer of the backup. */
  readonly alarms: string[] = [];
  readonly key: string | undefined;
  /** Whether neither retention nor a gap may remove a position from the backup. */
  readonly keepsEverything: boolean;
  readonly machines: readonly Machine[];
  /** The machines of the other region. */
  readonly remote: readonly Machine[];
  /** Per thousand requests to the bucket. */
  failureRate = 0;
  /** Added to every request to the bucket. */
  latencyMs = 0;
  readonly #network: SimNetwork;
  readonly #witness: SimWitness | undefined;

  constructor(mode: ModeName, seed: number, options: SimulationOptions = {}) {
    this.time = options.time ?? new VirtualTime({ settle: settleDiskAndRemovals });
    this.bucket = options.bucket ?? new MemoryBucket();
    const { time, folder } = this;
    const random = seededRandom(`backup-${mode}-${seed}`);
    this.random = random;
    this.key = random.chance(1, 2) ? "k".repeat(32) : undefined;
    this.keepsEverything = seed % 2 === 1;
    const defaults = { delayMsMin: 0, delayMsMax: random.pick([1, 10]) };
    this.#network = new SimNetwork({ time, random: random.fork("network"), defaults });
    const context = {
      time,
      random,
      folder,
      network: this.#network,
      bug: undefined,
      trailingEntries: this.keepsEverything ? 10_000 : 4,
      segmentEntries: this.keepsEverything ? 0 : 8,
      backupStore: (timers: Timers) => this.#connect(timers),
      onLog: (event: string, message: string) => {
        if (event === "backup_reclaimed" || message.includes("belongs to another history"))
          this.alarms.push(message);
      },
      report: (problem: string) => void this.problems.push(problem),
    };
    const backup = options.settings ?? this.#backupSettings();
    const pair = mode === "ha_standby" && { NORNICDB_CLUSTER_HA_SYNC_MODE: "async" };
    const [own = [], remote = []] = sitesOf(mode, "sync").map(({ machines }, site) =>
      [...machines].map(
        ([name, env]) => new Machine(name, { ...env, ...pair, ...(site === 0 && backup) }, context),
      ),
    );
    this.machines = own;
    this.remote = remote;
    if (mode === "ha_standby") this.#witness = new SimWitness(WITNESS, context);
  }

  #backupSettings(): Record<string, string> {
    const { random, key } = this;
    return {
      NORNICDB_BACKUP_URL: "file:///backup",
      NORNICDB_BACKUP_INTERVAL: random.pick(["100ms", "500ms"]),
      NORNICDB_BACKUP_SNAPSHOT_INTERVAL: random.pick(["3s", "8s", "24h"]),
      ...(key !== undefined && { NORNICDB_BACKUP_ENCRYPTION_KEY: key }),
      ...(!this.keepsEverything && {
        NORNICDB_BACKUP_RETENTION: random.pick(["0s", "6s"]),
        NORNICDB_BACKUP_RETAIN_SNAPSHOTS: random.pick(["1", "2"]),
        NORNICDB_BACKUP_LOG_BYTES: random.pick(["0", "1000000"]),
      }),
    };
  }

  /** A request can fail before or after it takes effect, and its process can die in between. */
  #connect(timers: Timers): ObjectStore {
    return this.bucket.connect(async () => {
      await delay(timers, this.latencyMs + this.random.below(20));
      if (this.random.below(1_000) < this.failureRate) throw unavailable();
    });
  }

  async start(machines = [...this.machines, ...this.remote]): Promise<void> {
    await this.#witness?.start();
    for (const machine of machines) machine.boot();
  }

  wait(lowMs: number, highMs = lowMs): Promise<void> {
    return delay(this.time, this.random.between(lowMs, highMs));
  }

  async until<T>(what: string, probe: () => T | undefined | Promise<T | undefined>): Promise<T> {
    for (let waitedMs = 0; waitedMs < 120_000; waitedMs += 100) {
      const found = await probe();
      if (found !== undefined) return found;
      await this.wait(100);
    }
    const states = this.machines.map(({ process }) => process?.replicator?.health());
    throw new Error(`timed out waiting for ${what}: ${JSON.stringify(await Promise.all(states))}`);
  }

  leader(machines = this.machines): Machine | undefined {
    return machines.find(({ process }) => process?.queries && process.replicator?.isLeader());
  }

  /** The machine keeps its connection to the bucket. */
  isolate({ name }: Machine, cut: boolean): void {
    for (const other of [...this.machines, ...this.remote]) {
      if (other.name === name) continue;
      this.#network.setLink(name, other.name, { cut });
      this.#network.setLink(other.name, name, { cut });
    }
  }

  async close(): Promise<void> {
    for (const machine of [...this.machines, ...this.remote]) await machine.close();
    rmSync(this.folder, { recursive: true });
  }
}
