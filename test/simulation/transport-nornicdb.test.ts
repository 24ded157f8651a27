import { afterEach, describe, expect, it } from "vitest";
import type { PeerConnection, PeerMessage } from "../../pkg/replication/ports/index.ts";
import { MessageType } from "../../pkg/transport/index.ts";
import {
  sendFence,
  sendHeartbeat,
  sendPromote,
  sendRaftAppendEntries,
  sendRaftVote,
  sendWALBatch,
} from "../support/nornicdb-calls.ts";
import { codeOf, frame, TransportSimulation } from "./transport-simulation.ts";

const legacy = { secret: undefined, insecure: true, legacyPeers: true };
let sim = new TransportSimulation();
afterEach(async () => {
  await sim.end();
  sim = new TransportSimulation();
});

describe("outbound connections to NornicDB peers", () => {
  /** A peer without handshake or correlation ids that answers each vote request after `delayMs`. */
  async function nornicdb(delayMs: (term: number) => number) {
    const seen = { open: 0, openMax: 0 };
    const { connections } = await sim.rawListener("n", (message, write) => {
      if (message.type !== MessageType.voteRequest) return;
      const { term } = message.payload as { term: number };
      seen.open += 1;
      seen.openMax = Math.max(seen.openMax, seen.open);
      sim.time.after(delayMs(term), () => {
        seen.open -= 1;
        write(frame(MessageType.voteResponse, { term, vote_granted: true, voter_id: "n" }));
      });
    });
    return { seen, connections };
  }

  const vote = (peer: PeerConnection, term: number, timeoutMs: number) =>
    sendRaftVote(
      peer,
      { term, candidate_id: "a", last_log_index: 0, last_log_term: 0 },
      { timeoutMs },
    );

  it("a peer that ignores the hello gets one call at a time, each matched to its response", async () => {
    const { seen } = await nornicdb((term) => 100 - term * 10);
    const peer = sim.node("a", legacy).connect({ address: "n:7688" });
    await sim.time.advance(6000);
    expect(peer.isConnected()).toBe(true);
    const terms = [1, 2, 3, 4, 5, 6, 7, 8];
    const responses = await sim.run(Promise.all(terms.map((term) => vote(peer, term, 5000))));
    expect(responses.map((response) => response.term)).toEqual(terms);
    expect(seen.openMax).toBe(1);
  });

  it("an unsupported call fails immediately and blocks no other", async () => {
    await nornicdb(() => 10);
    const peer = sim.node("a", legacy).connect({ address: "n:7688" });
    const order = { type: MessageType.order, payload: { action: "format", args: {} } };
    const early = codeOf(peer.call(order, { timeoutMs: 60_000 }));
    const behind = vote(peer, 1, 60_000);
    expect(await sim.run(early)).toBe("INVALID");
    expect((await sim.run(behind)).term).toBe(1);
    const startMs = sim.time.monotonicMs();
    expect(await sim.run(codeOf(peer.call(order, { timeoutMs: 60_000 })))).toBe("INVALID");
    expect((await sim.run(vote(peer, 2, 60_000))).term).toBe(2);
    expect(sim.time.monotonicMs() - startMs).toBeLessThan(1000);
  });

  it("a timed-out response closes the connection, so no later call receives it", async () => {
    const { connections } = await nornicdb((term) => (term === 1 ? 300 : 10));
    const peer = sim.node("a", legacy).connect({ address: "n:7688" });
    await sim.time.advance(6000);
    const before = connections();
    const first = codeOf(vote(peer, 1, 100));
    const second = codeOf(vote(peer, 2, 5000));
    expect(await sim.run(first)).toBe("TIMEOUT");
    expect(await sim.run(second)).toBe("DISCONNECTED");
    await sim.time.advance(6000);
    expect(connections()).toBeGreaterThan(before);
    expect((await sim.run(vote(peer, 3, 5000))).term).toBe(3);
  });
});

describe("typed calls with NornicDB's codes", () => {
  const responses = new Map<number, PeerMessage>([
    [1, { type: 2, payload: { term: 1, vote_granted: true, voter_id: "b" } }],
    [3, { type: 4, payload: { term: 1, success: true, match_index: 7, responder_id: "b" } }],
    [5, { type: 6, payload: { AckedPosition: 3, ReceivedPosition: 4 } }],
    [7, { type: 8, payload: { NodeID: "b", Role: "standby", WALPosition: 1, Lag: 2 } }],
    [9, { type: 10, payload: { Fenced: true } }],
    [11, { type: 12, payload: { Ready: true } }],
  ]);
  const options = { timeoutMs: 900 };
  const calls: [number, (peer: PeerConnection) => Promise<unknown>][] = [
    [
      1,
      (p) =>
        sendRaftVote(
          p,
          { term: 1, candidate_id: "a", last_log_index: 0, last_log_term: 0 },
          options,
        ),
    ],
    [
      3,
      (p) => {
        const fields = { term: 1, leader_id: "a", leader_addr: "", leader_commit: 0 };
        const request = { ...fields, prev_log_index: 0, prev_log_term: 0, entries: null };
        return sendRaftAppendEntries(p, request, options);
      },
    ],
    [5, (p) => sendWALBatch(p, [], options)],
    [
      7,
      (p) =>
        sendHeartbeat(p, { NodeID: "a", Role: "primary", WALPosition: 1, Timestamp: "5" }, options),
    ],
    [9, (p) => sendFence(p, { Reason: "r", RequestID: "1" }, options)],
    [11, (p) => sendPromote(p, { Reason: "r" }, options)],
  ];

  it.each(calls)("code %i accepts only its own response type", async (type, send) => {
    let response = responses.get(type) as PeerMessage;
    const b = sim.node("b");
    await sim.run(
      b.listen(async (_, message) => {
        expect(message.type).toBe(type);
        return response;
      }),
    );
    const peer = sim.node("a").connect({ address: "b:7688" });
    expect(await sim.run(send(peer))).toEqual(response.payload);
    for (const wrong of [
      { type: 37, payload: response.payload },
      { type: type + 1, payload: null },
    ]) {
      response = wrong;
      expect(await sim.run(codeOf(send(peer)))).toBe("REMOTE protocol");
    }
  });
});
