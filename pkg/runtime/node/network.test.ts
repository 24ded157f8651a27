import { spawn } from "node:child_process";
import dns from "node:dns";
import { once } from "node:events";
import { connect, type LookupFunction } from "node:net";
import { generate } from "selfsigned";
import { afterEach, beforeAll, describe, expect, test, vi } from "vitest";
import type { Listener, Stream, TlsOptions } from "../network.ts";
import { nodeNetwork } from "./network.ts";
import { alternativeNames } from "./peer-names.ts";

const network = nodeNetwork();
const local = { host: "127.0.0.1", port: 0 };
const opened: Stream[] = [];
const listeners: Listener[] = [];
afterEach(async () => {
  for (const stream of opened.splice(0)) stream.destroy();
  for (const listener of listeners.splice(0)) await listener.close();
});

async function listen(tls?: TlsOptions, handshakeTimeoutMs = 5000) {
  const accepted = Promise.withResolvers<Stream>();
  const refused = Promise.withResolvers<string>();
  const listener = await network.listen(
    local,
    { tls, handshakeTimeoutMs, onRefused: (reason) => refused.resolve(reason) },
    (stream) => {
      opened.push(stream);
      accepted.resolve(stream);
    },
  );
  listeners.push(listener);
  return { listener, accepted: accepted.promise, refused: refused.promise };
}

async function open(listener: Listener, tls?: TlsOptions): Promise<Stream> {
  const stream = await network.connect(listener.address, { timeoutMs: 5000, tls });
  opened.push(stream);
  return stream;
}

/** Starts the stream; resolves with all bytes and the error once it has closed. */
function collect(stream: Stream) {
  const chunks: Uint8Array[] = [];
  const closed = Promise.withResolvers<{ text: string; error: Error | undefined }>();
  stream.start({
    onData: (bytes) => chunks.push(bytes),
    onDrain: () => {},
    onClose: (error) => closed.resolve({ text: Buffer.concat(chunks).toString(), error }),
  });
  return closed.promise;
}

describe("nodeNetwork", () => {
  test("bytes written before the other side starts arrive in order, then a clean close", async () => {
    const { listener, accepted } = await listen();
    const client = await open(listener);
    client.write(Buffer.from("one "));
    client.write(Buffer.from("two"));
    const server = await accepted;
    const atServer = collect(server);
    const atClient = collect(client);
    server.write(Buffer.from("bye"));
    const echoed = Promise.withResolvers<void>();
    const poll = () => (server.pendingBytes === 0 ? echoed.resolve() : setImmediate(poll));
    poll();
    await echoed.promise;
    client.destroy();
    client.destroy();
    expect((await atServer).text).toBe("one two");
    expect((await atClient).error).toBeUndefined();
    expect(client.write(Buffer.from("late"))).toBe(false);
  });

  test("a reset before or after start calls onClose once and does not crash the process (FC-182)", async () => {
    const { listener, accepted } = await listen();
    const raw = connect(listener.address.port, listener.address.host);
    const server = await accepted;
    raw.resetAndDestroy();
    const poll = new Promise<void>((resolve) => setImmediate(resolve));
    await poll;
    const { error } = await collect(server);
    expect((error as { code?: string } | undefined)?.code).toBe("ECONNRESET");
  });

  test("with a slow reader write returns false, pendingBytes grows and onDrain follows (FC-136)", async () => {
    const { listener, accepted } = await listen();
    const client = await open(listener);
    const drained = Promise.withResolvers<void>();
    client.start({ onData: () => {}, onDrain: () => drained.resolve(), onClose: () => {} });
    const server = await accepted;
    const chunk = new Uint8Array(1024 * 1024);
    let writes = 0;
    while (client.write(chunk) && writes < 64) writes += 1;
    for (let i = 0; i < 16; i += 1) client.write(chunk);
    expect(client.pendingBytes).toBeGreaterThan(0);
    void collect(server);
    await drained.promise;
    expect(client.pendingBytes).toBe(0);
  });

  test("reports a refused connection and a port in use with their codes (FC-163)", async () => {
    const { listener } = await listen();
    await expect(
      network.listen(listener.address, { handshakeTimeoutMs: 1000 }, () => {}),
    ).rejects.toMatchObject({ code: "EADDRINUSE" });
    await listener.close();
    await listener.close();
    await expect(network.connect(listener.address, { timeoutMs: 5000 })).rejects.toMatchObject({
      code: "ECONNREFUSED",
    });
  });
});

/** A server whose accept backlog holds only two connections. It prints its port, and answers late. */
const SMALL_BACKLOG_SERVER = `
const server = require("node:net").createServer((socket) => {
  socket.on("error", () => {});
  socket.once("data", () => setTimeout(() => socket.end("served"), 600));
});
server.listen({ port: 0, host: "127.0.0.1", backlog: 1 }, () => console.log(server.address().port));
`;
const BACKLOG_SLOTS = 2;

describe("a lost SYN", () => {
  const ended: (() => void)[] = [];
  const waiting = { timeout: 10_000 };
  afterEach(() => {
    for (const end of ended.splice(0)) end();
  });

  /** A stalled server with a full backlog, so that the kernel drops further SYNs. */
  async function stalledServer() {
    const child = spawn(process.execPath, ["-e", SMALL_BACKLOG_SERVER]);
    ended.push(() => child.kill("SIGKILL"));
    const [line] = (await once(child.stdout, "data")) as [Buffer];
    child.kill("SIGSTOP");
    const address = { host: "127.0.0.1", port: Number(String(line)) };
    let taken = 0;
    for (let slot = 0; slot < 2 * BACKLOG_SLOTS; slot += 1) {
      const socket = connect(address.port, address.host, () => {
        taken += 1;
      });
      socket.on("error", () => {});
      ended.push(() => socket.destroy());
    }
    await expect.poll(() => taken, waiting).toBe(BACKLOG_SLOTS);
    return { address, hear: () => child.kill("SIGCONT") };
  }

  const sockets = () => process.getActiveResourcesInfo().filter((name) => /^TCP/.test(name)).length;

  test("starts parallel attempts and uses the first that connects", async () => {
    const { address, hear } = await stalledServer();
    const before = sockets();
    const dialled = network.connect(address, { timeoutMs: 30_000 });
    await expect.poll(sockets, waiting).toBeGreaterThan(before + 3);
    hear();
    const stream = await dialled;
    opened.push(stream);
    // With a full backlog the kernel can drop the last ACK of the handshake. Only data repeats it.
    stream.write(Buffer.from("request"));
    expect(await collect(stream)).toEqual({ text: "served", error: undefined });
    await expect.poll(sockets, waiting).toBeLessThanOrEqual(before);
  });

  test("times out and leaves no socket behind", async () => {
    const { address } = await stalledServer();
    const before = sockets();
    const dialled = network.connect(address, { timeoutMs: 700 });
    expect(sockets()).toBeGreaterThan(before);
    await expect(dialled).rejects.toMatchObject({ code: "ETIMEDOUT" });
    await expect.poll(sockets, waiting).toBeLessThanOrEqual(before);
  });

  test("starts no new attempt during a DNS lookup", async () => {
    const lookUp = vi.spyOn(dns, "lookup").mockImplementation((() => {}) as never);
    ended.push(() => lookUp.mockRestore());
    const named = { host: "far.example", port: 7688 };
    await expect(network.connect(named, { timeoutMs: 900 })).rejects.toMatchObject({
      code: "ETIMEDOUT",
    });
    expect(lookUp).toHaveBeenCalledTimes(1);
  });

  test("dials share the pending lookup of a name, and its result is not cached", async () => {
    const listener = await network.listen(local, { handshakeTimeoutMs: 5_000 }, (stream) => {
      opened.push(stream);
    });
    listeners.push(listener);
    const lookups: { name: string; respond(error: Error | null): void }[] = [];
    const resolver: LookupFunction = (name, _options, callback) => {
      const respond = (error: Error | null) =>
        callback(error, [{ address: local.host, family: 4 }]);
      lookups.push({ name, respond });
    };
    const lookUp = vi.spyOn(dns, "lookup").mockImplementation(resolver as never);
    ended.push(() => lookUp.mockRestore());
    const dial = (host: string, timeoutMs = 30_000) =>
      network.connect({ host, port: listener.address.port }, { timeoutMs });

    for (let attempt = 0; attempt < 3; attempt += 1)
      await expect(dial("a.localhost", 1)).rejects.toMatchObject({ code: "ETIMEDOUT" });
    expect(lookups).toHaveLength(1);
    const dials = [dial("a.localhost"), dial("a.localhost"), dial("b.localhost")];
    expect(lookups.map(({ name }) => name)).toEqual(["a.localhost", "b.localhost"]);
    for (const { respond } of lookups.splice(0)) respond(null);
    opened.push(...(await Promise.all(dials)));

    for (const code of ["EAI_AGAIN", "ENOTFOUND"]) {
      const failed = dial("a.localhost");
      lookups.pop()?.respond(Object.assign(new Error(code), { code }));
      await expect(failed).rejects.toMatchObject({ code });
    }
  });
});

describe("TLS", () => {
  let own: TlsOptions;
  let foreign: TlsOptions;
  beforeAll(async () => {
    const make = async (name: string): Promise<TlsOptions> => {
      const extensions = [
        { name: "basicConstraints" as const, cA: true, critical: true },
        {
          name: "subjectAltName" as const,
          altNames: [
            { type: 2 as const, value: `${name}.test` },
            { type: 7 as const, ip: "127.0.0.1" },
          ],
        },
      ];
      const pem = await generate([{ name: "commonName", value: name }], { extensions });
      return {
        certificate: pem.cert,
        key: pem.private,
        authority: pem.cert,
        verifyPeer: true,
        minVersion: "TLSv1.3",
      };
    };
    own = await make("node-1");
    foreign = await make("stranger");
  });

  test("both sides verify and see each other's names (FC-170)", async () => {
    const { listener, accepted } = await listen(own);
    const client = await open(listener, own);
    expect(client.peerNames).toEqual(["node-1", "node-1.test"]);
    const server = await accepted;
    expect(server.peerNames).toEqual(["node-1", "node-1.test"]);
    const received = collect(server);
    void collect(client);
    client.write(Buffer.from("secret"));
    server.write(Buffer.from("reply"));
    await new Promise<void>((resolve) => {
      const poll = () => (client.pendingBytes === 0 ? resolve() : setImmediate(poll));
      poll();
    });
    client.destroy();
    expect((await received).text).toBe("secret");
  });

  test("either side rejects a certificate from another CA (FC-168)", async () => {
    const { listener, refused } = await listen(own);
    await expect(open(listener, foreign)).rejects.toThrow("cannot connect");
    const intruder = await open(listener, { ...foreign, authority: own.authority });
    await collect(intruder);
    expect(await refused).not.toBe("");
  });

  test("a server whose certificate lacks the expected name is refused (FC-170)", async () => {
    const { listener } = await listen(own);
    await expect(open(listener, { ...own, serverName: "node-2.test" })).rejects.toMatchObject({
      code: "ERR_TLS_CERT_ALTNAME_INVALID",
    });
    expect((await open(listener, { ...own, serverName: "node-1.test" })).peerNames).toHaveLength(2);
  });

  test("a stalled handshake times out on both sides (FC-139)", async () => {
    const { listener, refused } = await listen(own, 50);
    const mute = connect(listener.address.port, listener.address.host);
    mute.on("error", () => {});
    expect(await refused).toBe("ERR_TLS_HANDSHAKE_TIMEOUT");
    mute.destroy();
    const plain = await listen();
    await expect(
      network.connect(plain.listener.address, { timeoutMs: 50, tls: own }),
    ).rejects.toMatchObject({ code: "ETIMEDOUT" });
  });

  test("a quoted subject alternative name cannot inject another name", () => {
    expect(alternativeNames('DNS:a, IP Address:1.2.3.4, URI:x://y/z, DNS:"b, DNS:evil"')).toEqual([
      "a",
      "x://y/z",
      "b, DNS:evil",
    ]);
    expect(alternativeNames('email:"x, DNS:evil", DNS:c')).toEqual(["c"]);
    expect(alternativeNames("")).toEqual([]);
  });
});
