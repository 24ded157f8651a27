import { describe, expect, it } from "vitest";
import { Lab } from "./testing.js";

/** The kinds of the entries with which `b` opens its epoch. */
function opening(lab: Lab): readonly string[] {
  lab.until(() => lab.view("b").isLeader, "b leads");
  const { term } = lab.state("b").hard;
  return lab.node("b").entries.flatMap((entry) => (entry.term === term ? entry.kind : []));
}

describe("the first entries of an epoch", () => {
  it("HA-40 an async takeover skips the indexes of entries that it may lack", () => {
    const lab = new Lab(["a", "b"], { syncMode: "async" }).found();
    lab.loses = "wal_batch";
    // Heartbeats announce these entries; the standby never learns of the last three.
    lab.propose("a", 1, 2, 3, 4, 5, 6);
    lab.tick(2);
    lab.propose("a", 7, 8, 9);
    const lostUpTo = lab.crash("a").state.log.last;
    lab.letters = [];
    expect(opening(lab)).toEqual(["marker", ...Array(6 + 4).fill("noop")]);
    expect(lab.state("b").log.last).toBeGreaterThan(lostUpTo);
  });

  it("HA-40 a switchover skips none", () => {
    const lab = new Lab(["a", "b"], { syncMode: "async" }).found();
    lab.input("a", { kind: "switchover", ticket: 1, target: null });
    expect(opening(lab)).toEqual(["noop"]);
  });

  it.each(["semi_sync", "sync"] as const)("HA-40 a %s takeover skips none", (syncMode) => {
    const lab = new Lab(["a", "b"], { syncMode }).found();
    lab.crash("a");
    expect(opening(lab)).toEqual(["noop"]);
  });
});
