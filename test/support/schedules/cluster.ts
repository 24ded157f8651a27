import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import type { LocalCluster } from "../../../cmd/testing/launcher/index.ts";
import { HaPair } from "../../harness/ha-pair.ts";
import { httpRequest } from "../../harness/http-request.ts";
import { RaftCluster } from "../../harness/raft-cluster.ts";
import { until } from "../../harness/until.ts";

export const MODES = ["raft", "pair"] as const;
export type Mode = (typeof MODES)[number];

const LISTENERS = {
  NORNICDB_BOLT_ENABLED: "true",
  NORNICDB_BOLT_ADDR: "127.0.0.1:0",
  NORNICDB_SQL_ENABLED: "true",
  NORNICDB_SQL_ADDR: "127.0.0.1:0",
};

/** Long timeouts keep a loaded machine from causing leader changes that no schedule asked for. */
const RAFT = { ...LISTENERS, NORNICDB_CLUSTER_RAFT_ELECTION_TIMEOUT: "3s" };
const PAIR = {
  ...LISTENERS,
  NORNICDB_CLUSTER_HA_SYNC_MODE: "sync",
  NORNICDB_CLUSTER_HA_FAILOVER_TIMEOUT: "20s",
  NORNICDB_CLUSTER_HA_LEASE_TTL: "15s",
};

/** Three Raft voters, or a `sync` pair with a witness. */
export class ScheduleCluster {
  readonly mode: Mode;
  private readonly processes: LocalCluster;
  private readonly ids: readonly string[];

  private constructor(mode: Mode, processes: LocalCluster, ids: readonly string[]) {
    this.mode = mode;
    this.processes = processes;
    this.ids = ids;
  }

  /** @param program - a server to run instead of this build's */
  static async start(mode: Mode, program?: string): Promise<ScheduleCluster> {
    const directory = mkdtempSync(path.join(tmpdir(), "schedules-"));
    const ids = mode === "raft" ? ["a", "b", "c"] : ["a", "b"];
    const processes =
      mode === "raft"
        ? await RaftCluster.make(directory, ids, RAFT)
        : await HaPair.make(directory, { witness: true, named: true, environment: PAIR });
    if (program !== undefined) for (const id of ids) processes.programs.set(id, program);
    try {
      if (processes instanceof HaPair) await processes.startBoth();
      else await Promise.all(ids.map((id) => processes.launch(id)));
    } catch (error) {
      await processes.destroy();
      throw error;
    }
    return new ScheduleCluster(mode, processes, ids);
  }

  /** The leader and one follower. */
  async roles(): Promise<readonly [string, string]> {
    const leader = await until("a leader is elected", () => this.processes.findLeader(this.ids));
    return [leader, this.ids.find((id) => id !== leader) as string];
  }

  addresses(id: string): { http: string; bolt: string; sqlPort: number } {
    const { http, bolt, sql } = this.processes.node(id).listening as unknown as Listeners;
    return { http, bolt, sqlPort: Number(new URL(sql).port) };
  }

  /** Waits until the node has applied every write that any node has acknowledged. */
  async catchUp(id: string): Promise<void> {
    await until(`${id} has caught up`, () => this.processes.isOk(id, "/counts?consistency=QUORUM"));
  }

  async transferLeadership(from: string, to: string): Promise<void> {
    const route = this.mode === "raft" ? "cluster/transfer-leadership" : "switchover";
    await until(`${to} is the leader`, async () => {
      if (await this.processes.isOk(to, "/leader")) return true;
      await httpRequest(`${this.addresses(from).http}/admin/${route}`, "POST", { target: to });
      return this.processes.isOk(to, "/leader");
    });
    if (this.processes instanceof HaPair) await this.processes.streams(from);
    await this.catchUp(from);
  }

  stop(): Promise<void> {
    return this.processes.destroy();
  }
}

type Listeners = Readonly<Record<"http" | "bolt" | "sql", string>>;
