import { describe, expect, it } from "vitest";
import { sendAdminCommand } from "../../../pkg/replication/client/send.ts";
import type { ConfiguredNodes } from "../raft/configured-nodes.ts";
import {
  create,
  cutOff,
  elapsedMs,
  startPair,
  startPrimaryRegion,
  startRaft,
  startReplicatedRegion,
  suspend,
} from "./deployments.ts";

const send = (nodes: ConfiguredNodes, host: string, action, args = {}, timeoutMs?: number) =>
  sendAdminCommand(nodes.node(host).replicator, action, args, timeoutMs);

const termOf = async (nodes: ConfiguredNodes) => (await nodes.health(await nodes.leader())).term;

const EVERY_MODE = [
  ["verify", {}, { equal: true }],
  ["keep replica", { node_id: "b" }, { kept: "b", result: "equal" }],
  ["reseed", { node_id: "a" }, { index: expect.any(Number) }],
  ["finish upgrade", {}, { level: expect.any(Number) }],
  ["transfer leadership", { target: "a" }, { successor: "a" }],
  ["step down", {}, { successor: expect.stringMatching(/^[ac]$/) }],
];
const RAFT = [
  ...EVERY_MODE,
  ["describe", { wait: true }, { nodeId: "b", role: "leader" }],
  ["demote member", { node_id: "a" }, { index: expect.any(Number) }],
  ["add member", { node_id: "d", address: "d:7688", learner: true }, { index: expect.any(Number) }],
  ["remove member", { node_id: "c" }, { index: expect.any(Number) }],
];

describe.each([
  ["raft", () => startRaft(), RAFT],
  ["a pair", () => startPair(), EVERY_MODE],
  ["a sync pair", () => startPair({ HA_SYNC_MODE: "sync" }), EVERY_MODE.slice(-2)],
  [
    "a region",
    startReplicatedRegion,
    [
      ["region status", {}, { region: "us" }],
      ["verify regions", {}, { result: "equal" }],
      ["promote region", {}, { promoted: "us", epoch: 1 }],
      ["give up region", { region: "eu" }, { given_up: true }],
    ],
  ],
  [
    "a primary region",
    startPrimaryRegion,
    [
      ["promote region", { region: "us" }, { promoted: "us" }],
      ["give up region", { region: "us" }, { index: expect.any(Number) }],
    ],
  ],
])("DR-45 in %s, directly after a change of leader", (_mode, start, commands) => {
  it.each(commands)("%s succeeds", async (action, args, expected) => {
    const nodes = await start();
    await nodes.write("before");
    // `c` hears of the new leader last.
    nodes.network.setLink("c", "b", { delayMsMin: 40, delayMsMax: 40 });
    const transfer = send(nodes, "a", "transfer leadership", { target: "b" });
    const next = transfer.then(() => send(nodes, "a", action, args));
    expect(await nodes.run(next)).toMatchObject(expected);
  });
});

describe("DR-45 an admin command", () => {
  it.each([
    ["killed", (nodes) => nodes.kill("a")],
    ["cut off", (nodes) => cutOff(nodes, "a", "bc")],
    ["stopping", (nodes) => void nodes.node("a").replicator.shutdown()],
  ])("reaches the successor of a leader that is %s", async (_how, fail) => {
    const nodes = await startRaft();
    fail(nodes);
    await nodes.run(send(nodes, "b", "remove member", { node_id: "a" }));
    expect(await nodes.voters()).toEqual(["b", "c"]);
  });

  it("reaches the successor of a killed primary", async () => {
    const nodes = await startPair({ HA_PEERS: "a:a:7688,b:b:7688,c:c:7688" });
    nodes.kill("a");
    const { successor } = await nodes.run(send(nodes, "c", "switch over", {}, 20_000));
    await nodes.until("it serves", () => nodes.node(successor).replicator.isLeader());
  });

  it.each([0, 5, 20, 60])("transfers once, %i ms after the leader has resumed", async (afterMs) => {
    const nodes = await startRaft();
    await suspend(nodes, ["a"], 4_000);
    const [elected, target] = nodes.node("b").replicator.isLeader() ? "bc" : "cb";
    const { term } = await nodes.node(elected).replicator.health();
    await nodes.time.advance(afterMs);
    const result = await nodes.run(send(nodes, "a", "transfer leadership", { target }));
    expect(result).toMatchObject({ successor: target });
    await nodes.time.advance(3_000);
    expect([await nodes.leader(), await termOf(nodes)]).toEqual([target, term + 1]);
  });

  it.each([
    ["the default timeout", undefined, 4_000],
    ["a short timeout", 500, 400],
    ["a long timeout", 20_000, 19_900],
  ])("with %s fails without effect if no leader is elected", async (_name, timeoutMs, waitMs) => {
    const nodes = await startRaft();
    cutOff(nodes, "b", "ac");
    const command = send(nodes, "b", "remove member", { node_id: "c" }, timeoutMs);
    const refused = expect(command).rejects.toMatchObject({ code: "NO_LEADER" });
    expect(await elapsedMs(nodes, refused)).toBeCloseTo(waitMs, -2);
    for (const peer of "ac") {
      nodes.network.setLink("b", peer, { cut: false });
      nodes.network.setLink(peer, "b", { cut: false });
    }
    await nodes.time.advance(10_000);
    expect(await nodes.voters()).toEqual(["a", "b", "c"]);
  });

  it("fails at once if it is invalid, or when its node stops", async () => {
    const nodes = await startRaft();
    nodes.kill("a", "c");
    await nodes.time.advance(3_000);
    const invalid = expect(send(nodes, "b", "remove member")).rejects.toMatchObject({
      code: "INVALID",
    });
    expect(await elapsedMs(nodes, invalid)).toBe(0);
    const waiting = expect(send(nodes, "b", "step down")).rejects.toMatchObject({
      code: "SHUTTING_DOWN",
    });
    const stopped = Promise.all([waiting, nodes.node("b").replicator.shutdown()]);
    expect(await elapsedMs(nodes, stopped)).toBeLessThan(500);
  });

  it("replays a salvage file directly after a switchover", async () => {
    const nodes = await startPair({ HA_SYNC_MODE: "async" });
    cutOff(nodes, "a", "bw");
    expect(await nodes.run(create(nodes, "a", "lost"))).toBe("ok");
    await nodes.until("b is primary", () => nodes.node("b").replicator.isLeader());
    for (const peer of "bw") {
      nodes.network.setLink("a", peer, { cut: false });
      nodes.network.setLink(peer, "a", { cut: false });
    }
    await nodes.time.advance(10_000);
    const { files } = await nodes.run(send(nodes, "a", "list salvage"));
    const replay = send(nodes, "b", "switch over").then(() =>
      send(nodes, "a", "replay salvage", { id: files[0].id, force: true }),
    );
    expect(await nodes.run(replay)).toMatchObject({ applied: 1 });
    expect(await nodes.has("a", "lost")).toBe(true);
  });
});
