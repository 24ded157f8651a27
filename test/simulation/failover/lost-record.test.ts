import { describe, expect, it } from "vitest";
import { create, cutOff, elapsedMs, pairSettings, startPair } from "./deployments.ts";

const leaders = (nodes, hosts = "ab") =>
  [...hosts].filter((host) => nodes.node(host).replicator.isLeader());
const order = (nodes, host, action, args = {}) =>
  nodes.run(nodes.node(host).replicator.order(action, args));
const reasonOf = async (nodes, host) =>
  (await nodes.run(nodes.node(host).replicator.health())).reason;

async function wipeWitness(nodes): Promise<void> {
  nodes.witness.crash("kill");
  await nodes.witness.loadDisk();
  await nodes.startWitness();
}

describe("HA-49 after the witness has lost its disk", () => {
  it.each([
    ["a", {}],
    ["b", {}],
    ["b", { HA_SYNC_MODE: "sync" }],
    ["b", { HA_SYNC_MODE: "async" }],
    ["b", { HA_AUTO_FAILOVER: "false" }],
    ["b", { HA_PEERS: "a:a:7688,b:b:7688,c:c:7688" }],
  ])("the primary %s resumes its role at once: %o", async (primary, settings) => {
    const nodes = await startPair(settings);
    await order(nodes, "a", "switch over", { target: primary });
    expect(await nodes.run(create(nodes, primary, "before"))).toBe("ok");
    await wipeWitness(nodes);
    await nodes.time.advance(500);
    const write = expect(create(nodes, "a", "after")).resolves.toBe("ok");
    expect(await elapsedMs(nodes, write)).toBeLessThan(1_500);
    await nodes.time.advance(5_000);
    expect(leaders(nodes)).toEqual([primary]);
    expect(await nodes.has(primary, "before")).toBe(true);
    const files = [...nodes.witness.disk.snapshotFiles().values()].map((one) => Buffer.from(one));
    expect(files.join()).toContain(`"holder":"${primary}","in_sync":["a","b"`);
  });

  it("a former primary with `role: primary` does not take over behind a partition", async () => {
    const nodes = await startPair();
    cutOff(nodes, "a", "bw");
    await nodes.time.advance(5_000);
    expect(await nodes.run(create(nodes, "b", "newest"))).toBe("ok");
    nodes.kill("a");
    nodes.network.setAll({ cut: false });
    cutOff(nodes, "b", "aw");
    await wipeWitness(nodes);
    await nodes.start(["a"], { ...pairSettings(), HA_ROLE: "primary" });
    await nodes.time.advance(10_000);
    expect(leaders(nodes, "a")).toEqual([]);
    expect(await reasonOf(nodes, "a")).toMatch(/lost its record, and b does not answer; start b/);
    await expect(order(nodes, "a", "promote", { force: true })).rejects.toThrow("lost its record");

    nodes.network.setAll({ cut: false });
    await nodes.time.advance(10_000);
    expect(leaders(nodes)).toEqual(["b"]);
    expect(await nodes.has("a", "newest")).toBe(true);
  });

  it("the command in its status lets a node continue alone", async () => {
    const nodes = await startPair();
    nodes.kill("b");
    await wipeWitness(nodes);
    await nodes.time.advance(5_000);
    expect(await reasonOf(nodes, "a")).toMatch(/nornicctl promote --force --others-stopped$/);
    await order(nodes, "a", "promote", { force: true, others_stopped: true });
    expect(await nodes.run(create(nodes, "a", "alone"))).toBe("ok");
    await nodes.start(["b"], { ...pairSettings(), HA_ROLE: "standby" });
    await nodes.time.advance(5_000);
    expect(await nodes.has("b", "alone")).toBe(true);
  });

  it("a standby does not replace a primary that has lost its disk too", async () => {
    const nodes = await startPair();
    for (const host of "ab") nodes.kill(host);
    await nodes.machine("a").loadDisk();
    await wipeWitness(nodes);
    await nodes.start(["b"], { ...pairSettings(), HA_ROLE: "standby" });
    await nodes.start(["a"], { ...pairSettings(), HA_ROLE: "primary" });
    await nodes.time.advance(10_000);
    expect(leaders(nodes)).toEqual([]);
    expect(await reasonOf(nodes, "b")).toMatch(/a returned with an empty or older disk/);
    await order(nodes, "b", "promote", { force: true });
    expect(await nodes.run(create(nodes, "b", "k"))).toBe("ok");
  });
});
