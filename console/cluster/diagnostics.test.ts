import { expect, it } from "vitest";
import { mergeEvents } from "./events.ts";
import { recentMinutes } from "./latency.ts";

it("each term's leader appears once in the timeline, even if that leader is down", () => {
  const follows = (at: number, epoch: number) => ({
    at,
    epoch,
    event: "leader_changed",
    cause: "",
  });
  const events = mergeEvents({
    n1: {},
    n2: { failovers: [follows(1, 2), { at: 5, epoch: 3, event: "became_leader", cause: "" }] },
    n3: { failovers: [follows(2, 2), follows(6, 3)] },
  });
  expect(events.map(({ node, at }) => [node, at])).toEqual([
    ["n2", 5],
    ["n2", 1],
  ]);
});

it("a minute's latency is weighted by the operations of each member", () => {
  const minute = (writes: number, writeMs: number) => ({
    pace: [{ at: 60_000, writes, writeMs, syncs: 0, syncMs: 0 }],
  });
  const diagnostics = { n1: minute(9, 9), n2: minute(1, 11) };
  const minutes = recentMinutes(diagnostics, "write", 130_000);
  expect(minutes).toHaveLength(30);
  expect(minutes.slice(-3)).toEqual([
    { operations: 0 },
    { operations: 10, meanMs: 2 },
    { operations: 0 },
  ]);
});
