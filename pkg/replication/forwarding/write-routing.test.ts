import { describe, expect, it } from "vitest";
import { LEADER_WAIT_MS, RETRY_MS, RouterFixture } from "../../../test/support/router-fixture.ts";
import { ReplicationError } from "../errors.ts";
import { GRACE_MS_MAX } from "../mode/large-entries.ts";
import type { WriteRouting } from "../write-routing.ts";

const MIB = 1024 * 1024;

const withRouting = (routing: WriteRouting) => (id: number) => ({ id, routing });
const fenced = withRouting({ term: 7 });
const graphCommit = withRouting({ ordering: "entity locks" });
const sqliteCommit = withRouting({ ordering: "write lock" });
const fencedSqliteCommit = withRouting({ term: 7, ordering: "write lock" });

describe("call order", () => {
  it("DR-40 streams messages, each naming its unanswered predecessor", async () => {
    const node = new RouterFixture("a");
    node.write(1);
    node.write(2);
    await node.tick();
    await node.respond(0, "ok");
    await node.respond(1, "ok");
    node.write(3);
    const links = node.batches.map(({ link }) => link);
    expect(links.map((link) => link?.after)).toEqual([undefined, links[0]?.seq, undefined]);
    expect(node.outcomes).toEqual(["1 ok", "2 ok"]);
  });

  it("DR-40 a new write queues behind one that waits for a retry", async () => {
    const node = new RouterFixture("a");
    node.write(1);
    await node.respond(0, "NO_LEADER");
    node.write(2);
    await node.tick();
    expect(node.sent).toEqual(["a 1", "a 1,2"]);
  });

  it("DR-40 a new leader first receives the writes in flight to its predecessor", async () => {
    const node = new RouterFixture("a");
    node.write(1);
    node.leader = "b";
    node.write(2);
    await node.tick();
    expect(node.sent).toEqual(["a 1", "b 1,2"]);
  });

  it("ignores the late response of a former leader", async () => {
    const node = new RouterFixture("a");
    node.write(1);
    await node.elect("b");
    await node.respond(0, "READ_ONLY");
    await node.respond(1, "ok");
    expect(node.outcomes).toEqual(["1 ok"]);
  });

  it("accepts the response of a former leader while no successor is known", async () => {
    const node = new RouterFixture("a");
    node.write(1);
    await node.elect(null);
    await node.respond(0, "ok");
    expect(node.outcomes).toEqual(["1 ok"]);
  });

  it("DR-40 a deposed leader waits 100 ms for the results of its own proposals", async () => {
    const node = new RouterFixture("self");
    node.write(1, 2);
    await node.respond(0, "ok");
    await node.elect("a");
    node.write(3);
    await node.tick(99);
    expect(node.sent).toEqual(["self 1,2"]);
    await node.tick(1);
    expect(node.sent).toEqual(["self 1,2", "a 3"]);
  });

  it("DR-40 a leader retries a write once the later ones have results", async () => {
    const node = new RouterFixture("self");
    node.write(1);
    node.write(2, 3);
    await node.respond(1, "NO_LEADER");
    await node.tick();
    expect(node.sent).toEqual(["self 1", "self 2,3"]);
    await node.respond(1, "NO_LEADER");
    await node.tick();
    expect(node.sent).toEqual(["self 1", "self 2,3", "self 2,3"]);
  });

  it("a leader retries the refused end of a batch whose first write is still in flight", async () => {
    const proposed: number[][] = [];
    const refused = new ReplicationError("NO_LEADER", "a handover has begun");
    const node = new RouterFixture("self", {
      append(writes) {
        proposed.push(writes.map(({ payload }) => Number(payload[0])));
        for (const write of writes.slice(1)) write.onResult({ refused });
      },
    });
    node.write(1, 2, 3);
    await node.tick();
    expect(proposed[1]).toEqual([2, 3]);
  });

  it("DR-40 an overtaken write is resent only if it may be logged or holds locks", async () => {
    const node = new RouterFixture("a");
    node.write(1, 2, graphCommit(3), 4);
    await node.respond(0, "NO_LEADER", "COMMIT_UNKNOWN", "NO_LEADER", "ok");
    await node.tick();
    expect(node.outcomes).toEqual(["4 ok", "1 NO_LEADER"]);
    expect(node.sent[1]).toBe("a 2,3");
  });

  it.each([
    ["a commit", sqliteCommit],
    ["a fenced commit", fencedSqliteCommit],
  ])("only %s that holds the write lock passes the queue", async (_, commit) => {
    const node = new RouterFixture(null);
    node.write(1);
    node.leader = "self";
    node.write(graphCommit(2), commit(3), 4);
    await node.tick();
    expect(node.sent).toEqual(["self 3", "self 1,2,4"]);
  });
});

describe("fenced writes", () => {
  it("DR-17 keep their place on the leader, and are not forwarded by a follower", () => {
    const leader = new RouterFixture("self");
    const follower = new RouterFixture("a");
    for (const node of [leader, follower]) node.write(1, fenced(2), 3);
    expect(leader.sent).toEqual(["self 1,2,3"]);
    expect(follower.sent).toEqual(["self 2", "a 1,3"]);
  });

  it.each([
    ["self", ["self 1,2"]],
    ["a", ["self 2", "a 1"]],
  ])("DR-17 wait for the end of a pause, after which %s leads", async (leader, expected) => {
    const node = new RouterFixture(null);
    node.isPaused = true;
    node.write(1, fenced(2));
    await node.tick();
    expect(node.sent).toEqual([]);
    node.isPaused = false;
    await node.elect(leader);
    await node.tick();
    expect(node.sent).toEqual(expected);
  });

  it.each([
    ["NO_LEADER", true, []],
    ["NO_LEADER", false, ["1 NO_LEADER"]],
    ["NOT_LEADER", true, ["1 NOT_LEADER"]],
  ] as const)(
    "are retried only during a pause: %s, paused %s",
    async (code, isPaused, outcomes) => {
      const node = new RouterFixture("self");
      node.write(fenced(1));
      node.isPaused = isPaused;
      await node.respond(0, code);
      expect(node.outcomes).toEqual(outcomes);
    },
  );
});

describe("retries", () => {
  it("does not retry a write that is known to be committed", async () => {
    const node = new RouterFixture("a");
    const committed = { index: 1, term: 1 };
    node.write(1);
    await node.respond(0, new ReplicationError("COMMIT_UNKNOWN", "no standby", { committed }));
    expect(node.outcomes).toEqual(["1 COMMIT_UNKNOWN"]);
  });

  it("keeps the position of a committed write after a retry", async () => {
    const node = new RouterFixture("a");
    const details = { committed: { index: 1, term: 1 } };
    const result = new Promise((onResult) => node.write({ id: 1, onResult }));
    await node.respond(0, "COMMIT_UNKNOWN");
    await node.tick();
    await node.respond(1, new ReplicationError("COMMIT_UNKNOWN", "no standby", details));
    expect(await result).toMatchObject({ refused: { details } });
  });

  it.each([
    ["COMMIT_UNKNOWN", "KEY_BLOCKED", []],
    ["COMMIT_UNKNOWN", "READ_ONLY", ["1 COMMIT_UNKNOWN"]],
    ["NOT_LEADER", "KEY_BLOCKED", []],
    ["NOT_LEADER", "NO_STANDBY", []],
  ] as const)("after %s and %s, the final outcomes are %j", async (first, second, outcomes) => {
    const node = new RouterFixture("a");
    node.write(1);
    await node.respond(0, first);
    await node.tick();
    await node.respond(1, second);
    expect(node.outcomes).toEqual(outcomes);
  });

  it.each([
    ["the same primary", "a", ["2 NO_STANDBY"]],
    ["a new primary", "b", []],
  ])("a queued write retries NO_STANDBY only after a failover: %s", async (_, leader, outcomes) => {
    const node = new RouterFixture("a");
    node.write(1);
    await node.respond(0, "NO_LEADER");
    node.write(2);
    await node.elect(leader);
    await node.respond(1, "NO_STANDBY", "NO_STANDBY");
    expect(node.outcomes).toEqual(outcomes);
  });

  it("RB-3 a result that is missing from the response is an unknown outcome", async () => {
    const node = new RouterFixture("a");
    node.write(1, 2);
    await node.respond(0, "ok");
    node.router.close();
    expect(node.outcomes).toEqual(["1 ok", "2 COMMIT_UNKNOWN"]);
  });

  it("refuses waiting writes and commits when the node stops", () => {
    const node = new RouterFixture(null);
    node.write(sqliteCommit(1), 2);
    node.router.close();
    expect(node.outcomes).toEqual(["1 SHUTTING_DOWN", "2 SHUTTING_DOWN"]);
  });

  it.each([
    ["a", 3],
    ["self", 4],
  ])("pauses between retries only if another node leads: %s", async (leader, attempts) => {
    const node = new RouterFixture(leader);
    node.write(1);
    for (const ms of [0, 400, 99]) {
      await node.respond(-1, "NO_LEADER");
      await node.tick(ms);
    }
    expect(node.sent).toHaveLength(attempts);
    await node.tick(1);
    expect(node.sent).toHaveLength(4);
  });

  it("a slow response does not delay the first retry", async () => {
    const node = new RouterFixture("a");
    node.write(1);
    for (const ms of [0, 400]) await node.tick(ms);
    await node.respond(0, "NO_LEADER");
    await node.tick();
    expect(node.sent).toEqual(["a 1", "a 1"]);
  });
});

describe("timeouts", () => {
  it("refuses a write that has found no leader with the mode's error", async () => {
    const node = new RouterFixture(null);
    node.write(1);
    await node.tick(LEADER_WAIT_MS - 1);
    expect(node.outcomes).toEqual([]);
    await node.tick(1);
    expect([node.sent, node.outcomes]).toEqual([[], ["1 NO_QUORUM"]]);
  });

  it.each([
    [0, RETRY_MS],
    [1, RETRY_MS + GRACE_MS_MAX],
  ])("DR-19 with %i ms of grace, retries an unknown outcome for %i ms", async (grace, limitMs) => {
    const node = new RouterFixture("a", { graceMs: () => grace });
    node.write(1);
    await node.respond(0, "COMMIT_UNKNOWN");
    node.leader = null;
    await node.tick(limitMs - 1);
    expect(node.outcomes).toEqual([]);
    await node.tick(1);
    expect(node.outcomes).toEqual(["1 COMMIT_UNKNOWN"]);
  });

  it.each([
    [{}, RETRY_MS],
    [{ timeoutMs: 30_000 }, 30_000],
    [{ bytes: 65_536 }, RETRY_MS + 250 + GRACE_MS_MAX],
  ])("awaits the response to a write with %j for %i ms", (fields, timeoutMs) => {
    const node = new RouterFixture("a");
    node.write({ id: 1, ...fields });
    expect(node.batches[0]?.timeoutMs).toBe(timeoutMs);
  });
});

describe("messages", () => {
  it.each([
    ["a", ["a 1,2", "a 3"]],
    ["self", ["self 1,2,3"]],
  ])("splits a batch after 8 MiB only if another node leads: %s", (leader, expected) => {
    const node = new RouterFixture(leader);
    node.write(1, { id: 2, bytes: 8 * MIB }, 3);
    expect(node.sent).toEqual(expected);
  });

  it("DR-40 writes that need a standby come last in their message", () => {
    const node = new RouterFixture("a");
    node.write(1, { id: 2, durability: "received" }, { id: 3, durability: "persisted" }, 4, 5);
    expect(node.sent).toEqual(["a 1,2,3", "a 4,5"]);
  });
});

describe("offered writes", () => {
  const writes = [{ payload: Uint8Array.of(1) }];

  it("are rejected if no leader is known", async () => {
    const node = new RouterFixture(null, { call: () => expect.unreachable() });
    await expect(node.router.offer(writes)).rejects.toMatchObject({ code: "NO_QUORUM" });
  });

  it.each([
    ["a", { append: () => expect.unreachable() }],
    ["self", { call: () => expect.unreachable() }],
  ])("are sent to the leader %s once", async (leader, overrides) => {
    const node = new RouterFixture(leader, overrides);
    const [results] = await Promise.all([node.router.offer(writes), node.respond(0, "NO_LEADER")]);
    expect(results).toMatchObject([{ refused: { code: "NO_LEADER" } }]);
  });
});
