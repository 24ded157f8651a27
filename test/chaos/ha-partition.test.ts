import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { requires } from "../harness/prerequisites.ts";
import { Acknowledgements } from "./support/acknowledgements.ts";
import { Clients } from "./support/clients.ts";
import { finalCheck } from "./support/final-check.ts";
import { ChaosPair, type ChaosPairOptions } from "./support/ha-pair.ts";
import { sendRead, sendWrite } from "./support/http-calls.ts";
import { NetworkLab } from "./support/network-lab.ts";
import type { RaftNode } from "./support/raft-cluster.ts";
import { salvagedOn } from "./support/salvaged.ts";

const CLIENTS = Number(process.env.CHAOS_CLIENTS ?? 16);
const CUT_MS = Number(process.env.CHAOS_CUT_MS ?? 6_000);
const ROUNDS = Number(process.env.CHAOS_ROUNDS ?? 1);
const LATE_MS = 500;
const SETTLE_MS_MAX = 30_000;
const ARBITER = 2;

/** Timeouts well above network and scheduling delays, but much shorter than the defaults. */
const TIMING = {
  NORNICDB_CLUSTER_HA_HEARTBEAT_MS: "200",
  NORNICDB_CLUSTER_HA_FAILOVER_TIMEOUT: "2s",
  NORNICDB_CLUSTER_HA_LEASE_TTL: "1500ms",
  NORNICDB_CLUSTER_HA_RECONNECT_INTERVAL: "50ms",
  NORNICDB_CLUSTER_HA_MAX_RECONNECT_BACKOFF: "200ms",
};

type Writers = "primary" | "standby" | "nobody" | "both" | "somebody";

interface Pair extends Pick<ChaosPairOptions, "arbiter" | "syncMode"> {
  readonly name: string;
  readonly policy: "consistency" | "availability";
  /** Which node accepts writes during a full partition between the two. */
  readonly apart: Writers;
  /** Which node accepts writes during a one-way partition. */
  readonly halfApart: Writers;
  /** Which node accepts writes while the primary is isolated from the standby and the arbiter. */
  readonly alone: Writers;
}

const PAIRS: readonly Pair[] = [
  ...(["witness", "etcd"] as const).flatMap((arbiter): readonly Pair[] => [
    {
      name: `${arbiter}, semi_sync`,
      arbiter,
      syncMode: "semi_sync",
      policy: "consistency",
      apart: "primary",
      halfApart: "primary",
      alone: "standby",
    },
    {
      name: `${arbiter}, sync`,
      arbiter,
      syncMode: "sync",
      policy: "consistency",
      apart: "nobody",
      halfApart: "nobody",
      alone: "nobody",
    },
  ]),
  ...(["semi_sync", "sync"] as const).map(
    (syncMode): Pair => ({
      name: `peer for consistency, ${syncMode}`,
      arbiter: "peer",
      syncMode,
      policy: "consistency",
      apart: "nobody",
      halfApart: "nobody",
      alone: "nobody",
    }),
  ),
  {
    name: "peer for availability, semi_sync",
    arbiter: "peer",
    syncMode: "semi_sync",
    policy: "availability",
    apart: "both",
    halfApart: "somebody",
    alone: "both",
  },
];

interface Cut {
  readonly name: string;
  apply(lab: NetworkLab, primary: number, standby: number): void;
  writers(pair: Pair): Writers;
  readonly needsArbiter?: boolean;
  /** Whether the nodes stay connected, so that one can forward writes to the other. */
  readonly together?: boolean;
  /** Whether an operator tries to promote the standby during the partition. */
  readonly promotes?: boolean;
}

const CUTS: readonly Cut[] = [
  {
    name: "the nodes do not see each other",
    apply: (lab, primary, standby) => lab.cut(primary, standby),
    writers: ({ apart }) => apart,
  },
  {
    name: "one way, nothing of the primary's arrives at the standby",
    apply: (lab, primary, standby) => lab.cutOneWay(primary, standby),
    writers: ({ halfApart }) => halfApart,
  },
  {
    name: "one way, nothing of the standby's arrives at the primary",
    apply: (lab, primary, standby) => lab.cutOneWay(standby, primary),
    writers: ({ halfApart }) => halfApart,
  },
  {
    name: "the primary does not see the arbiter",
    apply: (lab, primary) => lab.cut(primary, ARBITER),
    writers: () => "primary",
    needsArbiter: true,
    together: true,
  },
  {
    name: "the standby does not see the arbiter",
    apply: (lab, _, standby) => lab.cut(standby, ARBITER),
    writers: () => "primary",
    needsArbiter: true,
    together: true,
  },
  {
    name: "nobody sees the arbiter",
    apply: (lab, primary, standby) => lab.split([primary, standby], [ARBITER]),
    writers: () => "primary",
    needsArbiter: true,
    together: true,
  },
  {
    name: "the primary sees neither the standby nor the arbiter",
    apply: (lab, primary, standby) => lab.split([primary], [standby, ARBITER]),
    writers: ({ alone }) => alone,
    needsArbiter: true,
  },
  {
    name: "the nodes do not see each other, and an operator tries to promote the standby",
    apply: (lab, primary, standby) => lab.cut(primary, standby),
    writers: () => "nobody",
    promotes: true,
  },
];

for (const pair of PAIRS) {
  const options = requires(
    "namespaces",
    "ip",
    ...(pair.arbiter === "etcd" ? ["etcd" as const] : []),
  );
  describe(`a pair under network partitions: ${pair.name}`, options, () => partitionTests(pair));
}

function partitionTests(pair: (typeof PAIRS)[number]): void {
  let lab: NetworkLab;
  let nodes: ChaosPair;
  let clients: Clients;
  const acknowledgements = new Acknowledgements();
  const isCertain = pair.policy === "consistency";
  const fitting = CUTS.filter(({ needsArbiter, promotes }) => {
    if (needsArbiter === true) return pair.arbiter !== "peer";
    return promotes !== true || (pair.arbiter === "peer" && isCertain);
  });
  const rounds = Array.from({ length: ROUNDS }, () => fitting).flat();

  beforeAll(async () => {
    lab = await NetworkLab.create(3);
    nodes = await ChaosPair.open({
      ...pair,
      lab,
      environment: { ...TIMING, NORNICDB_CLUSTER_HA_PARTITION_POLICY: pair.policy },
    });
    // Redirects instead of forwarding, so the node that acknowledges a write is the one that logged
    // it.
    const common = { redirect: true, thinkMs: 5 };
    clients = new Clients({ clients: CLIENTS, seed: 4, nodes: () => nodes.nodes, ...common });
    clients.onWrite = (write) => acknowledgements.add(write);
    clients.start();
  });

  afterAll(async () => {
    await nodes?.[Symbol.asyncDispose]();
    await lab?.[Symbol.asyncDispose]();
  });

  it.each(rounds)("$name", async (cut) => {
    const primary = await nodes.waitUntilInSync();
    const standby = nodes.other(primary);
    const term = await nodes.term();
    const acksBefore = clients.acks;
    const startMs = performance.now();
    const writers = cut.writers(pair);
    cut.apply(lab, primary.index, standby.index);
    try {
      if (cut.promotes === true) await expectRefusedPromotion(standby);
      await sleep(Math.max(0, CUT_MS - (performance.now() - startMs)));
      const spoke = await settled(
        acknowledgements,
        nodes.nodes,
        expectedOf(writers, primary.id, standby.id),
      );
      for (const node of nodes.nodes.filter(({ id }) => !spoke.includes(id))) {
        const needsNoLease = pair.arbiter === "peer" && node.id === primary.id;
        const answers =
          cut.together === true || needsNoLease || (await node.health())?.is_leader === true;
        const leader = answers ? "answered" : "failed";
        if (isCertain) expect(await refusalsOf(node)).toEqual({ write: "refused", leader });
      }
      if (!isCertain) expect(await saysSplitBrain(nodes.nodes)).toEqual([true, true]);
    } finally {
      lab.healAll();
    }
    const healedMs = performance.now();
    const led = await nodes.waitUntilInSync();
    await nodes.caughtUp((await led.health())?.commit_index ?? 0);
    const equalMs = performance.now() - healedMs;
    const report = await clients.nextEpoch();
    console.log(
      `${pair.name}, ${cut.name}: ${clients.acks - acksBefore} writes, equal ` +
        `${equalMs.toFixed(0)} ms after healing, ${(await nodes.term()) - term} epochs more, ` +
        `${report.operations} checked operations`,
    );
    if (writers === "primary") expect(led.id).toBe(primary.id);
    if (!isCertain) return;
    expect(report.verdict, report.text).toBe("linearizable");
    expect(acknowledgements.problems()).toEqual([]);
  });

  if (isCertain) {
    it("finally, every acknowledged write is on every node", async () => {
      const check = await finalCheck(nodes, clients);
      console.log(`${pair.name}: ${acknowledgements.epochs} epochs; ${check.text}`);
      expect(check.problems).toEqual([]);
      expect(nodes.leaderships().doubled).toEqual([]);
    });
  } else {
    it("finally, the writes acknowledged by the losing node are salvaged", async () => {
      await clients.stop();
      await nodes.converged();
      const salvaged = salvagedOn(nodes.nodes);
      const lost = await lostOf(clients, nodes.nodes);
      console.log(`${pair.name}: ${clients.acks} writes, ${lost.length} only in salvage files`);
      expect(lost.length).toBeGreaterThan(0);
      expect(lost.filter((id) => !salvaged.has(id))).toEqual([]);
    });
  }
}

/** The nodes expected to accept writes. Undefined means at least one, no matter which. */
function expectedOf(writers: Writers, primary: string, standby: string) {
  if (writers === "somebody") return undefined;
  const all = { primary: [primary], standby: [standby], nobody: [], both: [primary, standby] };
  return all[writers].sort();
}

/**
 * Waits until the expected nodes accept writes; a promotion is slow on a busy machine. Probes every
 * node, because clients stay with a node that responds.
 */
async function settled(
  acknowledgements: Acknowledgements,
  nodes: readonly RaftNode[],
  expected: readonly string[] | undefined,
): Promise<readonly string[]> {
  const untilMs = performance.now() + SETTLE_MS_MAX;
  for (;;) {
    const sinceMs = performance.now();
    const asked = await Promise.all(nodes.map(refusalsOf));
    const written = nodes.filter((_, at) => asked[at]?.write === "done").map(({ id }) => id);
    await sleep(LATE_MS);
    const spoke = [...new Set([...acknowledgements.since(sinceMs), ...written])].sort();
    const fits = expected === undefined ? spoke.length > 0 : `${spoke}` === `${expected}`;
    if (fits) return spoke;
    if (performance.now() < untilMs) continue;
    throw new Error(`${spoke.join(", ") || "nobody"} wrote, not ${expected ?? "anybody"}`);
  }
}

/** HA-51: the primary still serves reads. */
async function expectRefusedPromotion(standby: RaftNode): Promise<void> {
  const answer = await standby.post("/admin/promote", { force: true });
  expect(answer).toMatchObject({ status: 409 });
}

async function refusalsOf(node: RaftNode) {
  const id = "refused-apart";
  const write = { method: "PUT", id, requestId: `${id}-${node.id}-${performance.now()}` } as const;
  const [written, leader] = await Promise.all([
    sendWrite(node.pool, { ...write, redirect: true, body: { properties: {} } }),
    sendRead(node.pool, id, "LEADER"),
  ]);
  return { write: written.kind, leader: leader.kind === "failed" ? "failed" : "answered" };
}

async function saysSplitBrain(nodes: readonly RaftNode[]) {
  const all = await Promise.all(nodes.map((node) => node.health(2_000)));
  return all.map((health) => health?.split_brain_possible);
}

/** The acknowledged set elements that the converged nodes lack. */
async function lostOf(clients: Clients, nodes: readonly RaftNode[]): Promise<readonly string[]> {
  const seen = await Promise.all(nodes.map((node) => clients.inspect(node)));
  expect(new Set(seen.map(({ all }) => all)).size).toBe(1);
  return seen[0]?.set.lost ?? [];
}
