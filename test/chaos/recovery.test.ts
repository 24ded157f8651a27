import { mkdtempSync, rmSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, expect, it } from "vitest";
import { freePorts } from "../../cmd/testing/launcher/free-ports.js";
import { until } from "../harness/raft-cluster.js";
import { percentile } from "./support/leader-kills.js";
import { RaftNode } from "./support/raft-cluster.js";

const ROUNDS = Number(process.env.CHAOS_ROUNDS ?? 5);
const WRITERS = 16;
const LOAD_MS = 3_000;
/** Polls of 50 ms. */
const POLLS_MAX = 1_200;

type Settings = Record<string, string>;

interface Case {
  readonly mode: string;
  readonly fault: string;
  readonly nodes: number;
  /** Of the node at this position, given the cluster addresses of all. Timings keep their defaults. */
  settings(at: number, addresses: readonly string[]): Settings;
  /** The nodes that clients use before the fault, by position. */
  readonly serving: readonly number[];
  /** If present, all serving nodes are lost and clients move to these. */
  readonly fallback?: readonly number[];
  /** Whether the mode allows acknowledged writes to be missing afterwards. */
  readonly mayLose?: boolean;
}

const peers = (addresses: readonly string[], first = 0) =>
  addresses.map((address, at) => `n${first + at + 1}:${address}`).join();

const raft = (addresses: readonly string[], first = 0): Settings => ({
  NORNICDB_CLUSTER_MODE: "raft",
  NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "true",
  NORNICDB_CLUSTER_RAFT_PEERS: peers(addresses, first),
});

const pair = (syncMode: string): Case => ({
  mode: `\`ha_standby\`, \`${syncMode}\`, witness`,
  fault: "primary killed",
  nodes: 3,
  serving: [0, 1],
  mayLose: syncMode === "async",
  settings: (at, addresses): Settings =>
    at === 2
      ? { NORNICDB_WITNESS: "true" }
      : {
          NORNICDB_CLUSTER_MODE: "ha_standby",
          NORNICDB_CLUSTER_HA_ROLE: at === 0 ? "primary" : "standby",
          NORNICDB_CLUSTER_HA_PEERS: peers(addresses.slice(0, 2)),
          NORNICDB_CLUSTER_HA_ARBITER: "witness",
          NORNICDB_CLUSTER_HA_ARBITER_ADDR: addresses[2] as string,
          NORNICDB_CLUSTER_HA_SYNC_MODE: syncMode,
        },
});

/** Region `eu` has three nodes, region `us` one. */
function regions(at: number, addresses: readonly string[]): Settings {
  const [eu, us] = [addresses.slice(0, 3), addresses.slice(3)];
  return {
    ...(at < 3 ? raft(eu) : raft(us, 3)),
    NORNICDB_CLUSTER_MODE: "multi_region",
    NORNICDB_CLUSTER_REGION_ID: at < 3 ? "eu" : "us",
    NORNICDB_CLUSTER_REMOTE_REGIONS: (at < 3 ? us : eu)
      .map((address) => `${at < 3 ? "us" : "eu"}:${address}`)
      .join(),
  };
}

const THREE = [0, 1, 2];
const REGIONS = { mode: "`multi_region`", nodes: 4, serving: THREE, settings: regions };
const CASES: readonly Case[] = [
  {
    mode: "`standalone`",
    fault: "killed and restarted",
    nodes: 1,
    serving: [0],
    settings: () => ({}),
  },
  pair("async"),
  pair("semi_sync"),
  pair("sync"),
  {
    mode: "`raft`",
    fault: "leader killed",
    nodes: 3,
    serving: THREE,
    settings: (_, all) => raft(all),
  },
  { ...REGIONS, fault: "leader of the region killed" },
  { ...REGIONS, fault: "region lost", fallback: [3], mayLose: true },
];

/** Clients that create nodes, and go to another server after any failure. */
class Writers {
  readonly acknowledged: string[] = [];
  /** When the most recently sent of the acknowledged writes was sent. */
  lastSentMs = 0;
  #isStopped = false;
  readonly #running: Promise<unknown>;

  constructor(public targets: readonly RaftNode[]) {
    this.#running = Promise.all(Array.from({ length: WRITERS }, (_, at) => this.#run(at)));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }

  async #run(writer: number): Promise<void> {
    for (let count = 0, target = writer; !this.#isStopped; count += 1) {
      const id = `w${writer}-${count}`;
      const node = this.targets[target % this.targets.length] as RaftNode;
      const sentMs = performance.now();
      const commands = [{ op: "put_node", id }];
      const answer = await node.post("/commands", { commands }).catch(() => undefined);
      if (answer?.status === 200) {
        this.acknowledged.push(id);
        this.lastSentMs = Math.max(this.lastSentMs, sentMs);
      } else {
        target += 1;
        await sleep(10);
      }
    }
  }
}

function leaderOf(nodes: readonly RaftNode[]): Promise<RaftNode> {
  const find = async () => {
    for (const node of nodes) if ((await node.health())?.is_leader) return node;
    return undefined;
  };
  return until("a node leads", find, POLLS_MAX);
}

/** Injects the fault. @returns the write pause in milliseconds */
async function interrupt(one: Case, nodes: readonly RaftNode[], writers: Writers) {
  const serving = writers.targets;
  const victims = one.fallback === undefined ? [await leaderOf(serving)] : serving;
  const faultMs = performance.now();
  await Promise.all(victims.map((node) => node.kill()));
  const killedMs = performance.now();
  const restart = async () => {
    if (one.fallback !== undefined) {
      writers.targets = one.fallback.map((at) => nodes[at] as RaftNode);
      return;
    }
    // A pair that waits for its standby accepts no writes until the old primary is back.
    if (serving.length > 1) await leaderOf(serving);
    await victims[0]?.start();
  };
  const resumed = async () => {
    while (writers.lastSentMs < killedMs && performance.now() < killedMs + 60_000) await sleep(2);
    return writers.lastSentMs < killedMs ? Infinity : performance.now() - faultMs;
  };
  const [pauseMs] = await Promise.all([resumed(), restart()]);
  return pauseMs;
}

async function measure(one: Case): Promise<{ pauseMs: number; lost: number; total: number }> {
  const directory = mkdtempSync(path.join(tmpdir(), "nornic-recovery-"));
  const addresses = (await freePorts(2 * one.nodes)).map((port) => `127.0.0.1:${port}`);
  const cluster = addresses.slice(0, one.nodes);
  const nodes = cluster.map(
    (clusterAddress, index) =>
      new RaftNode({
        index,
        clusterAddress,
        httpAddress: addresses[one.nodes + index] as string,
        dataDir: path.join(directory, String(index)),
        connections: WRITERS + 2,
        environment: () => one.settings(index, cluster),
      }),
  );
  let writers: Writers | undefined;
  try {
    await Promise.all(nodes.map((node) => node.start()));
    const active = new Writers(one.serving.map((at) => nodes[at] as RaftNode));
    writers = active;
    await until("writes are acknowledged", async () => active.acknowledged.length > 0, POLLS_MAX);
    await sleep(LOAD_MS);
    const pauseMs = await interrupt(one, nodes, active);
    await active.stop();
    const { status, body } = await (await leaderOf(active.targets)).post(
      "/query?consistency=LEADER",
      {
        statement: "MATCH (n) RETURN elementId(n)",
      },
    );
    expect(status).toBe(200);
    const stored = new Set(body.rows.flat());
    const lost = active.acknowledged.filter((id) => !stored.has(id)).length;
    return { pauseMs, lost, total: active.acknowledged.length };
  } finally {
    await Promise.all([writers?.stop(), ...nodes.map((node) => node.dispose())]);
    rmSync(directory, { recursive: true, force: true });
  }
}

const table = [
  "| mode | fault | write pause, median | longest | acknowledged writes lost, most in one run |",
  "|---|---|---|---|---|",
];
afterAll(() => {
  const method = `${ROUNDS} runs each, ${WRITERS} writers, ${availableParallelism()} cores, Node ${process.version}`;
  console.log(`${table.join("\n")}\n\n${method}`);
});

it.each(CASES)(
  "$mode, $fault: writes resume, and no more is lost than the mode states",
  async (one) => {
    const runs = [];
    for (let round = 0; round < ROUNDS; round += 1) runs.push(await measure(one));
    const pauses = runs.map(({ pauseMs }) => pauseMs);
    const seconds = (share: number) => `${(percentile(pauses, share) / 1_000).toFixed(2)} s`;
    const worst = runs.reduce((most, run) => (run.lost > most.lost ? run : most));
    table.push(
      `| ${one.mode} | ${one.fault} | ${seconds(50)} | ${seconds(100)} | ${worst.lost} of ${worst.total} |`,
    );
    expect(Math.max(...pauses)).toBeLessThan(Infinity);
    if (!one.mayLose) expect(worst.lost).toBe(0);
  },
);
