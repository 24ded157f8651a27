import { afterEach, describe, expect, it } from "vitest";
import type { TransportError } from "../../pkg/replication/ports/index.ts";
import {
  FRAME_BYTES_MAX,
  MessageType,
  type TransportOptions,
  writeFrameHeader,
} from "../../pkg/transport/index.ts";
import { codeOf, echo, frame, id, request, TransportSimulation } from "./transport-simulation.ts";

let sim = new TransportSimulation();
afterEach(async () => {
  await sim.end();
  sim = new TransportSimulation();
});

describe("calls", () => {
  it("1,000 calls answered in random order each reach their caller (FC-131)", async () => {
    const b = sim.node("b");
    await sim.run(
      b.listen(async (from, message) => {
        expect(from).toBe("a");
        await new Promise<void>((resolve) => sim.time.after(sim.random.below(500), resolve));
        return echo(from, message);
      }),
    );
    const peer = sim.node("a").connect({ id: id("b"), address: "b:7688" });
    const calls = Array.from({ length: 1000 }, (_, n) =>
      peer.call(request(n), { timeoutMs: 5000 }),
    );
    const responses = await sim.run(Promise.all(calls));
    expect(responses.map((a) => a.payload)).toEqual(calls.map((_, n) => n));
  });

  it("a failing handler produces an error response with its code", async () => {
    const b = sim.node("b");
    await sim.run(
      b.listen(async () => {
        throw Object.assign(new Error("no leader yet"), { code: "NO_LEADER" });
      }),
    );
    const peer = sim.node("a").connect({ address: "b:7688" });
    const call = peer.call(request(1), { timeoutMs: 5000 });
    await expect(sim.run(call)).rejects.toMatchObject({
      code: "REMOTE",
      details: { remoteCode: "NO_LEADER" },
    });
  });

  it("TR-22 every call ends at its deadline, by its signal or with its link (FC-192)", async () => {
    const b = sim.node("b");
    await sim.run(b.listen(() => new Promise(() => {})));
    const a = sim.node("a");
    const peer = a.connect({ address: "b:7688" });
    const abort = new AbortController();
    const late = codeOf(peer.call(request(1), { timeoutMs: 300 }));
    const given = codeOf(peer.call(request(2), { timeoutMs: 9000, signal: abort.signal }));
    const cut = codeOf(peer.call(request(3), { timeoutMs: 9000 }));
    expect(await sim.run(late)).toBe("TIMEOUT");
    abort.abort();
    expect(await sim.run(given)).toBe("ABORTED");
    sim.network.reset("a", "b");
    expect(await sim.run(cut)).toBe("DISCONNECTED");
    expect(a.pendingCalls()).toBe(0);
  });

  it("beyond the limit of calls or bytes a call is refused, not queued", async () => {
    const limits = { callsMax: 2, queueBytesMax: 1000 };
    const peer = sim.node("a", { limits }).connect({ address: "b:7688" });
    const big = codeOf(peer.call(request("x".repeat(1000)), { timeoutMs: 100 }));
    const queued = [1, 2, 3].map((n) => codeOf(peer.call(request(n), { timeoutMs: 100 })));
    expect(await sim.run(big)).toBe("BACKPRESSURE");
    expect(await sim.run(queued[2] as Promise<string>)).toBe("BACKPRESSURE");
    await sim.run(Promise.all(queued));
  });

  it("a peer at its handler limit responds immediately with backpressure", async () => {
    const b = sim.node("b", { limits: { inboundCallsMax: 1 } });
    await sim.run(b.listen(() => new Promise(() => {})));
    const peer = sim.node("a").connect({ address: "b:7688" });
    const first = codeOf(peer.call(request(1), { timeoutMs: 1000 }));
    expect(await sim.run(codeOf(peer.call(request(2), { timeoutMs: 900 })))).toBe(
      "BACKPRESSURE BACKPRESSURE",
    );
    expect(await sim.run(first)).toBe("TIMEOUT");
  });

  it("TR-24 urgent calls proceed during a 40 MB transfer on the bulk lane (FC-027)", async () => {
    const b = sim.node("b");
    await sim.run(b.listen(async (_, m) => ({ type: 37, payload: String(m.payload).length })));
    sim.network.setAll({ bytesPerMs: 10_000 });
    const peer = sim.node("a").connect({ address: "b:7688" });
    const text = "x".repeat(40_000_000);
    let bulkDone = false;
    const bulk = peer.call(request(text), { timeoutMs: 60_000, priority: "bulk" }).then((a) => {
      bulkDone = true;
      return a.payload;
    });
    for (let n = 0; n < 20; n++) {
      const start = sim.time.monotonicMs();
      await sim.run(peer.call(request("beat"), { timeoutMs: 100, priority: "urgent" }));
      expect(sim.time.monotonicMs() - start).toBeLessThan(20);
      await sim.time.advance(50);
    }
    expect(bulkDone).toBe(false);
    expect(await sim.run(bulk)).toBe(text.length);
  });
});

describe("handshake", () => {
  const cases: [string, string, Partial<TransportOptions>, string | undefined][] = [
    ["cluster", "wrong_cluster", { clusterId: "c2" }, "b"],
    ["secret", "wrong_secret", { secret: new Uint8Array(20) }, "b"],
    ["absence of a secret", "not_authenticated", { secret: undefined, insecure: true }, "b"],
    ["expected node", "wrong_node", {}, "z"],
    ["node, itself", "self_connection", { nodeId: id("b") }, "b"],
    ["membership", "not_a_member", { nodeId: id("stranger") }, "b"],
  ];
  it.each(cases)(
    "TR-30 a wrong %s is refused and named on both sides (FC-143, FC-168)",
    async (_, reason, more, expected) => {
      const b = sim.node("b", { mayConnect: (peer) => peer !== "stranger" });
      await sim.run(b.listen(echo));
      const peer = sim.node("a", more).connect({ id: id(expected ?? "b"), address: "b:7688" });
      expect(await sim.run(codeOf(peer.call(request(1), { timeoutMs: 5000 })))).toBe(
        `REFUSED ${reason}`,
      );
      expect(sim.rejected).toContain(`a ${reason}`);
      expect(sim.rejected).toContain(`b ${reason}`);
    },
  );

  const OLD = new TextEncoder().encode("a secret of last year");
  const NEW = new TextEncoder().encode("a secret of this year");
  const BOTH = { secret: NEW, previousSecret: OLD };
  const bothProofs = { ...BOTH, tls: undefined };

  it("TR-49 nodes stay connected throughout a rolling secret rotation", async () => {
    const stages = [{ secret: OLD }, BOTH, { secret: NEW }];
    for (const [at, accepting] of stages.entries()) {
      const name = `b${at}`;
      const b = sim.node(name, accepting);
      await sim.run(b.listen(echo));
      for (const [from, dialling] of stages.entries()) {
        const a = sim.node(`a${at}${from}`, dialling);
        const call = a.connect({ address: `${name}:7688` }).call(request(1), { timeoutMs: 2000 });
        const expected = Math.abs(at - from) > 1 ? "REFUSED wrong_secret" : "answered";
        expect(await sim.run(codeOf(call)), `${from} dials ${at}`).toBe(expected);
      }
    }
  });

  it("TR-57 a rehearsal compares the secrets, and keeps the open connections", async () => {
    const b = sim.node("b", { secret: OLD });
    await sim.run(b.listen(echo));
    const a = sim.node("a", { secret: OLD });
    const target = { address: "b:7688" };
    await sim.run(a.connect(target).call(request(1), { timeoutMs: 900, priority: "bulk" }));
    await sim.run(a.rehearse(target));
    await sim.time.advance(3000);
    expect([sim.dials.length, b.inboundConnections(), sim.rejected]).toEqual([4, 3, []]);
    const other = sim.node("c", { secret: NEW });
    await expect(sim.run(other.rehearse(target))).rejects.toThrow("the cluster secrets differ");
  });

  it("TR-49 revoking a secret closes only the links that it authenticated", async () => {
    const b = sim.node("b", { secret: OLD });
    await sim.run(b.listen(echo));
    const [a, c] = [sim.node("a", { secret: OLD }), sim.node("c", { secret: OLD })];
    const links = [a, c].map((node) => node.connect({ address: "b:7688" }));
    const calls = () =>
      sim.run(Promise.all(links.map((link) => codeOf(link.call(request(1), { timeoutMs: 900 })))));
    expect(await calls()).toEqual(["answered", "answered"]);
    await sim.run(Promise.all([a.updateCredentials(bothProofs), b.updateCredentials(bothProofs)]));
    expect(await calls()).toEqual(["answered", "answered"]);
    expect(sim.dials).toHaveLength(4);
    await sim.run(b.updateCredentials({ secret: NEW, tls: undefined }));
    await sim.time.advance(3000);
    expect(await calls()).toEqual(["answered", expect.not.stringMatching("answered")]);
    expect(sim.rejected).toContain("c wrong_secret");
    await sim.run(a.updateCredentials({ secret: NEW, tls: undefined }));
    await sim.time.advance(3000);
    expect((await calls())[0]).toBe("answered");
    expect(sim.rejected.filter((one) => one.startsWith("a "))).toEqual([]);
  });

  it("TR-49 invalid new credentials change nothing", async () => {
    const b = sim.node("b", { secret: OLD });
    await sim.run(b.listen(echo));
    for (const bad of [
      { secret: new Uint8Array(3), tls: undefined },
      { secret: undefined, tls: undefined },
      { secret: undefined, previousSecret: OLD, tls: undefined },
    ]) {
      await expect(b.updateCredentials(bad)).rejects.toMatchObject({ code: "INVALID" });
    }
    const link = sim.node("a", { secret: OLD }).connect({ address: "b:7688" });
    expect((await sim.run(link.call(request(1), { timeoutMs: 900 }))).payload).toBe(1);
  });

  it("a multi-cluster transport passes the cluster id to the handler, and rejects another cluster's certificate", async () => {
    const received: string[] = [];
    const w = sim.node("w", { clusterId: "own", everyCluster: true });
    await sim.run(
      w.listen(async (from, message, cluster) => {
        received.push(`${cluster}/${from}`);
        return echo(from, message);
      }),
    );
    const nodes = ["c1", "c2"].map((clusterId) => sim.node("a", { clusterId }));
    const links = nodes.map((node) => node.connect({ id: id("w"), address: "w:7688" }));
    for (const link of [...links, ...links]) {
      expect((await sim.run(link.call(request(1), { timeoutMs: 5000 }))).payload).toBe(1);
    }
    expect(received).toEqual(["c1/a", "c2/a", "c1/a", "c2/a"]);
    const odd = sim.node("a", { clusterId: "not a name" }).connect({ address: "w:7688" });
    expect(await sim.run(codeOf(odd.call(request(1), { timeoutMs: 5000 })))).toBe(
      "REFUSED wrong_cluster",
    );
  });

  it("running without a secret or verified TLS requires insecure (FC-165)", () => {
    expect(() => sim.node("a", { secret: undefined })).toThrow(/insecure: true/);
    expect(() => sim.node("a", { secret: new Uint8Array(3) })).toThrow(/16 bytes/);
    expect(() => sim.node("a", { legacyPeers: true })).toThrow(/legacyPeers/);
  });

  it("TR-32 handles only the handshake before authentication (FC-168)", async () => {
    let handled = 0;
    const b = sim.node("b");
    await sim.run(
      b.listen(async (from, m) => {
        handled += 1;
        return echo(from, m);
      }),
    );
    const raw = await sim.raw("b");
    raw.stream.write(frame(MessageType.fence, { Reason: "now", RequestID: "x" }, 1));
    await sim.time.advance(3000);
    expect(raw.closed()).toBe(true);
    expect(handled).toBe(0);
    expect(sim.rejected).toEqual(["b protocol"]);
  });

  it("enforces the handshake timeout and the per-address connection limit (FC-139)", async () => {
    const b = sim.node("b", { limits: { connectionsPerAddressMax: 3 } });
    await sim.run(b.listen(echo));
    const raws = [];
    for (let n = 0; n < 4; n++) raws.push(await sim.raw("b"));
    await sim.time.advance(10);
    expect(raws.map((r) => r.closed())).toEqual([false, false, false, true]);
    expect(sim.rejected).toEqual(["b too_many_connections"]);
    await sim.time.advance(6000);
    expect(raws.every((r) => r.closed())).toBe(true);
    expect(b.inboundConnections()).toBe(0);
    expect(sim.rejected.filter((r) => r === "b handshake_timeout")).toHaveLength(3);
  });

  it("TR-37 counts every rejected connection in a flood, and rate-limits the log (FC-139)", async () => {
    const b = sim.node("b", { limits: { connectionsPerAddressMax: 1 } });
    await sim.run(b.listen(echo));
    for (let n = 0; n < 200; n++) await sim.raw("b");
    expect(sim.rejected.filter((r) => r === "b too_many_connections")).toHaveLength(199);
    expect(sim.logged.length).toBeLessThan(25);
    await sim.time.advance(20_000);
    const before = sim.logged.length;
    await sim.raw("b");
    await sim.raw("b");
    expect(sim.logged.length).toBe(before + 1);
  });

  it("TR-37 logs a peer that hangs for an hour immediately, then rarely with a count", async () => {
    await sim.rawListener("b", () => {});
    sim.node("a").connect({ address: "b:7688" });
    await sim.time.advance(60_000);
    const timeouts = () => sim.rejected.filter((r) => r === "a handshake_timeout").length;
    expect(timeouts()).toBeGreaterThan(5);
    expect(sim.logged).toHaveLength(3);
    await sim.time.advance(3_540_000);
    expect(sim.logged.length).toBeLessThan(13);
    const counts = sim.logged.map((line) => Number(/; (\d+) similar/.exec(line)?.[1] ?? 0) + 1);
    const sum = counts.reduce((all, count) => all + count, 0);
    expect(timeouts() - sum).toBeGreaterThanOrEqual(0);
    expect(sum).toBeGreaterThan(timeouts() * 0.7);
  });

  it("temporarily blocks an address after too many authentication failures (FC-171)", async () => {
    const b = sim.node("b", { limits: { authFailuresMax: 3 } });
    await sim.run(b.listen(echo));
    sim.node("a", { secret: new Uint8Array(20) }).connect({ address: "b:7688" });
    await sim.time.advance(3000);
    expect(sim.rejected.filter((r) => r === "b wrong_secret").length).toBeLessThanOrEqual(4);
    expect(sim.rejected).toContain("b too_many_failures");
  });

  it.each([
    ["64 MiB + 1", FRAME_BYTES_MAX + 1],
    ["0", 0],
  ])("TR-2 a header of %s closes the connection, counted (FC-132)", async (_, length) => {
    const b = sim.node("b");
    await sim.run(b.listen(echo));
    const raw = await sim.raw("b");
    const header = new Uint8Array(4);
    writeFrameHeader(header, length);
    raw.stream.write(header);
    await sim.time.advance(100);
    expect(raw.closed()).toBe(true);
    expect(sim.rejected).toEqual(["b bad_frame"]);
  });
});

describe("links", () => {
  it("reconnect backoff grows, is capped and has jitter (FC-141, FC-142)", async () => {
    const limits = { backoffMinMs: 100, backoffMaxMs: 1600 };
    sim.node("a", { limits }).connect({ address: "nowhere:7688" });
    await sim.time.advance(30_000);
    const urgent = sim.dials.filter((_, i) => i % 2 === 0);
    const gaps = urgent.slice(1).map((at, i) => at - (urgent[i] as number));
    expect(gaps.length).toBeGreaterThan(12);
    expect(Math.max(...gaps)).toBeLessThanOrEqual(1700);
    expect(gaps[0]).toBeLessThan(120);
    expect(new Set(gaps.slice(6).map(Math.floor)).size).toBeGreaterThan(2);
  });

  it.each([
    ["id and address", { id: id("b"), address: "b:7688" }],
    ["address", { address: "b:7688" }],
  ])("TR-54 redials a peer known by %s as soon as it connects", async (_, target) => {
    const a = sim.node("a", { limits: { backoffMinMs: 60_000, backoffMaxMs: 60_000 } });
    await sim.run(a.listen(echo));
    const peer = a.connect(target);
    await sim.time.advance(10_000);
    const b = sim.node("b");
    await sim.run(b.listen(echo));
    await sim.time.advance(1_000);
    expect(peer.isConnected()).toBe(false);
    b.connect({ address: "a:7688" });
    await sim.time.advance(200);
    expect(peer.isConnected()).toBe(true);
  });

  it("TR-54 does not wait for a dial that a partition has swallowed", async () => {
    const a = sim.node("a");
    const b = sim.node("b");
    await sim.run(Promise.all([a.listen(echo), b.listen(echo)]));
    sim.network.setLink("a", "b", { cut: true });
    const peer = a.connect({ address: "b:7688" });
    await sim.time.advance(500);
    sim.network.setLink("a", "b", { cut: false });
    b.connect({ address: "a:7688" });
    await sim.time.advance(500);
    expect(peer.isConnected()).toBe(true);
    await sim.time.advance(5_000);
    expect([peer.isConnected(), b.inboundConnections()]).toEqual([true, 2]);
  });

  it("TR-54 keeps the backoff for other peers, and for a peer that refused the handshake", async () => {
    const a = sim.node("a", { limits: { backoffMinMs: 60_000, backoffMaxMs: 60_000 } });
    const b = sim.node("b");
    await sim.run(Promise.all([a.listen(echo), b.listen(echo)]));
    a.connect({ id: id("c"), address: "c:7688" });
    await sim.run(sim.node("d", { clusterId: "other" }).listen(echo));
    a.connect({ address: "d:7688" });
    await sim.time.advance(10_000);
    const before = sim.dials.length;
    const peer = b.connect({ address: "a:7688" });
    await sim.time.advance(1_000);
    expect(peer.isConnected()).toBe(true);
    expect(sim.dials.length - before).toBe(2);
  });

  it("TR-58 a bulk call does not wait for its backoff once the peer is connected again", async () => {
    const a = sim.node("a", { limits: { backoffMinMs: 10_000, backoffMaxMs: 10_000 } });
    let b = sim.node("b");
    await sim.run(b.listen(echo));
    const peer = a.connect({ address: "b:7688" });
    const callBulk = () => peer.call(request(1), { timeoutMs: 1_000, priority: "bulk" });
    // Jitter decides which connection returns last.
    for (let restart = 0; restart < 20; restart += 1) {
      expect(await sim.run(callBulk())).toMatchObject({ payload: 1 });
      await sim.run(b.close());
      await sim.time.advance(100);
      const dials = sim.dials.length;
      await sim.run(expect(callBulk()).rejects.toMatchObject({ code: "DISCONNECTED" }));
      expect(sim.dials).toHaveLength(dials);
      b = sim.node("b");
      await sim.run(b.listen(echo));
      await sim.time.runUntil(() => peer.isConnected(), { ticksMax: 10_000 });
    }
  });

  it("TR-53 marks a call as unsent only if it cannot have arrived", async () => {
    const isUnsent = (call: Promise<unknown>) =>
      sim.run(
        call.then(
          () => expect.unreachable(),
          (error: TransportError) => error.isUnsent,
        ),
      );
    const a = sim.node("a");
    const away = a.connect({ address: "b:7688" });
    expect(await isUnsent(away.call(request(1), { timeoutMs: 900 }))).toBe(true);
    // Also during the reconnect backoff.
    expect(await isUnsent(away.call(request(2), { timeoutMs: 900 }))).toBe(true);
    const c = sim.node("c");
    await sim.run(c.listen(() => new Promise(() => {})));
    const there = a.connect({ address: "c:7688" });
    expect(await isUnsent(there.call(request(3), { timeoutMs: 300 }))).toBe(false);
    const cut = isUnsent(there.call(request(4), { timeoutMs: 9000 }));
    await sim.time.advance(100);
    sim.network.reset("a", "c");
    expect(await cut).toBe(false);
  });

  it("detects a vanished peer within 3 ping intervals (FC-135)", async () => {
    const b = sim.node("b");
    await sim.run(b.listen(() => new Promise(() => {})));
    const peer = sim.node("a").connect({ address: "b:7688" });
    await sim.time.advance(100);
    expect(peer.isConnected()).toBe(true);
    const call = codeOf(peer.call(request(1), { timeoutMs: 60_000 }));
    await sim.time.advance(10);
    sim.network.vanishHost("b");
    const start = sim.time.monotonicMs();
    expect(await sim.run(call)).toBe("DISCONNECTED");
    expect(sim.time.monotonicMs() - start).toBeLessThanOrEqual(4000);
    expect(sim.network.hits.vanished).toBeGreaterThan(0);
  });

  it("an idle link stays up, and reconnects after a reset (FC-182)", async () => {
    const b = sim.node("b");
    await sim.run(b.listen(echo));
    const peer = sim.node("a").connect({ address: "b:7688" });
    await sim.time.advance(20_000);
    expect(sim.network.hits.connected).toBe(2);
    sim.network.reset("a", "b");
    await sim.time.advance(2000);
    expect(sim.network.hits.reset).toBeGreaterThan(0);
    expect((await sim.run(peer.call(request(5), { timeoutMs: 1000 }))).payload).toBe(5);
  });

  it("keeps a peer's newest connection and closes the older (FC-134)", async () => {
    const b = sim.node("b");
    await sim.run(b.listen(echo));
    const old = sim.node("a");
    const stale = old.connect({ address: "b:7688" });
    await sim.time.advance(100);
    expect(stale.isConnected()).toBe(true);
    sim.node("a", { listen: { host: "a", port: 7689 } }).connect({ address: "b:7688" });
    await sim.time.advance(20);
    expect(stale.isConnected()).toBe(false);
    expect(b.inboundConnections()).toBe(2);
  });
});

describe("NornicDB peers", () => {
  const open = { secret: undefined, insecure: true, legacyPeers: true };

  it("a peer without handshake is answered in order, without correlation id", async () => {
    const b = sim.node("b", open);
    await sim.run(
      b.listen(async (_, m) => {
        const { term } = m.payload as { term: number };
        await new Promise<void>((resolve) => sim.time.after(term === 1 ? 200 : 1, resolve));
        return { type: 2, payload: { term, vote_granted: true, voter_id: "b" } };
      }),
    );
    const raw = await sim.raw("b");
    for (const term of [1, 2, 3]) {
      const vote = { term, candidate_id: "x", last_log_index: 0, last_log_term: 0 };
      raw.stream.write(frame(MessageType.voteRequest, vote));
    }
    await sim.time.advance(500);
    expect(raw.bodies).toEqual(
      [1, 2, 3].map((t) => `{"t":2,"p":{"term":${t},"vote_granted":true,"voter_id":"b"}}`),
    );
  });

  it("disconnects a peer that does not read its responses when the queue is full (FC-136)", async () => {
    const b = sim.node("b", { ...open, limits: { queueBytesMax: 200_000 } });
    await sim.run(
      b.listen(async () => ({ type: 12, payload: { Ready: true, x: "x".repeat(50_000) } })),
    );
    const raw = await sim.raw("b");
    raw.stream.pause();
    for (let n = 0; n < 40; n++) raw.stream.write(frame(MessageType.promote, { Reason: "" }));
    await sim.time.advance(1000);
    expect(sim.rejected).toEqual(["b send_queue_full"]);
    expect(b.inboundConnections()).toBe(0);
  });
});
