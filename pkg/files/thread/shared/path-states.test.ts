import { expect, it } from "vitest";
import { PathStates } from "./path-states.ts";

const at = (sinceMs: number) => ({ sinceMs, isMoved: false });

it("FS-4 a change during a cut outlasts that cut, with its own time", () => {
  const paths = new PathStates();
  paths.report("a", at(1));
  expect([paths.pending(), [...paths.takeReports().keys()]]).toEqual([[], ["a"]]);
  paths.markPending("a", 1);
  paths.report("a", at(2));
  expect([paths.pending(), [...paths.waiting()]]).toEqual([["a"], [["a", 1]]]);
  paths.settle("a");
  expect([paths.pending(), [...paths.waiting()]]).toEqual([[], [["a", 2]]]);
});

it("FS-4 a path stays pending while its later reports are taken", () => {
  const paths = new PathStates();
  paths.markPending("a", 1);
  paths.report("a", { sinceMs: 2, isMoved: true });
  expect(paths.takeReports().get("a")).toEqual({ sinceMs: 2, isMoved: true });
  expect([paths.pendingSinceMs("a"), paths.takeReports().size]).toEqual([1, 0]);
  paths.settle("a");
  expect([paths.get("a"), [...paths.waiting()]]).toStrictEqual([{}, []]);
});

it("a new instance forgets the readings of a path, and keeps its change and its faults", () => {
  const paths = new PathStates();
  const fault = { kind: "unwatched", path: "a", cause: "a limit" } as const;
  paths.set("a", "unwatched", fault);
  paths.set("a", "cursor", { inode: 1, index: 1 });
  paths.setOnly("isMapped", new Set(["a", "b"]));
  paths.setOnly("isMapped", new Set(["a", "c"]));
  paths.markPending("a", 1);
  expect([...paths.having("isMapped")]).toEqual(["a", "c"]);
  paths.forgetReadings();
  expect(paths.get("a")).toEqual({ unwatched: fault, change: { phase: "pending", sinceMs: 1 } });
  expect([[...paths.faults()], paths.having("isMapped").size]).toEqual([[fault], 0]);
});
