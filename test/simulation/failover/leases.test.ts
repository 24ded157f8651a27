import { describe, expect, it } from "vitest";
import { HaStandbyReplicator, type RaftReplicator } from "../../../pkg/replication/client/index.ts";
import { silentLogger } from "../../../pkg/runtime/index.ts";
import { LeaderTasks } from "../../../pkg/state-machine/leader-tasks.ts";
import { encodeOperations } from "../../../pkg/storage/index.ts";
import type { ConfiguredNodes, Settings } from "../raft/configured-nodes.ts";
import {
  create,
  cutOff,
  elapsedMs,
  pairSettings,
  startPair,
  startRaft,
  suspend,
} from "./deployments.ts";

const LONG_TIMINGS = {
  RAFT_ELECTION_TIMEOUT: "5s",
  RAFT_HEARTBEAT_TIMEOUT: "500ms",
  RAFT_LEADER_LEASE_TIMEOUT: "2500ms",
};

/** Adds a leader task on each host. Returns a live list of the tasks' starts and aborts. */
async function recordTasks(nodes: ConfiguredNodes, hosts: string): Promise<string[]> {
  const events: string[] = [];
  for (const host of hosts) {
    const deps = { timers: nodes.machine(host).system!.timers, logger: silentLogger };
    new LeaderTasks(nodes.node(host).replicator, deps).add(({ signal }) => {
      events.push(`start ${host}`);
      signal.addEventListener("abort", () => events.push(`abort ${host}`));
    });
  }
  await nodes.until("the first task", () => events.length > 0);
  return events;
}

describe("RA-15 the read lease", () => {
  it("ends with the promise of followers whose timeouts are shorter", async () => {
    const nodes = await startRaft({}, {}, LONG_TIMINGS);
    cutOff(nodes, "a", "bc");
    await nodes.until("a successor", () =>
      ["b", "c"].some((host) => nodes.node(host).replicator.isLeader()),
    );
    expect(await nodes.run(create(nodes, "b", "k"))).toBe("ok");
    const read = nodes.node("a").replicator.read("LEADER", { timeoutMs: 100 });
    await expect(nodes.run(read)).rejects.toMatchObject({ name: "ReplicationError" });
  });

  it.each([200, 300, 500])("covers a round trip of %i ms", async (roundTripMs) => {
    const nodes = await startRaft();
    nodes.network.setAll({ delayMsMin: roundTripMs / 2, delayMsMax: roundTripMs / 2 + 10 });
    await nodes.time.advance(3 * roundTripMs);
    for (let read = 0; read < 20; read += 1) {
      await nodes.time.advance(37);
      expect(await elapsedMs(nodes, nodes.node("a").replicator.read("LEADER"))).toBe(0);
    }
  });
});

describe("a restart with shorter timings keeps the earlier promises", () => {
  /** Restarts the hosts while `a` is cut off, and returns the time until one of them leads. */
  async function replaceA(nodes: ConfiguredNodes, hosts: string, settings: Settings) {
    const events = await recordTasks(nodes, "a");
    const startMs = nodes.time.monotonicMs();
    cutOff(nodes, "a", hosts);
    // The second process must not forget what the first has inherited.
    await nodes.start([...hosts, ...hosts], settings);
    const { replicator } = nodes.node("b");
    // A restarted standby does not take over by itself before it has heard its primary.
    if (replicator instanceof HaStandbyReplicator)
      await nodes.run(replicator.promote({ force: true, timeoutMs: 20_000 }));
    await nodes.until("a successor", () =>
      [...hosts].some((host) => nodes.node(host).replicator.isLeader()),
    );
    const read = nodes.node("a").replicator.read("LEADER", { timeoutMs: 10 });
    await expect(nodes.run(read)).rejects.toMatchObject({ name: "ReplicationError" });
    expect(events).toEqual(["start a", "abort a"]);
    return nodes.time.monotonicMs() - startMs;
  }

  it("RA-51 of voters", async () => {
    await replaceA(await startRaft({}, LONG_TIMINGS), "bc", {});
  });

  it("RA-51 until they have expired", async () => {
    const nodes = await startRaft({}, LONG_TIMINGS);
    await nodes.start(["b", "c"], {});
    await nodes.time.advance(11_000);
    expect(await replaceA(nodes, "bc", {})).toBeLessThan(3_000);
  });

  it("HA-45 of a standby, whose own lease is shorter than its primary's", async () => {
    const long = { HA_LEASE_TTL: "8s", HA_FAILOVER_TIMEOUT: "10s", HA_HEARTBEAT_MS: "250" };
    const standby = { ...pairSettings(), HA_ROLE: "standby" };
    const nodes = await startPair(long);
    await nodes.start(["b"], standby);
    await nodes.time.advance(9_000);
    cutOff(nodes, "a", "w");
    await nodes.time.advance(9_000);
    await replaceA(nodes, "b", standby);
  });
});

describe("RA-50 a leader task", () => {
  it.each([
    ["resets", {}],
    ["resets", LONG_TIMINGS],
    ["silence", LONG_TIMINGS],
  ])("is aborted before its successor starts, after %s: %o", async (fault, ofLeader) => {
    const nodes = await startRaft({}, {}, ofLeader);
    const events = await recordTasks(nodes, "abc");
    if (fault === "resets") nodes.network.reject("a", ["b", "c"]);
    else cutOff(nodes, "a", "bc");
    await nodes.time.advance(2_000);
    expect(events).toEqual(["start a", "abort a", expect.stringMatching(/start [bc]/)]);
  });

  it.each(["transfer", "shutdown"])("moves without delay in a %s", async (action) => {
    const nodes = await startRaft();
    const events = await recordTasks(nodes, "abc");
    const replicator = nodes.node("a").replicator as RaftReplicator;
    // The old leader's vote then arrives after the election.
    nodes.disk("a").syncDelayMs = 70;
    const done = action === "transfer" ? replicator.transferLeadership({}) : replicator.shutdown();
    await nodes.time.advance(300);
    expect(events).toEqual(["start a", "abort a", expect.stringMatching(/start [bc]/)]);
    await nodes.run<unknown>(done);
  });

  it.each([
    ["abc", startRaft],
    ["ab", startPair],
  ])("continues when the leader of %s pauses for 600 ms", async (hosts, start) => {
    const nodes = await start();
    const events = await recordTasks(nodes, hosts);
    for (let pause = 0; pause < 5; pause += 1) {
      await suspend(nodes, ["a"], 600);
      await nodes.time.advance(310 + 50 * pause);
    }
    expect(events).toEqual(["start a"]);
  });
});

it("HA-4 a primary keeps its authority through resets that last half of its lease", async () => {
  const nodes = await startPair();
  const events = await recordTasks(nodes, "ab");
  for (let round = 0; round < 6; round += 1) {
    const heal = nodes.network.reject("a", ["b", "w"]);
    await nodes.time.advance(600);
    heal();
    await nodes.time.advance(3_000 + 45 * round);
  }
  expect(nodes.events).not.toContain("a authority_lost");
  expect(events).toEqual(["start a"]);
});

it.each([
  [600, true],
  [6_000, false],
])("HA-4 a task's writes after a pause of %i ms are applied: %s", async (pauseMs, isApplied) => {
  const nodes = await startPair();
  await nodes.write("before");
  const { term } = await nodes.health("a");
  const write = (id: string) =>
    nodes.node("a").replicator.apply(encodeOperations([{ op: "put_node", id }]), { term });
  await suspend(nodes, ["a"], pauseMs);
  const first = Promise.allSettled([write("first")]);
  await nodes.time.advance(1);
  const results = await nodes.run(Promise.all([first, Promise.allSettled([write("second")])]));
  const expected = isApplied ? { value: { term } } : { reason: { outcome: "not_applied" } };
  expect(results.flat()).toMatchObject([expected, expected]);
});
