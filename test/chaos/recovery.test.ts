import { availableParallelism } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, expect, it } from "vitest";
import { type Environment, numberedIds, type Topology } from "../../cmd/testing/launcher/index.ts";
import { type Figures, saveResults } from "../bench/support/report.ts";
import { until, untilSucceeds } from "../harness/until.ts";
import { percentile } from "./support/leader-kills.ts";
import { createNodes, destroyNodes, type RaftNode } from "./support/raft-cluster.ts";

const ROUNDS = Number(process.env.CHAOS_ROUNDS ?? 5);
const WRITERS = 16;
const LOAD_MS = 3_000;
/** Polls of 50 ms. */
const POLLS_MAX = 1_200;

interface Case {
  readonly mode: string;
  readonly fault: string;
  readonly nodes: number;
  /** The nodes are named `n1`, `n2`, and so on. */
  readonly topology: Topology;
  /** Additional settings. Timeouts keep their defaults. */
  readonly environment?: Environment;
  /** The nodes that clients use before the fault, by position. */
  readonly serving: readonly number[];
  /** If present, all serving nodes are lost and clients move to these. */
  readonly fallback?: readonly number[];
  /** Whether the mode allows acknowledged writes to be missing afterwards. */
  readonly mayLose?: boolean;
}

const pair = (syncMode: string): Case => ({
  mode: `\`ha_standby\`, \`${syncMode}\`, witness`,
  fault: "primary killed",
  nodes: 3,
  serving: [0, 1],
  mayLose: syncMode === "async",
  topology: { mode: "ha_standby", members: ["n1", "n2"], witness: "n3" },
  environment: { NORNICDB_CLUSTER_HA_SYNC_MODE: syncMode },
});

const THREE = [0, 1, 2];
const REGIONS = {
  mode: "`multi_region`",
  nodes: 4,
  serving: THREE,
  topology: { mode: "multi_region", regions: { eu: numberedIds(3), us: ["n4"] } } as const,
};
const CASES: readonly Case[] = [
  {
    mode: "`standalone`",
    fault: "killed and restarted",
    nodes: 1,
    serving: [0],
    topology: { mode: "standalone" },
  },
  pair("async"),
  pair("semi_sync"),
  pair("sync"),
  {
    mode: "`raft`",
    fault: "leader killed",
    nodes: 3,
    serving: THREE,
    topology: { mode: "raft", voters: numberedIds(3) },
  },
  { ...REGIONS, fault: "leader of the region killed" },
  { ...REGIONS, fault: "region lost", fallback: [3], mayLose: true },
];

/** Clients that create nodes, and switch to another server after any failure. */
class Writers {
  targets: readonly RaftNode[];
  readonly acknowledged: { readonly id: string; readonly sentMs: number }[] = [];
  /** The latest send time among the acknowledged writes. */
  lastSentMs = 0;
  #isStopped = false;
  readonly #running: Promise<unknown>;

  constructor(targets: readonly RaftNode[]) {
    this.targets = targets;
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
        this.acknowledged.push({ id, sentMs });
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
  return untilSucceeds("a node leads", find, POLLS_MAX);
}

/** Injects the fault. @returns the write pause in milliseconds, and when the processes had ended */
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
  return { pauseMs, killedMs };
}

interface Run {
  readonly pauseMs: number;
  /** The time from sending the oldest lost write to the kill; 0 if none was lost. */
  readonly lostMs: number;
  readonly lost: number;
  readonly total: number;
}

async function measure(one: Case): Promise<Run> {
  const options = { connections: WRITERS + 2, environment: one.environment ?? {} };
  const all = await createNodes(numberedIds(one.nodes), one.topology, options);
  const { nodes } = all;
  let writers: Writers | undefined;
  try {
    await Promise.all(nodes.map((node) => node.start()));
    const active = new Writers(one.serving.map((at) => nodes[at] as RaftNode));
    writers = active;
    await until("writes are acknowledged", async () => active.acknowledged.length > 0, POLLS_MAX);
    await sleep(LOAD_MS);
    const { pauseMs, killedMs } = await interrupt(one, nodes, active);
    await active.stop();
    const { status, body } = await (await leaderOf(active.targets)).post(
      "/query?consistency=LEADER",
      {
        statement: "MATCH (n) RETURN elementId(n)",
      },
    );
    expect(status).toBe(200);
    const stored = new Set(body.rows.flat());
    const lost = active.acknowledged.filter(({ id }) => !stored.has(id));
    const lostMs = Math.max(0, ...lost.map(({ sentMs }) => killedMs - sentMs));
    return { pauseMs, lostMs, lost: lost.length, total: active.acknowledged.length };
  } finally {
    await Promise.all([writers?.stop(), destroyNodes(all)]);
  }
}

const table = [
  "| mode | fault | write pause, median | longest | acknowledged writes lost, most in one run | age of the oldest |",
  "|---|---|---|---|---|---|",
];
const results: Figures[] = [];
afterAll(() => {
  if (process.env.BENCH_RESULTS !== undefined) saveResults("recovery", results);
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
    const rpoMs = Math.max(...runs.map(({ lostMs }) => lostMs));
    results.push({ name: `${one.mode}, ${one.fault}`, rtoMs: Math.max(...pauses), rpoMs });
    table.push(
      `| ${one.mode} | ${one.fault} | ${seconds(50)} | ${seconds(100)} | ${worst.lost} of ${worst.total} | ${Math.ceil(rpoMs)} ms |`,
    );
    expect(Math.max(...pauses)).toBeLessThan(Infinity);
    if (!one.mayLose) expect(worst.lost).toBe(0);
  },
);
