import { describe, expect, it, onTestFinished, vi } from "vitest";
import { delay } from "../../pkg/runtime/index.ts";
import { DefinedStateMachine } from "../../pkg/state-machine/defined-state-machine.ts";
import { defineStateMachine, type LeaderContext } from "../../pkg/state-machine/index.ts";
import { MachineCluster } from "../support/machine-cluster.ts";

const REPLICATED = ["raft", "ha_standby"] as const;
const MODES = ["standalone", ...REPLICATED] as const;
const COMPACTING = {
  NORNICDB_CLUSTER_RAFT_SNAPSHOT_THRESHOLD: "1",
  NORNICDB_CLUSTER_RAFT_SNAPSHOT_RETAIN: "1",
  NORNICDB_CLUSTER_RAFT_TRAILING_LOGS: "0",
};
const ASYNC = { NORNICDB_CLUSTER_HA_SYNC_MODE: "async" };

/** Records every command, and returns its time. */
const journal = defineStateMachine({
  initial: () => [] as { command: string; term: number | undefined }[],
  apply(state, command: string, context) {
    if (command === "bad") context.reject("INVALID", "rejected");
    state.push({ command, term: context.term });
    return command === "not JSON" ? (1n as never) : context.timestampMs;
  },
});
const commandsOf = (state: readonly { command: string }[]) => state.map(({ command }) => command);

function collect<T>(events: AsyncIterable<T>) {
  const seen: T[] = [];
  const ended = (async () => {
    for await (const event of events) seen.push(event);
  })();
  return { seen, ended };
}

/** Like `collect`, for a consumer that resumes on the same node. */
function collectResuming(node) {
  const seen = [];
  const follow = async () => {
    try {
      for await (const event of node.watch({ read: commandsOf, after: seen.at(-1) }))
        seen.push(event);
    } catch (error) {
      if (error.code !== "LAGGING") throw error;
      await follow();
    }
  };
  void follow();
  return seen;
}

describe("time", () => {
  it.each(REPLICATED)(
    "SM-23 %s: a follower's wrong clock is reported and not used",
    async (mode) => {
      const cluster = await MachineCluster.start(journal, mode);
      cluster.follower.clock.stepWall(120_000);
      const beforeMs = cluster.time.wallMs();
      const { result } = await cluster.run(cluster.follower.node.apply("lock"));
      expect(result).toBeGreaterThanOrEqual(beforeMs);
      expect(result).toBeLessThanOrEqual(cluster.time.wallMs());
      await cluster.time.advance(2_000);
      expect(cluster.logged("clock_skew")).toMatchObject([{ name: cluster.leader.name }]);
      expect((await cluster.run(cluster.leader.node.health())).clockSkewMs).toBeCloseTo(
        120_000,
        -3,
      );
    },
  );

  it("SM-23 a command that waits for an election gets the time at which it is logged", async () => {
    const cluster = await MachineCluster.start(journal, "raft");
    const { node } = cluster.follower;
    cluster.kill(cluster.leader);
    const { result } = await cluster.run(node.apply("lock"));
    expect(cluster.time.wallMs() - result).toBeLessThan(50);
    expect(cluster.logged("clock_skew")).toEqual([]);
  });

  it.each(MODES.flatMap((mode) => [{}, COMPACTING].map((settings) => ({ mode, settings }))))(
    "SM-23 $mode: keeps advancing after a clock is corrected, a failover and a restart (%#)",
    async ({ mode, settings }) => {
      const cluster = await MachineCluster.start(journal, mode, settings);
      const now = async () => (await cluster.run(cluster.follower.node.apply("now"))).result;
      cluster.leader.clock.stepWall(3_600_000);
      let lastMs = await now();
      expect(lastMs - cluster.time.wallMs()).toBeCloseTo(3_600_000, -3);
      for (const disturb of [
        () => cluster.leader.clock.stepWall(-3_600_000),
        () => cluster.open(cluster.kill(cluster.leader)),
        () => cluster.open(...cluster.members.map((member) => cluster.kill(member))),
      ]) {
        await cluster.time.advance(3_000);
        await disturb();
        const firstMs = await now();
        expect(firstMs).toBeGreaterThan(lastMs);
        await cluster.time.advance(2_000);
        lastMs = await now();
        expect(lastMs - firstMs).toBeCloseTo(2_000, -2);
      }
      expect((await cluster.run(cluster.leader.node.health())).clockSkewMs).toBeGreaterThan(3e6);
    },
  );

  it("SM-23 generated request ids follow the log's time, by which they expire", async () => {
    const cluster = await MachineCluster.start(journal, "standalone");
    cluster.leader.clock.stepWall(3_600_000);
    const first = await cluster.run(cluster.leader.node.apply("ahead"));
    const { node } = await cluster.open(cluster.kill(cluster.leader));
    const events = node.watch();
    await cluster.run(node.apply("corrected"));
    const { requestId } = (await events.next()).value;
    expect(Number.parseInt(requestId.replace("-", "").slice(0, 12), 16)).toBe(first.result);
  });
});

describe("a leader task", () => {
  it.each(REPLICATED)("SM-21 DR-17 %s: a suspended former leader commits nothing", async (mode) => {
    const cluster = await MachineCluster.start(journal, mode, mode === "raft" ? {} : ASYNC);
    const runs: LeaderContext<string, number>[] = [];
    for (const { node } of cluster.members) node.whileLeader((leader) => runs.push(leader));
    await cluster.time.advance(100);
    expect(runs).toHaveLength(1);
    await cluster.run(runs[0]!.apply("first"));
    await cluster.time.advance(500);
    const former = cluster.leader;
    former.clock.pause();
    cluster.isolate(former.name, true);
    await cluster.time.advance(8_000);
    await cluster.run(runs[1]!.apply("second"));
    expect(former.node.replicator.isLeader()).toBe(true);
    const stale = runs[0]!.apply("stale").then(
      () => "applied",
      ({ code }) => code,
    );
    former.clock.resume();
    cluster.isolate(former.name, false);
    await cluster.time.advance(8_000);
    expect(await stale).toMatch(/NOT_LEADER|NO_LEADER|COMMIT_UNKNOWN/);
    await expect(cluster.run(runs[0]!.apply("late"))).rejects.toMatchObject({
      code: "NOT_LEADER",
      outcome: "not_applied",
    });
    const oldTerm = cluster.leader.node.apply("old", { term: runs[0]!.term });
    await expect(cluster.run(oldTerm)).rejects.toMatchObject({ code: "NOT_LEADER" });
    expect(runs.map(({ signal }) => signal.aborted)).toEqual([true, false]);
    expect(await cluster.run(former.node.read((state) => state, { level: "QUORUM" }))).toEqual([
      { command: "first", term: runs[0]!.term },
      { command: "second", term: runs[1]!.term },
    ]);
  });

  it("SM-21 restarts after an exception, and ends when removed or when the node closes", async () => {
    const cluster = await MachineCluster.start(journal, "standalone");
    const { node } = cluster.leader;
    const signals: AbortSignal[] = [];
    const stop = node.whileLeader(async ({ signal, apply }) => {
      await apply(signals.push(signal) === 1 ? "bad" : "good");
    });
    await cluster.time.advance(5_000);
    expect(cluster.logged("leader_task_failed")).toHaveLength(1);
    expect(await cluster.run(node.read(commandsOf))).toEqual(["good"]);
    node.whileLeader(({ signal }) => signals.push(signal));
    await cluster.time.advance(100);
    stop();
    expect(signals.map(({ aborted }) => aborted)).toEqual([true, true, false]);
    await cluster.run(node.replicator.shutdown());
    expect(signals[2]?.aborted).toBe(true);
  });
});

describe("watch", () => {
  it.each(MODES)("SM-22 %s: delivers each applied command once, across restarts", async (mode) => {
    const cluster = await MachineCluster.start(journal, mode);
    const apply = (command: string) =>
      cluster.run(cluster.leader.node.apply(command, { requestId: command.slice(0, 3) }));
    const first = collect(cluster.follower.node.watch());
    const { index, term, result } = await apply("a");
    for (const command of ["a", "bad", "not JSON", "not JSON", "b"])
      await apply(command).catch(() => {});
    await cluster.time.advance(1_000);
    expect(first.seen).toMatchObject([
      { kind: "command", command: "a", requestId: "a", index, term, result, timestampMs: result },
      { command: "not JSON", result: undefined },
      { command: "b" },
    ]);
    const killed = await cluster.open(cluster.kill(cluster.follower));
    const second = collect(killed.node.watch({ after: first.seen[1] }));
    await apply("c");
    await cluster.time.advance(1_000);
    await cluster.run(killed.node.close());
    await second.ended;
    expect(second.seen).toMatchObject([{ command: "b" }, { command: "c" }]);
    const { node } = await cluster.open(cluster.kill(killed));
    const abort = new AbortController();
    const third = collect(node.watch({ after: second.seen[1], signal: abort.signal }));
    await apply("d");
    await cluster.time.advance(1_000);
    abort.abort();
    await third.ended;
    expect(third.seen).toMatchObject([{ command: "d" }]);
    const { value } = await node.watch({ after: first.seen[0] }).next();
    expect(value).toMatchObject({ kind: "reset", reason: "behind" });
  });

  it("SM-22 a node that catches up by snapshot sends a reset with the state", async () => {
    const settings = { ...COMPACTING, NORNICDB_CLUSTER_READ_CONSISTENCY: "ONE" };
    const cluster = await MachineCluster.start(journal, "raft", settings);
    const { name, node } = cluster.follower;
    const { seen } = collect(node.watch({ read: commandsOf }));
    cluster.isolate(name, true);
    for (const command of "abc") {
      await cluster.run(cluster.leader.node.apply(command));
      await cluster.time.advance(5_000);
    }
    cluster.isolate(name, false);
    await cluster.time.advance(15_000);
    await cluster.run(node.apply("d"));
    await cluster.time.advance(1_000);
    expect(seen.some((event) => event.kind === "reset" && event.reason === "snapshot")).toBe(true);
    const mirror = seen.reduce<string[]>(
      (all, event) => (event.kind === "reset" ? event.state : all.concat(event.command)),
      [],
    );
    expect(mirror).toEqual([..."abcd"]);
  });

  it.each([
    ["raft", "follower", {}],
    ["raft", "leader", {}],
    ["ha_standby", "follower", ASYNC],
    ["ha_standby", "leader", ASYNC],
    [
      "raft",
      "follower",
      { NORNICDB_CLUSTER_READ_CONSISTENCY: "ONE", NORNICDB_CLUSTER_MAX_STALENESS: "1s" },
    ],
  ] as const)(
    "SM-22 %s: a %s that is cut off ends its watches, which resume elsewhere: %o",
    async (mode, role, settings) => {
      const cluster = await MachineCluster.start(journal, mode, settings);
      const { name, node } = cluster[role];
      const other = cluster.members.find((member) => member.name !== name).node;
      const [cut, spared] = [collect(node.watch()), collect(other.watch())];
      let failure: unknown;
      cut.ended.catch((error) => {
        failure = error;
      });
      await cluster.run(node.apply("a"));
      await cluster.time.advance(20_000);
      expect(failure).toBeUndefined();
      cluster.isolate(name, true);
      await cluster.time.advance(12_000);
      expect(failure).toMatchObject({ code: "LAGGING" });
      await expect(cluster.run(node.watch().next())).rejects.toMatchObject({ code: "LAGGING" });
      await cluster.run(other.apply("b"));
      await cluster.time.advance(1_000);
      const resumed = await cluster.run(other.watch({ after: cut.seen.at(-1) }).next());
      expect(resumed.value.command).toBe("b");
      expect(spared.seen).toMatchObject([{ command: "a" }, { command: "b" }]);
    },
  );

  it.each(REPLICATED)("SM-22 %s: a slow shutdown ends a watch without an error", async (mode) => {
    const cluster = await MachineCluster.start(journal, mode);
    const { node } = cluster.follower;
    const { ended } = collect(node.watch());
    const { flush } = DefinedStateMachine.prototype;
    const spy = vi.spyOn(DefinedStateMachine.prototype, "flush");
    onTestFinished(() => spy.mockRestore());
    spy.mockImplementation(function (this: unknown) {
      return delay(cluster.time, 7_000).then(() => flush.call(this));
    });
    const [outcome] = await cluster.run(Promise.allSettled([ended, node.close()]));
    expect(outcome).toEqual({ status: "fulfilled", value: undefined });
  });

  it("SM-22 a migration resets the watchers that mirror the state", async () => {
    const definition = { ...journal };
    const cluster = await MachineCluster.start(definition, "ha_standby");
    await cluster.run(cluster.leader.node.apply("a"));
    Object.assign(definition, { version: 2, migrate: () => [{ command: "migrated" }] });
    const { node } = await cluster.open(cluster.kill(cluster.follower));
    const mirror = collect(node.watch({ read: commandsOf }));
    const commands = collect(node.watch());
    await cluster.open(cluster.kill(cluster.leader));
    await cluster.time.advance(5_000);
    expect(mirror.seen).toMatchObject([
      { state: ["a"] },
      { reason: "migration", state: ["migrated"] },
    ]);
    expect(commands.seen).toEqual([]);
  });

  it("SM-22 a consumer that falls too far behind gets a reset, and others are not affected", async () => {
    const cluster = await MachineCluster.start(journal, "standalone");
    const { node } = cluster.leader;
    const slow = node.watch({ read: ({ length }) => length });
    expect((await slow.next()).value).toMatchObject({ reason: "start", state: 0 });
    const { seen } = collect(node.watch());
    for (let round = 0; round < 11; round += 1) {
      await cluster.run(Promise.all(Array.from({ length: 1_000 }, () => node.apply("x"))));
    }
    await cluster.time.advance(1);
    expect((await slow.next()).value).toMatchObject({ reason: "behind", state: 11_000 });
    expect(seen).toHaveLength(11_000);
    expect(() => node.watch({ after: -5 })).toThrow("after must be an event");
    expect(() => node.watch({ from: 5 } as never)).toThrow(
      "from is not an option of this call; use after",
    );
  });

  it("SM-20 SM-22 after a failover that loses a write, watchers are reset and reads go on", async () => {
    const cluster = await MachineCluster.start(journal, "ha_standby", ASYNC);
    const former = cluster.leader;
    await cluster.run(former.node.apply("kept"));
    await cluster.time.advance(1_000);
    const seen = collectResuming(former.node);
    cluster.network.setLink(former.name, cluster.follower.name, { cut: true });
    cluster.isolate(former.name, true);
    const lost = await cluster.run(Promise.all([..."vwxyz"].map((one) => former.node.apply(one))));
    await cluster.time.advance(8_000);
    cluster.isolate(former.name, false);
    await cluster.time.advance(10_000);
    expect(seen.at(-1)).toMatchObject({ kind: "reset", state: ["kept"] });
    for (const after of lost) {
      expect((await cluster.leader.node.watch({ after }).next()).value.reason).toBe("history");
    }
    expect(await cluster.run(former.node.read(commandsOf))).toEqual(["kept"]);
  });
});

it.each(REPLICATED)(
  "SM-20 %s: a follower reads its own writes at the default level ONE",
  async (mode) => {
    const settings = { NORNICDB_CLUSTER_READ_CONSISTENCY: "ONE", ...(mode !== "raft" && ASYNC) };
    const cluster = await MachineCluster.start(journal, mode, settings);
    const { node } = cluster.follower;
    for (let count = 1; count <= 10; count += 1) {
      expect(await cluster.run(node.apply("x").then(() => node.read(({ length }) => length)))).toBe(
        count,
      );
    }
  },
);

describe("a large state", () => {
  let hashes = 0;
  const large = defineStateMachine({
    initial: () => ({ total: 0, slots: new Array<number>(60_000).fill(0) }),
    apply: (state, amount: number) => (state.total += amount),
    digest: (state) => ++hashes && state,
  });

  it.each(REPLICATED)(
    "SM-5 SM-6 %s: is saved by one node at a time, and not hashed while idle",
    async (mode) => {
      const settings = {
        NORNICDB_CLUSTER_RAFT_SNAPSHOT_INTERVAL: "5",
        NORNICDB_CLUSTER_VERIFY_INTERVAL: "2s",
      };
      const cluster = await MachineCluster.start(large, mode, settings);
      await cluster.run(cluster.leader.node.apply(1));
      await cluster.time.advance(15_000);
      const times = cluster.logged("snapshot_saved").map(({ atMs }) => atMs);
      expect(times).toHaveLength(cluster.members.length);
      for (const [at, atMs] of times.slice(1).entries())
        expect(atMs - times[at]!).toBeGreaterThan(2_000);
      hashes = 0;
      await cluster.time.advance(6_000);
      expect(hashes).toBe(0);
      await cluster.run(cluster.leader.node.apply(1));
      await cluster.time.advance(6_000);
      // A snapshot discards the cached hash too, so that the next comparison vouches for it.
      const snapshots = cluster.logged("snapshot_saved").length - times.length;
      expect(hashes).toBeGreaterThanOrEqual(cluster.members.length);
      expect(hashes).toBeLessThanOrEqual(cluster.members.length + snapshots);
    },
  );

  it("SM-3 commands that arrive during its snapshot are applied after it, once", async () => {
    let onSnapshot = () => {};
    const snapshot = (state: ReturnType<typeof large.initial>) => onSnapshot() ?? state;
    const cluster = await MachineCluster.start(
      { ...large, snapshot, restore: (state) => state },
      "standalone",
      COMPACTING,
    );
    const { node } = cluster.leader;
    const during: Promise<unknown>[] = [];
    onSnapshot = () => void (during.length < 3 && during.push(node.apply(1)));
    await cluster.run(node.apply(1));
    await cluster.time.advance(3_000);
    await Promise.all(during);
    onSnapshot = () => {};
    const restarted = await cluster.open(cluster.kill(cluster.leader));
    expect(await cluster.run(restarted.node.read(({ total }) => total))).toBe(4);
    expect(cluster.logged("snapshot_incomplete")).toEqual([]);
  });
});
