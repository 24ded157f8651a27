import { describe, expect, it } from "vitest";
import type { NodeId } from "../../../pkg/base/index.ts";
import { RaftPeers, type RaftPeersDeps } from "../../../pkg/replication/raft/peers.ts";
import { noMetrics, silentLogger } from "../../../pkg/runtime/index.ts";
import { createTransport } from "../../../pkg/transport/index.ts";
import { SimNetwork, seededRandom, VirtualTime } from "../../support/index.ts";
import { addressOf } from "./machine.ts";

const CALL_TIMEOUT_MS = 1_000;

/** Returns the peer connections of one of two nodes that have no Raft core. */
async function linked(configured: RaftPeersDeps["configured"] = []) {
  const time = new VirtualTime();
  const random = seededRandom("member-returns");
  const network = new SimNetwork({ time, random });
  const node = async (id: NodeId) => {
    const transport = createTransport({
      nodeId: id,
      clusterId: "c1",
      listen: { host: id, port: 7688 },
      insecure: true,
      network: network.host(id),
      clock: time,
      timers: time,
      random,
      logger: silentLogger,
      metrics: noMetrics,
    });
    const peers = new RaftPeers({
      transport,
      own: { id, address: addressOf(id) },
      configured,
      clock: time,
      callTimeoutMs: CALL_TIMEOUT_MS,
      onMessage: () => {},
      onUnreachable: () => {},
      onRequest: () => expect.unreachable(),
    });
    await peers.listen();
    return peers;
  };
  await node("n2" as NodeId);
  return { time, peers: await node("n1" as NodeId) };
}

describe("a removed member", () => {
  it("keeps its connection past the grace period if it is re-added", async () => {
    const { time, peers } = await linked();
    const n2 = { id: "n2" as NodeId, address: addressOf("n2" as NodeId) };
    peers.setMembers([n2]);
    await time.advance(100);
    expect(peers.isConnected(n2.id)).toBe(true);
    peers.setMembers([]);
    await time.advance(CALL_TIMEOUT_MS / 2);
    peers.setMembers([n2]);
    await time.advance(2 * CALL_TIMEOUT_MS);
    peers.sweep();
    await time.advance(100);
    expect(peers.isConnected(n2.id)).toBe(true);
  });

  it("loses its connection after the grace period", async () => {
    const { time, peers } = await linked();
    const n2 = { id: "n2" as NodeId, address: addressOf("n2" as NodeId) };
    peers.setMembers([n2]);
    const link = peers.connection(n2.id);
    await time.advance(100);
    peers.setMembers([]);
    await time.advance(2 * CALL_TIMEOUT_MS);
    peers.sweep();
    expect(link?.isConnected()).toBe(false);
  });
});

it("a moved member is reached at its configured address, and keeps that connection", async () => {
  const n2 = { id: "n2" as NodeId, address: addressOf("n2" as NodeId) };
  const { time, peers } = await linked([n2]);
  const before = { id: n2.id, address: "before:7688" };
  peers.setMembers([before]);
  for (let look = 0; look < 4 && !peers.isConnected(n2.id); look += 1) {
    await time.advance(CALL_TIMEOUT_MS);
    peers.tryAlternateAddresses(false);
    await time.advance(100);
  }
  expect(peers.isConnected(n2.id)).toBe(true);
  peers.setMembers([before, { id: "n3" as NodeId, address: addressOf("n3" as NodeId) }]);
  expect(peers.isConnected(n2.id)).toBe(true);
  peers.setMembers([n2]);
  expect(peers.isConnected(n2.id)).toBe(true);
});
