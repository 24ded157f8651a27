import { describe, expect, it, vi } from "vitest";
import { StateMachineError } from "../../../pkg/replication/ports/index.ts";
import { createMemoryStorage } from "../../../pkg/storage/index.ts";
import type { ConfiguredNodes, Program } from "../raft/configured-nodes.ts";
import { create, startPair, startRaft } from "./deployments.ts";

const FAST = { HA_HEARTBEAT_MS: "200", HA_FAILOVER_TIMEOUT: "1s", HA_LEASE_TTL: "1s" };

/** Writes at `b` every 10 ms, from before `a` fails until another node leads. */
async function expectNoFailedWrite(nodes: ConfiguredNodes, fail: () => void): Promise<void> {
  nodes.network.setAll({ delayMsMin: 4, delayMsMax: 4 });
  const outcomes: string[] = [];
  const earlier = nodes.events.length;
  const hasSuccessor = (): boolean =>
    nodes.events.slice(earlier).some((line) => /^[bc] (leader|primary)_ready$/.test(line));
  for (let at = 0; at < 1_000 && !hasSuccessor(); at += 1) {
    if (at === 10) fail();
    outcomes.push("waiting");
    void create(nodes, "b", `k${at}`).then((outcome) => outcomes.splice(at, 1, outcome));
    await nodes.time.advance(10);
  }
  await nodes.time.advance(30);
  expect([...new Set(outcomes)]).toEqual(["ok"]);
}

function silence({ network }: ConfiguredNodes): void {
  for (const other of ["b", "c", "w"]) {
    network.setLink("a", other, { cut: true });
    network.setLink(other, "a", { cut: true });
  }
}

describe("HB-21 waiting writes follow the new leader at once, and are applied once", () => {
  it.each([
    ["a pair", () => startPair()],
    ["a pair with short timeouts", () => startPair(FAST)],
    ["a Raft cluster", () => startRaft()],
  ])("when the leader of %s is killed", async (_name, start) => {
    const nodes = await start();
    await expectNoFailedWrite(nodes, () => nodes.kill("a"));
  });

  it.each([
    ["a pair with short timeouts", () => startPair(FAST)],
    ["a pair", () => startPair()],
    [
      "a pair without an arbiter",
      () => startPair({ HA_ARBITER: "peer", HA_PARTITION_POLICY: "availability" }),
    ],
    ["a Raft cluster", () => startRaft()],
  ])("when the leader of %s becomes silent", async (_name, start) => {
    const nodes = await start();
    await expectNoFailedWrite(nodes, () => silence(nodes));
  });

  it.each([
    ["a pair", (program: Program) => startPair({}, program)],
    ["a Raft cluster", startRaft],
  ])("when the leader of %s has no space to apply them", async (_name, start) => {
    const storage = createMemoryStorage();
    const nodes = await start({ storage });
    vi.spyOn(storage, "applyBatch").mockRejectedValue(
      new StateMachineError("STORAGE_FULL", "no space"),
    );
    const startMs = nodes.time.monotonicMs();
    expect(await nodes.run(create(nodes, "b", "k"))).toBe("ok");
    expect(nodes.time.monotonicMs() - startMs).toBeLessThan(300);
  });
});

describe("HA-7 a semi_sync primary that has lost its standby", () => {
  /** Kills the standby, and writes at the primary every 10 ms. Returns the distinct outcomes. */
  async function outcomesWithoutStandby(nodes: ConfiguredNodes): Promise<string[]> {
    nodes.kill("b");
    const writes: Promise<string>[] = [];
    for (let at = 0; at < 400; at += 1) {
      writes.push(create(nodes, "a", `k${at}`));
      await nodes.time.advance(10);
    }
    return [...new Set(await nodes.run(Promise.all(writes)))];
  }

  it("fails no write while the witness records the loss", async () => {
    const nodes = await startPair();
    nodes.network.setAll({ delayMsMin: 20, delayMsMax: 20 });
    expect(await outcomesWithoutStandby(nodes)).toEqual(["ok"]);
  });

  it("acknowledges no write if the witness is lost too, and logs no further ones", async () => {
    const nodes = await startPair();
    silence(nodes);
    expect(await outcomesWithoutStandby(nodes)).not.toContain("ok");
    expect(await nodes.run(create(nodes, "a", "last"))).toBe("NO_LEADER");
  });
});
