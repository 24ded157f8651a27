import { rmSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, it, onTestFinished } from "vitest";
import type { Entry, Position } from "../../../pkg/api/index.ts";
import {
  clusterEnvironments,
  type EmbeddedMode,
  type Environment,
  type LogLine,
  recordingLogger,
} from "../../harness/embedded-cluster.ts";
import { createReplicator, loadConfig } from "../../harness/library.ts";
import { untilServing } from "../../harness/readiness.ts";
import { repeatUntil } from "../../harness/until.ts";
import { CounterMachine, increment } from "../../support/counter-machine.ts";

const WAIT = { timeout: 20_000, interval: 50 };
const never = () => new Promise<never>(() => {});
const hasCommand = (entries: readonly Entry[]) => entries.some(({ kind }) => kind === "command");

function create(env: Environment) {
  const machine = new CounterMachine();
  const lines: LogLine[] = [];
  const replicator = createReplicator(loadConfig({ env }).config, machine, {
    logger: recordingLogger(lines),
    limits: { drainTimeoutMs: 100, housekeepingIntervalMs: 100, segmentEntries: 10 },
  });
  onTestFinished(() => replicator.shutdown().catch(() => {}));
  const logged = (event: string) => lines.find((line) => line.event === event);
  const state = async () => (await replicator.health()).state;
  return { env, machine, replicator, logged, state };
}

type Node = ReturnType<typeof create>;

/** `follower` is the leader itself in `standalone`. */
async function start(mode: EmbeddedMode, settings: Environment) {
  const nodes = (await clusterEnvironments(mode, settings)).map((env) => create(env));
  await Promise.all(nodes.map(({ replicator }) => replicator.start()));
  // In parallel, so that the timeouts of the nodes overlap.
  onTestFinished(async () => {
    await Promise.allSettled(nodes.map(({ replicator }) => replicator.shutdown()));
  });
  const findLeader = () => nodes.find(({ replicator }) => replicator.isLeader());
  await expect.poll(findLeader, WAIT).toBeDefined();
  const leader = findLeader() as Node;
  const follower = nodes.find((node) => node !== leader) ?? leader;
  const first = { ...increment("n"), requestId: "first" as never };
  await untilServing(nodes);
  await follower.replicator.apply(first);
  for (const { machine } of nodes) await expect.poll(() => machine.state.counters.n, WAIT).toBe(1);
  return { nodes, leader, follower };
}

/** Asks the node to truncate its whole log, which an in-memory state machine must prevent. */
async function compactLog({ machine, replicator }: Node): Promise<void> {
  machine.durablePosition = () => machine.state.position;
  while ((await replicator.health()).firstIndex <= 5) {
    await replicator.apply(increment("n"));
    await sleep(10);
  }
}

describe.each(["worker", "single"])("threads: %s", (threads) => {
  const placed = { NORNICDB_CLUSTER_THREADS: threads };

  describe.each(["raft", "ha_standby"] as const)("%s", (mode) => {
    it("VF-18 reseeds a diverged replica by digest, then reports that apply is not deterministic", async () => {
      const { leader, follower } = await start(mode, placed);
      const options = { timeoutMs: 20_000 };
      const repair = async (): Promise<void> => {
        const rounds = [{ result: "different" }, { result: "equal" }];
        expect(await leader.replicator.order("verify", {}, options)).toMatchObject({
          rounds: mode === "raft" ? rounds : rounds.slice(0, 1),
        });
        // A pair cannot tell which of two such states is correct.
        if (mode === "ha_standby")
          await leader.replicator.order(
            "keep replica",
            { node_id: leader.replicator.nodeId() },
            options,
          );
      };
      follower.machine.step = 2;
      await leader.replicator.apply(increment("n"));
      await repair();
      expect([follower.machine.state.counters.n, await follower.state()]).toEqual([2, "ready"]);

      await leader.replicator.apply(increment("n"));
      await repair();
      expect(follower.logged("apply_not_deterministic")).toBeDefined();
      expect(await follower.replicator.health()).toMatchObject({
        state: "unavailable",
        healthy: false,
        reason: expect.stringContaining("apply is not deterministic"),
      });
    });

    it("VF-18 reports a snapshot that omits part of the state", async () => {
      const { leader, follower } = await start(mode, placed);
      const restore = follower.machine.restore.bind(follower.machine);
      follower.machine.restore = async (chunks) => {
        const position = await restore(chunks);
        follower.machine.state.counters = {};
        return position;
      };
      const node_id = follower.replicator.nodeId();
      await leader.replicator.order("reseed", { node_id }, { timeoutMs: 20_000 });
      expect(follower.logged("snapshot_incomplete")).toBeDefined();
      expect(await follower.state()).toBe("unavailable");
    });

    it("VF-14 rejects a snapshot that restores to another position, and recovers with a valid one", async () => {
      const { leader, follower } = await start(mode, placed);
      const { machine, replicator } = follower;
      let named: Position | undefined;
      machine.restore = async (chunks) => {
        const position = await CounterMachine.prototype.restore.call(machine, chunks);
        named ??= position;
        return { ...position, index: position.index + 7 } as Position;
      };
      const node_id = replicator.nodeId();
      await leader.replicator.order("reseed", { node_id }, { timeoutMs: 20_000 }).catch(() => {});
      const index = named?.index ?? 0;
      expect(follower.logged("storage_lost")?.reason).toContain(
        `named entry ${index}, but restore() returned entry ${index + 7}`,
      );
      expect(await follower.state()).toBe("unavailable");
      await expect(replicator.read("ONE")).rejects.toMatchObject({ code: "LAGGING" });

      machine.restore = CounterMachine.prototype.restore;
      await expect.poll(follower.state, WAIT).toBe("ready");
      expect(machine.state.counters).toEqual({ n: 1 });
    });

    it("VF-14 a follower with a compacted log and an empty state requests a snapshot", async () => {
      const { leader, follower } = await start(mode, {
        ...placed,
        NORNICDB_CLUSTER_VERIFY_INTERVAL: "24h",
        NORNICDB_CLUSTER_RAFT_TRAILING_LOGS: "0",
        NORNICDB_CLUSTER_RAFT_SNAPSHOT_THRESHOLD: "1",
      });
      await compactLog(follower);
      await follower.replicator.shutdown();
      const restarted = create(follower.env);
      await restarted.replicator.start();
      expect(await restarted.state()).toBe("unavailable");
      await expect.poll(restarted.state, WAIT).toBe("ready");
      expect(restarted.machine.state.counters).toEqual(leader.machine.state.counters);
    });

    it("DR-15 a leader whose applyBatch hangs is not ready, logs the entry and transfers leadership", async () => {
      const timeout = { NORNICDB_CLUSTER_APPLY_TIMEOUT: "1s" };
      const { nodes, leader, follower } = await start(mode, { ...placed, ...timeout });
      const { lastIndex } = await leader.replicator.health();
      leader.machine.applyBatch = never;
      leader.replicator.apply(increment("n")).catch(() => {});
      const leads = (node: Node) => node !== leader && node.replicator.isLeader();
      await expect.poll(() => nodes.some(leads), WAIT).toBe(true);
      expect(await leader.state()).toBe("unavailable");
      expect(leader.logged("apply_stalled")).toMatchObject({ index: lastIndex + 1 });
      const next = { ...increment("n"), requestId: "next" as never };
      await untilServing([follower]);
      expect(await follower.replicator.apply(next)).toMatchObject({ result: 3 });
    });
  });

  it.each(["raft", "ha_standby"] as const)(
    "DR-16 in %s each write gets its own result, and the leader's reads and health are never behind a receipt",
    async (mode) => {
      const { leader, follower } = await start(mode, placed);
      const isPair = mode === "ha_standby";
      const roles = async () => (await leader.replicator.health()).peers.map(({ role }) => role);
      if (isPair) await expect.poll(roles, WAIT).toContain("sync_standby");
      const { term } = await leader.replicator.health();
      const count = async ({ replicator }: Node, key: string) => {
        for (let expected = 1; expected <= 40; expected += 1) {
          const options = isPair && expected % 8 === 0 ? { durability: "persisted" as const } : {};
          const durability =
            options.durability ??
            (isPair ? expect.stringMatching(/^(received|persisted)$/) : "quorum");
          const receipt = await replicator.apply(increment(key), options);
          const [read, health] = await Promise.all([replicator.read("ONE"), replicator.health()]);
          expect(receipt).toMatchObject({ result: expected, term, durability });
          // A follower returns the leader's receipt, possibly before it has applied the write itself.
          if (health.isLeader) {
            expect(Math.min(read.index, health.appliedIndex)).toBeGreaterThanOrEqual(receipt.index);
          }
          await expect(replicator.apply(increment(""))).rejects.toMatchObject({ code: "INVALID" });
        }
      };
      // The follower's call ids overlap the leader's, and its writes share the leader's batches.
      const keys = ["a", "b", "c", "d"];
      await Promise.all([
        ...keys.map((key) => count(leader, key)),
        ...keys.map((key) => count(follower, `forwarded ${key}`)),
      ]);
      const retry = await leader.replicator.apply({
        ...increment("n"),
        requestId: "first" as never,
      });
      expect(retry).toMatchObject({ result: 1, replayed: true });
      expect((await leader.replicator.health()).pendingProposals).toBe(0);
    },
  );

  it("passes a backlog to applyBatch in batches of more than 64 and at most 512 entries", async () => {
    const { leader } = await start("standalone", placed);
    const applyBatch = leader.machine.applyBatch.bind(leader.machine);
    let largest = 0;
    leader.machine.applyBatch = (entries) => {
      largest = Math.max(largest, entries.length);
      return applyBatch(entries);
    };
    await repeatUntil("a backlog has formed", async () => {
      await leader.replicator.applyBatch(Array(2_000).fill(increment("n")));
      return largest > 64;
    });
    expect(largest).toBeLessThanOrEqual(512);
  });

  it("VF-14 a new follower rejects a snapshot that was serialized after its position", async () => {
    const { nodes, leader, follower } = await start("raft", {
      ...placed,
      NORNICDB_CLUSTER_RAFT_TRAILING_LOGS: "0",
      NORNICDB_CLUSTER_RAFT_SNAPSHOT_THRESHOLD: "1",
    });
    await follower.replicator.shutdown();
    await compactLog(leader);
    for (const { machine } of nodes) {
      machine.snapshot = async () => {
        const reader = await CounterMachine.prototype.snapshot.call(machine);
        const position = { ...reader.position, index: reader.position.index - 1 } as Position;
        return { ...reader, position };
      };
    }
    await leader.replicator.apply(increment("n"));
    rmSync(follower.env.NORNICDB_DATA_DIR as string, { recursive: true });
    const fresh = create(follower.env);
    await fresh.replicator.start();
    await expect.poll(() => fresh.logged("storage_lost")?.reason, WAIT).toMatch(/was rejected/);
    expect(await fresh.state()).toBe("unavailable");
  });

  it("VF-18 reports replicas without a majority, and survives a digest that throws", async () => {
    const { nodes, leader } = await start("raft", placed);
    for (const [at, { machine }] of nodes.entries()) machine.step = at + 1;
    await leader.replicator.apply(increment("n"));
    await leader.replicator.order("verify", {});
    expect(leader.logged("apply_not_deterministic")).toBeDefined();

    for (const { machine } of nodes) machine.digest = () => ({}) as never;
    expect(await leader.replicator.order("verify", {})).toMatchObject({ result: "unknown" });
    expect(leader.logged("digest_failed")?.reason).toContain("digest() must");
    await leader.replicator.apply(increment("n"));
  });

  describe.each(["raft", "ha_standby", "standalone"] as const)("%s", (mode) => {
    it("a result that is not JSON fails only its call, which says that the write was applied", async () => {
      const { nodes, follower } = await start(mode, placed);
      const cycle: unknown[] = [];
      cycle.push(cycle);
      const results = [1n, { total: [2n] }, cycle, new Map([[1, 2]]), Number.NaN, () => 1];
      for (const [at, result] of results.entries()) {
        for (const { machine } of nodes) machine.resultOf = () => result as never;
        const command = { ...increment("bad"), requestId: `bad-${at}` as never };
        for (const _attempt of ["first", "retry"]) {
          await expect(follower.replicator.apply(command)).rejects.toMatchObject({
            message: expect.stringContaining("the write was applied"),
            details: { committed: { index: expect.any(Number) } },
          });
        }
      }
      for (const { machine } of nodes) machine.resultOf = CounterMachine.prototype.resultOf;
      const { result } = await follower.replicator.apply(increment("bad"));
      expect(result).toBe(results.length + 1);
      for (const node of nodes) expect(await node.state()).toBe("ready");
    });

    it("an exception in applyBatch stops the node with the entry and the stack", async () => {
      const { leader } = await start(mode, placed);
      const index = (await leader.replicator.health()).lastIndex + 1;
      leader.machine.resultOf = function brokenResult() {
        throw new TypeError("no such field");
      };
      await expect(leader.replicator.apply(increment("n"))).rejects.toThrow(
        new RegExp(`entry ${index}: TypeError: no such field, in .*brokenResult`),
      );
      const stack = expect.stringMatching(/brokenResult[\s\S]*counter-machine/);
      await expect(leader.replicator.apply(increment("n"))).rejects.toMatchObject({
        code: "STORAGE_FAILED",
        details: { index, hint: expect.stringContaining("restart") },
        cause: { stack },
      });
      expect(leader.logged("node_failed")).toMatchObject({ index, stack });
    });
  });

  it("DR-15 a long applyBatch that reports progress is not stalled", async () => {
    const timeout = { NORNICDB_CLUSTER_APPLY_TIMEOUT: "2s" };
    const { leader } = await start("standalone", { ...placed, ...timeout });
    leader.machine.applyBatch = async (entries, reportProgress) => {
      for (let step = 0; step < 30; step += 1) await sleep(100).then(reportProgress);
      return CounterMachine.prototype.applyBatch.call(leader.machine, entries);
    };
    await leader.replicator.apply(increment("n"), { timeoutMs: 60_000 });
    expect(leader.logged("apply_stalled")).toBeUndefined();
  });

  it("a missing result fails only its call, and a durable position ahead of the state truncates nothing", async () => {
    const { leader } = await start("standalone", placed);
    const { machine, replicator } = leader;
    machine.applyBatch = (entries) => {
      void CounterMachine.prototype.applyBatch.call(machine, entries);
      return undefined as never;
    };
    await expect(replicator.apply(increment("n"))).rejects.toThrow("the write was applied");
    machine.durablePosition = () => ({ index: 99, term: 1 }) as Position;
    await expect(replicator.order("compact", {})).rejects.toThrow("returned entry 99");
    expect(await leader.state()).toBe("ready");
  });

  it.each(["close", "flush"] as const)(
    "shutdown rejects when %s() hangs, and names it",
    async (method) => {
      const { leader } = await start("standalone", placed);
      leader.machine[method] = never as never;
      await expect(leader.replicator.shutdown()).rejects.toThrow(`${method}() has not returned`);
      await create(leader.env).replicator.start();
    },
  );

  it("shutdown rejects when applyBatch hangs during the replay", async () => {
    const { leader } = await start("standalone", placed);
    await leader.replicator.shutdown();
    const { machine, replicator } = create(leader.env);
    machine.applyBatch = (entries) => (hasCommand(entries) ? never() : []);
    replicator.start().catch(() => {});
    await expect(replicator.shutdown()).rejects.toThrow("applyBatch() has not returned");
  });
});
