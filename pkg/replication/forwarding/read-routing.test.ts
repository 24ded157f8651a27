import { describe, expect, it } from "vitest";
import { LEADER_WAIT_MS, RETRY_MS, RouterFixture } from "../../../test/support/router-fixture.ts";
import type { NodeId } from "../../base/index.ts";
import { ReplicationError } from "../errors.ts";

const destinations = (node: RouterFixture) => node.confirmations.map(({ to }) => to);

describe("reads that need the leader", () => {
  it.each(["NOT_LEADER", "NO_LEADER", "NO_QUORUM"] as const)("DR-41 retry %s", async (code) => {
    const node = new RouterFixture("a");
    node.read();
    node.confirm(0, code);
    await node.tick();
    node.confirm(1, "ok");
    expect(node.outcomes).toEqual(["ok"]);
  });

  it("fail at once with any other error, and end only once", () => {
    const node = new RouterFixture("a");
    node.read();
    node.confirm(0, "OVERLOADED");
    node.confirm(0, "ok");
    expect(node.outcomes).toEqual(["OVERLOADED"]);
  });

  it("DR-41 move to a new leader, and ignore the former one's response", async () => {
    const node = new RouterFixture("a");
    node.read();
    for (const leader of ["a", null, "b"]) await node.elect(leader);
    expect(destinations(node)).toEqual(["a", "b"]);
    node.confirm(0, "OVERLOADED");
    node.confirm(1, "ok");
    expect(node.outcomes).toEqual(["ok"]);
  });

  it("DR-41 leave a node that led only between two ticks", async () => {
    const node = new RouterFixture("a");
    node.read();
    await node.tick();
    node.leader = "b";
    node.read();
    await node.elect("a");
    expect(destinations(node)).toEqual(["a", "b", "a"]);
  });

  it("fail with the mode's error if no leader is found", async () => {
    const node = new RouterFixture(null);
    node.read();
    await node.tick(LEADER_WAIT_MS - 1);
    expect(node.outcomes).toEqual([]);
    await node.tick(1);
    expect([destinations(node), node.outcomes]).toEqual([[], ["NO_QUORUM"]]);
  });

  it("DR-41 report the leader's refusal 100 ms before the default timeout", async () => {
    const node = new RouterFixture("a");
    node.read();
    await node.tick(RETRY_MS - 101);
    node.confirm(0, "NO_LEADER");
    await node.tick(1);
    node.confirm(1, "NOT_LEADER");
    expect(node.outcomes).toEqual(["NOT_LEADER"]);
  });

  it.each([
    ["a", 3],
    ["self", 4],
  ])("pause between retries only if another node leads: %s", async (leader, attempts) => {
    const node = new RouterFixture(leader);
    node.read();
    for (const ms of [0, 400, 99]) {
      node.confirm(-1, "NO_LEADER");
      await node.tick(ms);
    }
    expect(node.confirmations).toHaveLength(attempts);
    await node.tick(1);
    expect(node.confirmations).toHaveLength(4);
  });

  it("are retried without a pause after a slow response, a success or a new leader", async () => {
    const node = new RouterFixture("a");
    const expectRetryAfter = async (ms: number) => {
      const attempts = node.confirmations.length;
      node.confirm(-1, "NO_LEADER");
      await node.tick(ms);
      expect(node.confirmations).toHaveLength(attempts + 1);
    };
    node.read();
    for (const ms of [0, 400]) await node.tick(ms);
    for (const ms of [0, 400]) await expectRetryAfter(ms);
    node.confirm(-1, "ok");
    node.read();
    for (const ms of [0, 400]) await expectRetryAfter(ms);
    node.leader = "b";
    for (const ms of [0, 0]) await expectRetryAfter(ms);
  });

  it("are refused while 10,000 others wait", () => {
    const node = new RouterFixture(null);
    for (let count = 0; count <= 10_000; count += 1) node.read();
    expect(node.outcomes).toEqual(["OVERLOADED"]);
  });

  it("do not wait on a node that is stopping", () => {
    const node = new RouterFixture(null);
    node.read();
    node.router.close();
    node.read();
    expect(node.outcomes).toEqual(["SHUTTING_DOWN", "SHUTTING_DOWN"]);
  });
});

describe("read levels", () => {
  it("a node under repair serves only local reads", async () => {
    const error = new ReplicationError("LAGGING", "the data is being repaired");
    const node = new RouterFixture("a", { quarantine: () => error });
    for (const level of ["ONE", "LOCAL_ONE", "LEADER"] as const) node.read(level);
    expect(node.outcomes).toEqual(["ok", "ok", "LAGGING"]);
    await expect(node.router.reads.here()).rejects.toBe(error);
  });

  it("the levels above LEADER need a quorum", () => {
    const node = new RouterFixture("a");
    for (const level of ["LEADER", "LOCAL_QUORUM", "ALL"] as const) node.read(level);
    expect(node.confirmations.map(({ level }) => level)).toEqual(["LEADER", "QUORUM", "QUORUM"]);
  });

  it.each([
    ["ok", ["a"], "ok"],
    ["ok", ["a", "down"], "LAGGING"],
    ["OVERLOADED", ["a", "down"], "OVERLOADED"],
  ] as const)("RB-8 ALL with the local outcome %s and replicas %j: %s", async (own, ids, code) => {
    const node = new RouterFixture("a", {
      replicas: () => ids.map((id) => id as NodeId),
      sendCommand: async (id) => (id === "a" ? null : new ReplicationError("NO_LEADER", "down")),
    });
    node.read("ALL");
    node.confirm(0, own);
    await node.tick();
    expect(node.outcomes).toEqual([code]);
  });
});
