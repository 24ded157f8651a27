import { expect, it } from "vitest";
import { createMemoryStorage, encodeOperations } from "../../../pkg/storage/index.ts";
import type { ConfiguredNodes, Program } from "../raft/configured-nodes.ts";
import { create, startPair, startRaft } from "./deployments.ts";

const MIB = 2 ** 20;
const RESERVE_BYTES = 16 * MIB;
/** A rejected command fills the log, but neither the state nor its snapshot. */
const LARGE = encodeOperations([
  { op: "put_node", id: "k", properties: { text: "x".repeat(200_000) }, if: { exists: false } },
]);

/** A state whose log can be compacted as far as it was flushed. */
function durable(storage = createMemoryStorage()): Program {
  let flushed = storage.getWALPosition();
  storage.durablePosition = () => flushed;
  storage.flush = () => {
    flushed = storage.getWALPosition();
    return flushed;
  };
  return { storage };
}

async function growLog(nodes: ConfiguredNodes, mib: number): Promise<void> {
  // Nothing reads the hash of the events, which costs CPU time for every byte.
  Object.assign(nodes.time.trace, { noteBytes: () => {} });
  for (let count = 0; count < 4 * mib; count += 1) {
    const write = nodes.run(nodes.node("a").replicator.apply(LARGE));
    await expect(write).rejects.toMatchObject({ code: "VERSION_MISMATCH" });
  }
}

function leaveSpare(nodes: ConfiguredNodes, mib: number, id = "a"): void {
  const disk = nodes.disk(id);
  disk.capacityBytes -= disk.freeBytes() - RESERVE_BYTES - mib * MIB;
}

/** @returns a function that lets `b` return */
async function loseMember(nodes: ConfiguredNodes): Promise<() => void> {
  const heal = nodes.network.reject("b", ["a", "c", "w"]);
  await nodes.time.advance(4_000);
  expect(await nodes.run(create(nodes, "a", "k"))).toBe("ok");
  return heal;
}

it.each([
  ["a pair", () => startPair({}, durable())],
  ["a Raft cluster", () => startRaft(durable())],
])("DR-30 an absent member of %s does not fill the leader's disk", async (_name, start) => {
  const nodes = await start();
  const heal = await loseMember(nodes);
  leaveSpare(nodes, 8);
  await growLog(nodes, 10);
  heal();
  await nodes.until("a snapshot", () => nodes.events.includes("b snapshot_received"));
});

it.each([
  ["a standby", () => startPair()],
  ["a follower", () => startRaft()],
])("DR-30 %s compacts its log as fast as large writes arrive", async (_name, start) => {
  const nodes = await start();
  expect(await nodes.run(create(nodes, "a", "k"))).toBe("ok");
  durable(nodes.node("b").storage);
  leaveSpare(nodes, 8, "b");
  let freeBytesMin = Number.POSITIVE_INFINITY;
  for (let mib = 0; mib < 24; mib += 1) {
    await growLog(nodes, 1);
    freeBytesMin = Math.min(freeBytesMin, nodes.disk("b").freeBytes());
  }
  expect(freeBytesMin).toBeGreaterThan(RESERVE_BYTES);
});

it("DR-30 writes resume when a standby that lacks little holds a large segment", async () => {
  const nodes = await startPair({}, durable());
  await nodes.run(create(nodes, "a", "k"));
  await growLog(nodes, 2);
  const heal = nodes.network.reject("b", ["a", "w"]);
  expect(await nodes.run(create(nodes, "a", "missed"))).toBe("ok");
  leaveSpare(nodes, -1);
  await nodes.time.advance(5_000);
  expect(await nodes.health("a")).toMatchObject({ state: "read_only", firstIndex: 1 });
  await nodes.time.advance(9_000);
  expect(await nodes.run(create(nodes, "a", "later"))).toBe("ok");
  heal();
  await nodes.time.advance(10_000);
  expect([await nodes.has("b", "missed"), await nodes.has("b", "later")]).toEqual([true, true]);
});

it("DR-30 a large disk keeps the log for an absent standby, until space is reclaimed", async () => {
  const nodes = await startPair({}, durable());
  await loseMember(nodes);
  await growLog(nodes, 5);
  await nodes.time.advance(2_000);
  expect((await nodes.health("a")).firstIndex).toBe(1);
  await nodes.run(nodes.node("a").replicator.order("reclaim space", {}));
  expect((await nodes.health("a")).logBytes).toBeLessThan(MIB);
});
