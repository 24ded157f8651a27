import { describe, expect, it } from "vitest";
import type { Position } from "../../../pkg/base/index.ts";
import type { Receipt } from "../../../pkg/replication/index.ts";
import type { Machine } from "./machine.ts";
import { Script, stateOf } from "./script.ts";

/** Returns a cluster whose leader has just granted its lease to its client. */
async function withGrant() {
  const script = new Script();
  const { leader, followers } = await script.start();
  await script.ended(script.write(leader, "a"));
  await script.elections(1);
  const { client } = leader.process!;
  await script.ended(client.read("LEADER"));
  const readsInCore = () => script.inputs.filter(({ input }) => input.kind === "read").length;
  /** Reads at `LEADER`, and returns the position only if the node was not asked. */
  const readLocally = async (isStatement = false): Promise<Position | undefined> => {
    const before = readsInCore();
    const read = client.read("LEADER", isStatement ? {} : { key: "n:b" }).catch(() => undefined);
    await script.time.advance(0);
    // A paused process sends no barrier, and leaves the read pending.
    return readsInCore() === before ? Promise.race([read, undefined]) : undefined;
  };
  return { script, leader, follower: followers[0] as Machine, client, readsInCore, readLocally };
}

describe("the lease that a leader grants to its client", () => {
  it("DR-18 serves reads at LEADER for 20 ms, but no read at QUORUM or beyond its position", async () => {
    const { script, leader, client, readsInCore, readLocally } = await withGrant();
    const position = await readLocally();
    expect(position?.index).toBe(stateOf(leader)?.log.last);
    const before = readsInCore();
    const after = { ...position!, index: position!.index + 1 } as Position;
    client.read("LEADER", { after }).catch(() => {});
    client.read("QUORUM").catch(() => {});
    await script.time.advance(0);
    expect(readsInCore()).toBe(before + 2);
    await script.time.advance(20);
    expect(await readLocally()).toBeUndefined();
  });

  it("DR-18 is revoked when a forwarded write is appended, and granted again after its apply", async () => {
    const { script, leader, follower, client, readLocally } = await withGrant();
    const last = stateOf(leader)!.log.last;
    const write = script.write(follower, "a");
    await script.until("the leader appends", () => stateOf(leader)!.log.last > last);
    expect(await readLocally()).toBeUndefined();
    expect(await readLocally()).toBeUndefined();
    const { index } = (await script.ended(write)) as Receipt;
    await script.ended(client.read("LEADER"));
    expect((await readLocally())?.index).toBe(index);
  });

  it("DR-18 serves a statement beside an uncommitted write, and includes it once acknowledged", async () => {
    const { script, leader, follower, client, readLocally } = await withGrant();
    const last = stateOf(leader)!.log.last;
    const write = script.write(follower, "a");
    await script.until("the leader appends", () => stateOf(leader)!.log.last > last);
    expect((await readLocally(true))?.index).toBe(last);
    const { index } = (await script.ended(write)) as Receipt;
    const seen = await script.ended(client.read("LEADER"));
    expect(seen.index).toBe(index);
  });

  it("DR-18 does not let a read overtake a write of the same client", async () => {
    const { script, leader, client } = await withGrant();
    const write = script.write(leader, "a");
    const seen = await script.ended(client.read("LEADER", { key: "n:a" }));
    expect(seen.index).toBe(((await script.ended(write)) as Receipt).index);
  });

  it("DR-18 is revoked before the target of a leadership transfer can be elected", async () => {
    const { script, leader, follower, client, readLocally } = await withGrant();
    client.order("transfer leadership", { target: follower.id }).catch(() => {});
    await script.until("the lease is forfeited", () => stateOf(leader)!.lead!.leaseForfeited);
    expect(await readLocally(true)).toBeUndefined();
    expect(await readLocally()).toBeUndefined();
  });

  it("DR-18 ends with the leader's lease, also if the replication thread is blocked", async () => {
    /** The situation 19 ms after a read on a leader that has been cut off for `cutMs`. */
    const afterRead = async (cutMs: number, isBlocked: boolean) => {
      const { script, leader, client, readLocally } = await withGrant();
      script.cutOff(leader);
      await script.time.advance(cutMs);
      client.read("LEADER").catch(() => {});
      await script.time.advance(0);
      if (isBlocked) leader.pause();
      await script.time.advance(19);
      const isGranted = (await readLocally()) !== undefined;
      const { core, state } = leader.process!.core!;
      return { isGranted, hasLease: core.view(state).hasLease() };
    };
    const outcomes = new Set<string>();
    for (let cutMs = 50; cutMs <= 150; cutMs += 10) {
      const { isGranted } = await afterRead(cutMs, true);
      const { hasLease } = await afterRead(cutMs, false);
      outcomes.add(`${isGranted ? "grant" : "no grant"}, ${hasLease ? "lease" : "no lease"}`);
    }
    expect(outcomes).toContain("grant, lease");
    expect(outcomes).toContain("no grant, no lease");
    expect(outcomes).not.toContain("grant, no lease");
  });
});
