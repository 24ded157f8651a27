import { describe, expect, it } from "vitest";
import { NO_POSITION } from "../../../pkg/base/index.ts";
import type { RaftReplicator } from "../../../pkg/replication/client/index.ts";
import { encodeOperations } from "../../../pkg/storage/index.ts";
import type { ConfiguredNodes } from "../raft/configured-nodes.ts";
import { create, cutOff, elapsedMs, pairSettings, startPair, startRaft } from "./deployments.ts";

const THREE_NODES = { HA_PEERS: "a:a:7688,b:b:7688,c:c:7688" };
const SLOW_LINK = { delayMsMin: 150, delayMsMax: 150 };
/** Several round trips of up to 20 ms, and far below every timeout. */
const PAUSE_MS_MAX = 400;

const stop = (nodes: ConfiguredNodes, host: string) => nodes.node(host).replicator.shutdown();

/** The time that it takes to stop the hosts together, and then to write through another. */
function stopAndWriteMs(nodes: ConfiguredNodes, hosts: string, through: string): Promise<number> {
  const stopped = Promise.all([...hosts].map((host) => stop(nodes, host)));
  const written = stopped.then(() => create(nodes, through, "k"));
  return elapsedMs(nodes, expect(written).resolves.toBe("ok"));
}

async function switchOver(nodes: ConfiguredNodes, from: string): Promise<void> {
  await nodes.run((nodes.node(from).replicator as RaftReplicator).transferLeadership({}));
}

describe("HA-48 a standby that stops cleanly", () => {
  it.each([
    {},
    { HA_HEARTBEAT_MS: "200" },
    { HA_SYNC_MODE: "sync", HA_SYNC_FALLBACK: "async:0s" },
    { HA_SYNC_MODE: "sync", ...THREE_NODES },
  ])("does not pause writes: %o", async (settings) => {
    expect(await stopAndWriteMs(await startPair(settings), "b", "a")).toBeLessThan(PAUSE_MS_MAX);
  });

  it("can take over as soon as it has returned", async () => {
    const nodes = await startPair();
    await stopAndWriteMs(nodes, "b", "a");
    await nodes.start(["b"], { ...pairSettings(), HA_ROLE: "standby" });
    await nodes.until("b follows", () => nodes.node("b").replicator.leaderId() === "a");
    await nodes.time.advance(15);
    await nodes.run(stop(nodes, "a"));
    expect(await nodes.run(create(nodes, "b", "after"))).toBe("ok");
    expect(await nodes.has("b", "k")).toBe(true);
  });

  it("does not hold up a primary that stops at the same time", async () => {
    const nodes = await startPair();
    const work = [create(nodes, "a", "k"), stop(nodes, "a"), stop(nodes, "b")];
    expect(await elapsedMs(nodes, Promise.all(work))).toBeLessThan(1_000);
  });
});

describe.each([
  { HA_SYNC_MODE: "sync" },
  { HA_SYNC_MODE: "sync", HA_SYNC_FALLBACK: "async:30s" },
  { HA_SYNC_MODE: "sync", HA_ARBITER: "peer", ...THREE_NODES },
  { HA_SYNC_MODE: "semi_sync", HA_ARBITER: "peer" },
])("HA-50 when a standby that writes need stops cleanly: %o", (settings) => {
  const restart = (nodes: ConfiguredNodes) =>
    nodes.start(["b"], { ...pairSettings(settings), HA_ROLE: "standby" });

  /** Writes every 5 ms while `b` stops, and then every 250 ms. Returns the results by key. */
  async function writeAcrossStop(nodes: ConfiguredNodes, durationMs: number) {
    const writes = new Map<string, Promise<string>>();
    const writeEvery = async (intervalMs: number, count: number) => {
      for (let at = 0; at < count; at += 1) {
        const key = `k${writes.size}`;
        writes.set(key, create(nodes, "a", key));
        await nodes.time.advance(intervalMs);
      }
    };
    await writeEvery(5, 5);
    let hasExited = false;
    void stop(nodes, "b").then(() => (hasExited = true));
    await writeEvery(5, 40);
    expect(hasExited).toBe(true);
    await writeEvery(250, durationMs / 250);
    return writes;
  }

  it("every write is either acknowledged, or refused and never applied", async () => {
    const nodes = await startPair(settings);
    const writes = await writeAcrossStop(nodes, 4_000);
    const results = await nodes.run(Promise.all(writes.values()));
    expect([...new Set(results)]).toEqual(["ok", "NO_STANDBY"]);
    await restart(nodes);
    await nodes.time.advance(2_000);
    expect(await nodes.run(create(nodes, "a", "after"))).toBe("ok");
    const applied = await Promise.all([...writes.keys()].map((key) => nodes.has("a", key)));
    expect(applied).toEqual(results.map((result) => result === "ok"));
  });

  it("a quick restart fails no write, and keeps their order", async () => {
    const nodes = await startPair(settings);
    const writes = await writeAcrossStop(nodes, 1_500);
    await restart(nodes);
    expect([...new Set(await nodes.run(Promise.all(writes.values())))]).toEqual(["ok"]);
    const { storage } = nodes.node("a");
    const stored = await Promise.all(
      [...writes.keys()].map((key) => storage.getNode(key, NO_POSITION)),
    );
    const versions = stored.map(({ version }) => version);
    expect(versions).toEqual(versions.toSorted((x, y) => x - y));
  });

  it("a held write is refused at its own timeout, and when the primary stops", async () => {
    const nodes = await startPair(settings);
    await nodes.run(stop(nodes, "b"));
    const command = encodeOperations([{ op: "put_node", id: "short" }]);
    const short = nodes.node("a").replicator.apply(command, { timeoutMs: 300 });
    const refused = expect(short).rejects.toMatchObject({ code: "NO_STANDBY" });
    expect(await elapsedMs(nodes, refused)).toBeCloseTo(300, -2);
    const held = create(nodes, "a", "held");
    await nodes.time.advance(100);
    expect(await elapsedMs(nodes, stop(nodes, "a"))).toBeLessThan(PAUSE_MS_MAX);
    expect(await held).toBe("SHUTTING_DOWN");
  });
});

it.each([
  ["a", "b"],
  ["b", "a"],
])("HA-25 %s can stop as soon as the witness has restarted", async (host, other) => {
  const nodes = await startPair();
  nodes.witness.crash("kill");
  await nodes.time.advance(4_100);
  await nodes.startWitness();
  expect(await stopAndWriteMs(nodes, host, other)).toBeLessThan(PAUSE_MS_MAX);
});

it("HA-31 switchovers do not delay a later failover", async () => {
  const nodes = await startPair();
  for (const primary of "abab") {
    await switchOver(nodes, primary);
    await nodes.time.advance(1_000);
  }
  cutOff(nodes, "a", "bw");
  await nodes.time.advance(3_800);
  expect(nodes.node("b").replicator.isLeader()).toBe(true);
});

describe("HA-8 writes in `sync` wait for a live standby to join the new primary", () => {
  it("after a failover", async () => {
    const nodes = await startPair({ HA_SYNC_MODE: "sync", ...THREE_NODES });
    await nodes.write("before");
    nodes.network.setLink("b", "c", SLOW_LINK);
    nodes.kill("a");
    expect(await nodes.run(create(nodes, await nodes.leader(), "k"))).toBe("ok");
  });

  it("after a switchover", async () => {
    const nodes = await startPair({ HA_SYNC_MODE: "sync" });
    await nodes.write("before");
    nodes.network.setLink("b", "a", SLOW_LINK);
    await switchOver(nodes, "a");
    await nodes.until("b serves", () => nodes.node("b").replicator.isLeader());
    expect(await nodes.run(create(nodes, "b", "k"))).toBe("ok");
  });
});

describe("RA-27 a leader hands over to a voter that keeps running", () => {
  it.each([0, 30])("when another began to stop %i ms earlier", async (delayMs) => {
    const peers = [..."abcde"].map((host) => `${host}:${host}:7688`).join();
    const nodes = await startRaft({}, { RAFT_PEERS: peers, RAFT_EARLY_ELECTION: "false" });
    const stopped = stop(nodes, "b");
    await nodes.time.advance(delayMs);
    expect(await stopAndWriteMs(nodes, "a", "c")).toBeLessThan(PAUSE_MS_MAX);
    await nodes.run(stopped);
  });
});

it.each([
  {},
  { HA_FAILOVER_TIMEOUT: "5s" },
  { HA_FAILOVER_TIMEOUT: "12s" },
  { HA_FAILOVER_TIMEOUT: "2s" },
  { HA_FAILOVER_TIMEOUT: "1s" },
  { HA_HEARTBEAT_MS: "200" },
  { HA_HEARTBEAT_MS: "2000" },
  { HA_LEASE_TTL: "4s" },
  { HA_LEASE_TTL: "1s" },
  { HA_CONTACT_TIMEOUT: "3s" },
  { HA_FAILOVER_TIMEOUT: "5s", HA_ARBITER: "peer", HA_PARTITION_POLICY: "availability" },
])("HA-7 a killed standby fails no write: %o", async (settings) => {
  const nodes = await startPair(settings);
  nodes.kill("b");
  const writes = [];
  for (let at = 0; at < 52; at += 1) {
    writes.push(create(nodes, "a", `k${at}`));
    await nodes.time.advance(250);
  }
  expect([...new Set(await nodes.run(Promise.all(writes)))]).toEqual(["ok"]);
});

it("HA-20 a silent primary is replaced after the failover timeout, not the lease", async () => {
  const nodes = await startPair({ HA_FAILOVER_TIMEOUT: "10s" });
  cutOff(nodes, "a", "bw");
  await nodes.time.advance(8_000);
  expect(nodes.node("b").replicator.isLeader()).toBe(false);
  await nodes.time.advance(4_000);
  expect(nodes.node("b").replicator.isLeader()).toBe(true);
});

it("HA-33 the hint of promote on a lone `sync` primary names every step", async () => {
  const settings = { HA_ARBITER: "peer", HA_SYNC_MODE: "sync" };
  const nodes = await startPair(settings);
  const promote = (args) => nodes.run(nodes.node("a").replicator.order("promote", args));
  const details = {
    hint: expect.stringMatching(/sync_fallback.*promote --force --others-stopped/),
  };
  nodes.kill("b");
  await nodes.time.advance(5_000);
  await expect(promote({})).rejects.toMatchObject({ details });
  await promote({ others_stopped: true });
  await expect(promote({})).rejects.toMatchObject({ details });

  await nodes.run(stop(nodes, "a"));
  nodes.kill("a");
  const fallback = { ...pairSettings(settings), HA_ROLE: "primary", HA_SYNC_FALLBACK: "async:0s" };
  await nodes.start(["a"], fallback);
  await promote({ force: true, others_stopped: true });
  await nodes.time.advance(100);
  expect(await nodes.run(create(nodes, "a", "k"))).toBe("ok");
});
