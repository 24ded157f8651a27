import { describe, expect, it } from "vitest";
import { DEFAULT_TICKS, name, TestCluster } from "../../../../test/support/cores/raft.ts";
import type { Heartbeat } from "../messages.ts";

const FOLLOWERS = ["n2", "n3"];

/** Returns the ticks of 10 ms from the last heartbeat until another leader exists. */
function ticksUntilElection(promiseMs: number | undefined, refused: readonly string[]): number {
  const cluster = new TestCluster(["n1", ...FOLLOWERS]);
  for (const id of ["n1", ...FOLLOWERS]) cluster.boot(id, [1], {}, { ticks: DEFAULT_TICKS });
  // The promises from before the start end after one election timeout.
  for (let tick = 1; tick < DEFAULT_TICKS.electionTicks; tick += 1) cluster.tick(FOLLOWERS);
  const sent = { term: 1, prevIndex: 0, prevTerm: 0, commit: 0, round: 1, at: 0, disk: null };
  for (const id of FOLLOWERS)
    cluster.message("n1", id, { kind: "heartbeat", ...sent, promiseMs } as Heartbeat);
  cluster.isolate("n1");
  for (const id of refused) cluster.input(id, { kind: "refused", peer: name("n1") });
  let ticks = 0;
  for (; ticks < 500 && FOLLOWERS.every((id) => cluster.node(id).state.lead === null); ticks += 1)
    cluster.tick(FOLLOWERS);
  return ticks;
}

describe("RA-48 after the leader's host has refused a connection", () => {
  it("voters wait for the leader's lease, whatever their own setting", () => {
    expect(ticksUntilElection(400, FOLLOWERS)).toBe(41);
    expect(ticksUntilElection(800, FOLLOWERS)).toBe(81);
  });

  it("voters wait for three heartbeats even if the lease is shorter", () => {
    expect(ticksUntilElection(10, FOLLOWERS)).toBe(30);
  });

  it.each([
    ["the leader does not state its lease", undefined, FOLLOWERS],
    ["only a minority was refused", 400, ["n2"]],
  ])("the election timeout applies if %s", (_name, promiseMs, refused) => {
    const ticks = ticksUntilElection(promiseMs, refused);
    expect(ticks).toBeGreaterThanOrEqual(100);
    expect(ticks).toBeLessThanOrEqual(150);
  });
});
