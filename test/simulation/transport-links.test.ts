import { afterEach, describe, expect, it } from "vitest";
import { LEVEL_NEWEST } from "../../pkg/replication/ports/format-level.ts";
import type { PeerMessage } from "../../pkg/replication/ports/index.ts";
import { type Envelope, FRAME_BYTES_MAX, MessageType } from "../../pkg/transport/index.ts";
import {
  codeOf,
  echo,
  frame,
  id,
  request,
  SECRET,
  TransportSimulation,
} from "./transport-simulation.ts";

let sim = new TransportSimulation();
afterEach(async () => {
  await sim.end();
  sim = new TransportSimulation();
});

const unproven = { secret: undefined, insecure: true };
const hello = {
  min: 1,
  max: 1,
  cluster: "c1",
  node: "evil",
  expect: "",
  lane: "normal",
  nonce: "",
  secret: false,
};

type Write = (bytes: Uint8Array) => void;

/** Performs the handshake as node `b`, then passes frames to `onFrame`. */
function withHandshake(onFrame: (message: Envelope, write: Write) => void, version = 1) {
  return (message: Envelope, write: Write) => {
    if (message.type === MessageType.hello) {
      const reply = { version, cluster: "c1", node: "b", nonce: "", secret: false };
      write(frame(MessageType.helloReply, reply));
    } else if (message.type === MessageType.auth) {
      write(frame(MessageType.authReply, { proof: "" }));
    } else if (message.type === MessageType.ping) write(frame(MessageType.pong, null));
    else onFrame(message, write);
  };
}

describe("mixed versions", () => {
  it("TR-30 serves a newer node that supports this protocol version, ignoring unknown fields (FC-137)", async () => {
    const b = sim.node("b", unproven);
    await sim.run(b.listen(echo));
    const raw = await sim.raw("b");
    raw.stream.write(frame(MessageType.hello, { ...hello, max: 9, compression: ["zstd"] }));
    await sim.time.advance(50);
    expect(raw.bodies[0]).toContain('"version":1');
    raw.stream.write(frame(MessageType.auth, { proof: "", more: 1 }));
    raw.stream.write(frame(MessageType.forward, "x", 5));
    await sim.time.advance(50);
    expect(raw.bodies.at(-1)).toBe('{"t":37,"i":5,"p":"x"}');
  });

  it("TR-30 rejects disjoint protocol versions in either direction, with the reason (FC-137)", async () => {
    const b = sim.node("b", unproven);
    await sim.run(b.listen(echo));
    const raw = await sim.raw("b");
    raw.stream.write(frame(MessageType.hello, { ...hello, min: 2, max: 3 }));
    await sim.time.advance(50);
    expect(raw.bodies[0]).toContain('"reason":"wrong_version"');
    await sim.rawListener(
      "c",
      withHandshake(() => {}, 2),
    );
    const peer = sim.node("a", unproven).connect({ address: "c:7688" });
    expect(await sim.run(codeOf(peer.call(request(1), { timeoutMs: 900 })))).toBe(
      "REFUSED wrong_version",
    );
    expect(sim.rejected).toContain("b wrong_version");
    expect(sim.rejected).toContain("a wrong_version");
  });

  it("TR-48 UP-3 rejects older versions in either direction once the format level is raised", async () => {
    const facts = { level: 2, newest: 2 };
    const b = sim.node("b", { ...unproven, format: { current: facts } });
    await sim.run(b.listen(echo));
    const old = await sim.raw("b");
    old.stream.write(frame(MessageType.hello, hello));
    await sim.time.advance(50);
    expect(old.bodies[0]).toContain('the program of node \\"evil\\" applies up to level 1');
    await sim.rawListener(
      "c",
      withHandshake((message, write) =>
        write(frame(MessageType.forwardResponse, "x", message.id ?? 0)),
      ),
    );
    const d = sim.node("d", { ...unproven, format: { current: facts } });
    const dial = (appliesNothing?: true) => d.connect({ address: "c:7688", appliesNothing });
    const refused = dial();
    expect(await sim.run(codeOf(refused.call(request(1), { timeoutMs: 900 })))).toBe(
      "REFUSED wrong_version",
    );
    await refused.close();
    expect((await sim.run(dial(true).call(request(1), { timeoutMs: 900 }))).payload).toBe("x");
    const equal = sim.node("a", { ...unproven, format: { current: { level: 1, newest: 2 } } });
    const call = equal.connect({ address: "b:7688" }).call(request(1), { timeoutMs: 900 });
    expect((await sim.run(call)).type).toBe(MessageType.forwardResponse);
  });

  describe("TR-61 a peer of an earlier release", () => {
    /** The handshake of a release without a secret, apart from its traits. */
    const helloOf = (traits: string) =>
      `{"t":19,"p":{"min":1,"max":1,"cluster":"c1","node":"c","expect":"","lane":"normal","nonce":"31","secret":false,"instance":"i"${traits}}}`;
    const replyOf = (traits: string) =>
      `{"t":20,"p":{"version":1,"cluster":"c1","node":"c","nonce":"32","secret":false${traits}}}`;
    const framed = (text: string) => {
      const bytes = Buffer.from(`....${text}`);
      bytes.writeUInt32BE(text.length);
      return bytes;
    };
    const nodeOf = (level: number, newest: number, name?: string) => ({
      ...unproven,
      format: { current: { level, newest } },
      kind: name === undefined ? undefined : { name, describe: String },
    });
    const graph = nodeOf(12, LEVEL_NEWEST, "graph");
    const step = /before 0\.10\.0.*upgrade every node to 0\.10\.0 first, or stop all nodes/;
    const OF_0_8 = ',"level":12,"newest":12,"kind":"graph"';
    const OWN = ',"level":8,"newest":8,"kind":"custom"';

    async function dial(options: object, traits: string, appliesNothing?: true): Promise<string> {
      const rest = withHandshake((message, write) =>
        write(frame(MessageType.forwardResponse, "answered", message.id ?? 0)),
      );
      await sim.rawListener("c", (message, write) =>
        message.type === MessageType.hello ? write(framed(replyOf(traits))) : rest(message, write),
      );
      const peer = sim.node("a", options).connect({ address: "c:7688", appliesNothing });
      const call = peer.call(request(1), { timeoutMs: 900 });
      return sim.run(call.then(({ payload }) => String(payload), String));
    }

    it.each([
      ["0.1.0", nodeOf(1, LEVEL_NEWEST, "graph"), "", step],
      ["0.3.0", nodeOf(7, LEVEL_NEWEST, "graph"), ',"level":7,"newest":7', step],
      ["0.8.0", graph, OF_0_8, step],
      ["0.9.0", graph, ',"level":13,"newest":13,"kind":"graph"', step],
      ["0.10.0 at level 13", graph, ',"level":13,"newest":14,"kind":"graph"', undefined],
      ["an own state machine", nodeOf(8, 8, "custom"), OWN, undefined],
      ["an own state machine with less", nodeOf(8, 9, "custom"), OWN, /needs format level 9/],
      ["an own state machine, for a command", nodeOf(1, 2 ** 31), OWN, undefined],
    ])("is judged alike in both directions: %s", async (_, options, traits, refusal) => {
      await sim.run(sim.node("b", options).listen(echo));
      const old = await sim.raw("b");
      old.stream.write(framed(helloOf(traits)));
      await sim.time.advance(50);
      expect(old.bodies[0]).toMatch(refusal ?? /^{"t":20,/);
      expect(await dial(options, traits)).toMatch(refusal ?? /^answered$/);
    });

    it("is accepted as a witness, which announces no level", async () => {
      expect(await dial(graph, "", true)).toBe("answered");
    });
  });

  it("answers an unknown message type with an error and keeps the link (FC-137)", async () => {
    const b = sim.node("b");
    await sim.run(
      b.listen(async (from, message) => {
        if (message.type === MessageType.forward) return echo(from, message);
        throw Object.assign(new Error(`type ${message.type}`), { code: "UNKNOWN_TYPE" });
      }),
    );
    const peer = sim.node("a").connect({ address: "b:7688" });
    const call = peer.call({ type: 200, payload: { new: true } }, { timeoutMs: 1000 });
    expect(await sim.run(codeOf(call))).toBe("REMOTE UNKNOWN_TYPE");
    expect((await sim.run(peer.call(request(2), { timeoutMs: 1000 }))).payload).toBe(2);
    expect(sim.rejected).toEqual([]);
  });

  it("TR-32 does not accept handshake messages as requests, even after authentication", async () => {
    let handled = 0;
    const b = sim.node("b", unproven);
    await sim.run(
      b.listen((from, message) => {
        handled += 1;
        return echo(from, message);
      }),
    );
    const raw = await sim.raw("b");
    raw.stream.write(frame(MessageType.hello, hello));
    await sim.time.advance(50);
    raw.stream.write(frame(MessageType.auth, { proof: "" }));
    raw.stream.write(frame(MessageType.hello, hello, 1));
    await sim.time.advance(50);
    expect(raw.closed()).toBe(true);
    expect(handled).toBe(0);
    expect(sim.rejected).toEqual(["b protocol"]);
  });

  it.each([undefined, null, "text"])(
    "a handler that fails with %s produces an error response",
    async (reason) => {
      const b = sim.node("b");
      await sim.run(b.listen(() => Promise.reject(reason)));
      const peer = sim.node("a").connect({ address: "b:7688" });
      expect(await sim.run(codeOf(peer.call(request(1), { timeoutMs: 900 })))).toBe(
        "REMOTE FAILED",
      );
    },
  );
});

describe("limits", () => {
  it.each([
    { fault: "none", code: "answered", withinMs: 8_500 },
    { fault: "fixed timeout", code: "TIMEOUT", withinMs: 1_000 },
    { fault: "black hole", code: "TIMEOUT", withinMs: 6_100 },
    { fault: "hung handler", code: "TIMEOUT", withinMs: 9_500 },
  ])(
    "TR-56 a request of 8 s with a timeout of 1 s and fault $fault ends as $code",
    async ({ fault, code, withinMs }) => {
      await sim.run(
        sim
          .node("b")
          .listen((from) =>
            fault === "hung handler" ? new Promise(() => {}) : echo(from, request(1)),
          ),
      );
      sim.network.setLink("a", "b", { bytesPerMs: 500, queueBytes: 8_000_000 });
      if (fault === "black hole")
        sim.time.after(5_000, () => sim.network.setLink("a", "b", { cut: true }));
      const peer = sim.node("a").connect({ address: "b:7688" });
      const options = { timeoutMs: 1_000, extendsOnProgress: fault !== "fixed timeout" };
      const startMs = sim.time.monotonicMs();
      expect(await sim.run(codeOf(peer.call(request("x".repeat(4_000_000)), options)))).toBe(code);
      expect(sim.time.monotonicMs() - startMs).toBeLessThanOrEqual(withinMs);
      await sim.time.advance(8_000);
    },
  );

  it("rejects a request or response larger than a frame, with the reason (FC-178)", async () => {
    const b = sim.node("b");
    const huge = "x".repeat(FRAME_BYTES_MAX);
    await sim.run(b.listen(async () => ({ type: 37, payload: huge })));
    const peer = sim.node("a").connect({ address: "b:7688" });
    await expect(peer.call(request(huge), { timeoutMs: 900 })).rejects.toMatchObject({
      code: "INVALID",
      message: "forward is larger than 64 MiB",
    });
    expect(await sim.run(codeOf(peer.call(request(1), { timeoutMs: 900 })))).toBe("REMOTE INVALID");
  });

  it("rejects a non-JSON payload before sending", async () => {
    const peer = sim.node("a").connect({ address: "b:7688" });
    const payload = (() => {}) as unknown as PeerMessage["payload"];
    expect(await sim.run(codeOf(peer.call(request(payload), { timeoutMs: 900 })))).toBe("INVALID");
  });

  it("requests in the handler are limited by their bytes; a single one always fits", async () => {
    const b = sim.node("b", { limits: { inboundBytesMax: 1000 } });
    await sim.run(
      b.listen(async (from, message) => {
        await new Promise<void>((resolve) => sim.time.after(50, resolve));
        return echo(from, message);
      }),
    );
    const peer = sim.node("a").connect({ address: "b:7688" });
    const call = (text: string) => codeOf(peer.call(request(text), { timeoutMs: 900 }));
    expect(await sim.run(call("x".repeat(5000)))).toBe("answered");
    const three = [call("x".repeat(600)), call("x".repeat(600)), call("y")];
    expect(await sim.run(Promise.all(three))).toEqual([
      "answered",
      "BACKPRESSURE BACKPRESSURE",
      "answered",
    ]);
  });
});

describe("dialling", () => {
  it("resolves the address at each dial, so a moved node is found again (FC-141)", async () => {
    let addressOf = "b1";
    const host = sim.network.host("a");
    const network = {
      listen: host.listen,
      connect: (at: { host: string; port: number }, options: { timeoutMs: number }) => {
        expect(at.host).toBe("b.example");
        return host.connect({ ...at, host: addressOf }, options);
      },
    };
    for (const home of ["b1", "b2"]) {
      const listen = { host: home, port: 7688 };
      await sim.run(sim.node(home, { nodeId: id("b"), listen }).listen(echo));
    }
    const peer = sim.node("a", { network }).connect({ id: id("b"), address: "b.example:7688" });
    expect((await sim.run(peer.call(request(1), { timeoutMs: 900 }))).payload).toBe(1);
    sim.network.vanishHost("b1");
    addressOf = "b2";
    await sim.time.advance(6000);
    expect((await sim.run(peer.call(request(2), { timeoutMs: 900 }))).payload).toBe(2);
  });

  it("backs off from a peer that accepts and immediately closes", async () => {
    const greet = withHandshake(() => {});
    await sim.rawListener("c", (message, write) => {
      greet(message, write);
      if (message.type === MessageType.auth) write(Buffer.alloc(4));
    });
    sim.node("a", unproven).connect({ address: "c:7688" });
    await sim.time.advance(30_000);
    expect(sim.rejected.filter((r) => r === "a bad_frame").length).toBeLessThan(40);
    expect(sim.rejected.filter((r) => r === "a bad_frame").length).toBeGreaterThan(10);
  });

  it("an undecodable response closes the link and fails its calls (FC-140)", async () => {
    const garbage = frame(MessageType.voteResponse, null).fill(0x7b, 4);
    await sim.rawListener(
      "b",
      withHandshake((_, write) => write(garbage)),
    );
    const peer = sim.node("a", unproven).connect({ address: "b:7688" });
    expect(await sim.run(codeOf(peer.call(request(1), { timeoutMs: 900 })))).toBe("DISCONNECTED");
    expect(sim.rejected).toContain("a bad_frame");
  });

  it("reports a handshake timeout for a peer that never answers the hello (FC-139)", async () => {
    await sim.rawListener("b", () => {});
    const peer = sim.node("a").connect({ address: "b:7688" });
    const call = codeOf(peer.call(request(1), { timeoutMs: 60_000 }));
    expect(await sim.run(call)).toBe("REFUSED handshake_timeout");
    expect(sim.rejected).toContain("a handshake_timeout");
  });

  it("closing a transport at any point leaks nothing (FC-185)", async () => {
    const early = sim.node("early");
    const listening = codeOf(early.listen(echo));
    await sim.run(early.close());
    expect(await sim.run(listening)).toBe("DISCONNECTED");
    for (let atMs = 0; atMs < 12; atMs++) {
      const b = sim.node(`b${atMs}`);
      await sim.run(b.listen(echo));
      const a = sim.node(`a${atMs}`);
      const call = codeOf(
        a.connect({ address: `b${atMs}:7688` }).call(request(1), { timeoutMs: 900 }),
      );
      await sim.time.advance(atMs);
      await sim.run(Promise.all([a.close(), b.close()]));
      expect(await sim.run(call)).toMatch(/^(answered|DISCONNECTED)$/);
      await sim.time.advance(3000);
      expect(b.inboundConnections()).toBe(0);
      expect(
        await sim.run(codeOf(a.connect({ address: "x:1" }).call(request(1), { timeoutMs: 9 }))),
      ).toBe("DISCONNECTED");
    }
  });

  it("serializes certificate updates, and applies none after close (FC-185)", async () => {
    const tls = { certificate: "", key: "", authority: "", verifyPeer: true } as const;
    const options = { ...tls, minVersion: "TLSv1.3" } as const;
    const b = sim.node("b", { tls: options });
    await sim.run(b.listen(echo));
    const peer = sim.node("a", { tls: options }).connect({ id: id("b"), address: "b:7688" });
    expect((await sim.run(peer.call(request(1), { timeoutMs: 900 }))).payload).toBe(1);
    await sim.run(Promise.all([b.updateTls(options), b.updateTls(options)]));
    sim.network.reset("a", "b");
    await sim.time.advance(500);
    expect((await sim.run(peer.call(request(2), { timeoutMs: 900 }))).payload).toBe(2);
    const late = b.updateTls(options).catch((error: Error) => error);
    await sim.run(Promise.all([b.close(), late]));
    await sim.run(b.updateTls(options));
    const next = sim.node("b", { nodeId: id("next") });
    expect(await sim.run(next.listen(echo))).toEqual({ host: "b", port: 7688 });
  });

  it("connecting twice returns one link, and closing it allows a new one", async () => {
    const b = sim.node("b");
    await sim.run(b.listen(echo));
    await expect(b.listen(echo)).rejects.toMatchObject({ code: "INVALID" });
    const a = sim.node("a");
    const first = a.connect({ address: "b:7688" });
    expect(a.connect({ address: "b:7688" })).toBe(first);
    await first.close();
    const second = a.connect({ address: "b:7688" });
    expect(second).not.toBe(first);
    await first.close();
    expect(a.connect({ address: "b:7688" })).toBe(second);
    expect((await sim.run(second.call(request(1), { timeoutMs: 900 }))).payload).toBe(1);
    for (const address of ["b", "b:70000", ":1", "a b:1", "[::1:1"]) {
      expect(() => a.connect({ address })).toThrow(/use host:port/);
    }
  });

  it("TR-36 two links from one process to the same node do not keep evicting each other; the older is rejected", async () => {
    const b = sim.node("b");
    await sim.run(b.listen(echo));
    const a = sim.node("a");
    const older = a.connect({ address: "b:7688" });
    await sim.time.advance(100);
    const newer = a.connect({ id: id("b"), address: "b:7688" });
    await sim.time.advance(30_000);
    expect([older.isConnected(), newer.isConnected()]).toEqual([false, true]);
    expect((await sim.run(newer.call(request(1), { timeoutMs: 900 }))).payload).toBe(1);
    expect(sim.rejected).toContain("a duplicate_node");
    expect(sim.rejected.filter((r) => r === "b duplicate_node").length).toBeLessThan(40);
    expect(new Set(sim.rejected.map((r) => r.slice(2)))).toEqual(new Set(["duplicate_node"]));
  });

  it("TR-39 errors and logs contain no secrets, payloads or proofs (FC-172)", async () => {
    const b = sim.node("b");
    await sim.run(b.listen(() => Promise.reject(new Error("no"))));
    const raw = await sim.raw("b");
    const flood = "\n".repeat(9000);
    raw.stream.write(frame(MessageType.hello, { ...hello, secret: true, cluster: flood }));
    const other = sim.node("a", { secret: Buffer.from("a secret of another cluster") });
    const peer = other.connect({ address: "b:7688" });
    const error = await sim.run(
      peer.call(request("a payload"), { timeoutMs: 900 }).catch((e: Error) => e),
    );
    const text = `${sim.logged.join("\n")} ${JSON.stringify(error)} ${(error as Error).message}`;
    expect(sim.logged.length).toBeGreaterThan(1);
    expect(text).not.toMatch(/a secret of|a payload|[0-9a-f]{32}/);
    for (const form of ["hex", "base64"] as const) {
      expect(text).not.toContain(Buffer.from(SECRET).toString(form));
    }
    for (const line of sim.logged) {
      expect(line.length).toBeLessThan(700);
      expect(line).not.toContain("\n");
    }
  });
});
