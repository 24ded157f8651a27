import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { expect } from "vitest";
import {
  LocalCluster,
  loopbackAddresses,
  type Topology,
} from "../../cmd/testing/launcher/index.ts";
import type { Mode } from "../../pkg/replication/index.ts";
import { openRegionStorage, openSqliteStorage } from "../../pkg/storage/index.ts";
import { BackupModel, readGraph } from "../support/backup/model.ts";
import { type SeededRandom, seededRandom } from "../support/index.ts";
import { run } from "../support/nornicctl.ts";
import { healthOf, httpRequest } from "./http-request.ts";
import { NORNICD, type Nornicd, spawnNode } from "./nornicd.ts";
import { BUCKET, type SeaweedProcess } from "./peers/seaweed-process.ts";
import { untilWritable } from "./readiness.ts";
import { ignoreUnavailable, until } from "./until.ts";

export interface BackupStatus {
  readonly state: string;
  readonly error: string | null;
  readonly archived_index: number | null;
  readonly snapshot_at: number | null;
  readonly appliedIndex: number;
}

export async function backupStatus({ url }: Pick<Nornicd, "url">): Promise<BackupStatus> {
  const replication = await healthOf(url);
  return { ...replication.backup, appliedIndex: replication.applied_index };
}

/** Waits until the backup holds all that the node has applied by now. */
export async function untilArchived(node: Pick<Nornicd, "url">): Promise<void> {
  const { appliedIndex } = await backupStatus(node);
  const isArchived = async () => ((await backupStatus(node)).archived_index ?? -1) >= appliedIndex;
  await until("the backup has caught up", isArchived, 1_200);
}

const NODES = ["a", "b", "c"];
const TOPOLOGIES: Readonly<Record<Mode, Topology>> = {
  standalone: { mode: "standalone" },
  ha_standby: { mode: "ha_standby", members: ["a", "b"], witness: "w" },
  raft: { mode: "raft", voters: NODES },
  multi_region: { mode: "multi_region", regions: { eu: NODES, us: ["u"] } },
};
const IDS = {
  standalone: ["a"],
  ha_standby: ["w", "a", "b"],
  raft: NODES,
  multi_region: [...NODES, "u"],
};
const PAIR = {
  NORNICDB_CLUSTER_HA_SYNC_MODE: "async",
  NORNICDB_CLUSTER_HA_HEARTBEAT_MS: "200",
  NORNICDB_CLUSTER_HA_FAILOVER_TIMEOUT: "2s",
  NORNICDB_CLUSTER_HA_LEASE_TTL: "1500ms",
  NORNICDB_CLUSTER_HA_MAX_RECONNECT_BACKOFF: "200ms",
};

export interface RoundOptions {
  readonly mode: Mode;
  readonly seed: number;
  readonly rounds: number;
  readonly server: SeaweedProcess;
}

/**
 * Runs real processes against a real bucket. Each round kills the leader during writes, and restores
 * a random position with nornicctl. A clean stop of all nodes ends the run.
 */
export async function runProcessRounds({
  mode,
  seed,
  rounds,
  server,
}: RoundOptions): Promise<void> {
  const backup = {
    ...server.environment(),
    NORNICDB_BACKUP_URL: `s3://${BUCKET}/${mode}-${seed}`,
    NORNICDB_BACKUP_SNAPSHOT_INTERVAL: "3s",
    ...(seed % 2 === 1 && { NORNICDB_BACKUP_ENCRYPTION_KEY: "0123456789abcdef".repeat(2) }),
  };
  const cluster = new LocalCluster({
    topology: TOPOLOGIES[mode],
    addresses: await loopbackAddresses(IDS[mode]),
    directory: mkdtempSync(path.join(tmpdir(), "backup-rounds-")),
    environment: (id) => (id === "w" ? {} : { ...backup, ...(mode === "ha_standby" && PAIR) }),
    process: { program: NORNICD },
    spawn: spawnNode,
  });
  try {
    await Promise.all(cluster.ids().map((id) => cluster.launch(id)));
    const rig = new Rounds(cluster, mode, seededRandom(`${mode}-${seed}`), backup);
    await rig.untilFirstSnapshot();
    for (let round = 0; round < rounds; round += 1) await rig.killAndRestore();
    await rig.stopAndRestore();
  } finally {
    await cluster.destroy();
  }
}

class Rounds {
  private readonly cluster: LocalCluster;
  private readonly mode: Mode;
  private readonly random: SeededRandom;
  private readonly environment: Record<string, string>;
  readonly #model = new BackupModel();
  readonly #from: string;

  constructor(
    cluster: LocalCluster,
    mode: Mode,
    random: SeededRandom,
    environment: Record<string, string>,
  ) {
    this.cluster = cluster;
    this.mode = mode;
    this.random = random;
    this.environment = environment;
    this.#from = `${environment.NORNICDB_BACKUP_URL}${mode === "multi_region" ? "/eu" : ""}`;
  }

  #leader(): Promise<string> {
    const ids = this.cluster.running().filter((id) => NODES.includes(id));
    return until("there is a leader", () => this.cluster.findLeader(ids), 1_200);
  }

  /** No position before it can be restored, and a new bucket may take seconds to accept it. */
  async untilFirstSnapshot(): Promise<void> {
    if (this.mode === "multi_region") await untilWritable(this.cluster, "u", ["u"]);
    await untilArchived(this.cluster.node(await this.#leader()));
  }

  async #write(id: string): Promise<void> {
    const commands = this.#model.nextWrite((bound) => this.random.below(bound), id === "u");
    const url = `${this.cluster.node(id).url}/commands`;
    const { status, text } = await httpRequest(url, "POST", { commands });
    expect(status, text).toBe(200);
  }

  async #writeSome(): Promise<void> {
    for (let count = this.random.between(5, 25); count > 0; count -= 1) {
      if (this.mode === "multi_region" && this.random.chance(1, 4)) await this.#write("u");
      await this.#write(await this.#leader());
    }
  }

  async #observe(id: string): Promise<void> {
    const url = `${this.cluster.node(id).url}/nodes?label=Write&limit=10000`;
    const markers = await until("the markers are read", async () => {
      return JSON.parse((await httpRequest(url)).text).items;
    });
    this.#model.observe(markers);
  }

  async killAndRestore(): Promise<void> {
    const { cluster, random } = this;
    await this.#writeSome();
    const victim = await this.#leader();
    if (this.mode === "ha_standby") {
      const standby = victim === "a" ? "b" : "a";
      await until("the standby is in sync", () => cluster.isOk(standby, "/sync"), 1_200);
    }
    const inFlight = Array.from({ length: 8 }, () => this.#write(victim).catch(ignoreUnavailable));
    await Promise.race(inFlight);
    await cluster.kill(victim);
    if (this.mode !== "standalone") await this.#writeSome();
    await cluster.launch(victim);
    await this.#writeSome();
    const leader = await this.#leader();
    await this.#observe(leader);
    await untilArchived(cluster.node(leader));
    await this.#expectRestored(random.pick(this.#model.positions()) - random.below(2));
  }

  async stopAndRestore(): Promise<void> {
    await this.#writeSome();
    await this.#observe(await this.#leader());
    await this.cluster.stopAll("SIGTERM");
    await this.#expectRestored(this.#model.lastPosition);
    const verified = await run(["backup", "verify", "--from", this.#from], this.environment);
    expect([verified.err, verified.exit]).toEqual(["", 0]);
  }

  async #expectRestored(position: number): Promise<void> {
    const dataDir = path.join(this.cluster.directory, "restored");
    const args = ["--from", this.#from, "--data-dir", dataDir, "--position", String(position)];
    const restored = await run(["restore", ...args], this.environment);
    expect([restored.err, restored.exit]).toEqual(["", 0]);
    const options = { path: path.join(dataDir, "graph.db"), threads: "single" } as const;
    const isRegion = this.mode === "multi_region";
    const storage = await (isRegion ? openRegionStorage(options) : openSqliteStorage(options));
    try {
      expect(await readGraph(storage)).toEqual(this.#model.at(position));
    } finally {
      await storage.close();
      rmSync(dataDir, { recursive: true });
    }
  }
}
