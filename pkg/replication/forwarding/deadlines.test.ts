import { expect, it } from "vitest";
import { LEADER_WAIT_MS, RETRY_MS, RouterFixture } from "../../../test/support/router-fixture.ts";

const timeoutMs = 30_000;

it("DR-44 only a timeout that the caller chose extends the wait for a leader", async () => {
  const node = new RouterFixture(null);
  node.write({ id: 1, timeoutMs }, { id: 2, timeoutMs, routing: { isDefaultTimeout: true } });
  await node.tick(timeoutMs - 1);
  expect(node.outcomes).toEqual(["2 NO_QUORUM"]);
  await node.tick(1);
  expect(node.outcomes).toEqual(["2 NO_QUORUM", "1 NO_QUORUM"]);
});

it("DR-44 a new leader receives no write whose own deadline has passed", async () => {
  const node = new RouterFixture(null);
  node.write({ id: 1, timeoutMs: 50 }, 2);
  node.leader = "a";
  await node.tick(LEADER_WAIT_MS);
  expect([node.sent, node.outcomes]).toEqual([["a 2"], ["1 NO_LEADER"]]);
});

it("DR-44 the client expires only the named writes, and none in flight", () => {
  const node = new RouterFixture("a");
  node.write(1);
  node.leader = null;
  node.write(2, 3, { id: 4, routing: { ordering: "write lock" } });
  node.router.expire(new Set([1, 2, 4]));
  expect(node.outcomes).toEqual(["4 NO_QUORUM", "2 NO_QUORUM"]);
});

it.each([
  [20_000, RETRY_MS],
  [28_000, 2_000],
])("RB-3 an uncertain attempt after %i ms is repeated for %i ms", async (waitMs, limitMs) => {
  const node = new RouterFixture(null);
  node.write({ id: 1, timeoutMs });
  await node.tick(waitMs);
  await node.elect("a");
  await node.respond(0, "COMMIT_UNKNOWN");
  await node.tick(limitMs - 1);
  await node.respond(1, "NO_LEADER");
  expect(node.outcomes).toEqual([]);
  await node.tick(1);
  expect([node.sent.length, node.outcomes]).toEqual([2, ["1 COMMIT_UNKNOWN"]]);
});

it.each([
  ["NO_STANDBY", {}, []],
  ["NO_STANDBY", { durability: "received" }, ["1 NO_STANDBY"]],
  ["NO_STANDBY", { routing: { ordering: "write lock" } }, ["1 NO_STANDBY"]],
  ["OVERLOADED", {}, ["1 OVERLOADED"]],
] as const)("DR-44 %s before the deadline, with %j: %j", async (code, fields, outcomes) => {
  const node = new RouterFixture("a");
  node.write({ id: 1, timeoutMs, ...fields });
  await node.respond(0, code);
  expect(node.outcomes).toEqual(outcomes);
  await node.tick(timeoutMs);
  expect([node.sent, node.outcomes]).toEqual([["a 1"], [`1 ${code}`]]);
});

it("a write that requests a standby awaits a new primary's only for the default time", async () => {
  const node = new RouterFixture(null);
  node.write({ id: 1, timeoutMs, durability: "received" });
  await node.tick(10_000);
  await node.elect("a");
  await node.respond(0, "NO_STANDBY");
  await node.tick(LEADER_WAIT_MS);
  await node.respond(1, "NO_STANDBY");
  expect(node.outcomes).toEqual(["1 NO_STANDBY"]);
});

it.each(["KEY_BLOCKED", "NO_STANDBY"] as const)("a leader backs off after %s", async (code) => {
  const node = new RouterFixture("self");
  node.write({ id: 1, timeoutMs });
  for (const ms of [0, 400, 99]) {
    await node.respond(-1, code);
    await node.tick(ms);
  }
  expect(node.sent).toHaveLength(3);
});
