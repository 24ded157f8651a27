import { once } from "node:events";
import { request } from "node:https";
import { connect, type Socket } from "node:net";
import { connect as connectTls, type TLSSocket } from "node:tls";
import { generate } from "selfsigned";
import { afterEach, expect, it, vi } from "vitest";
import { WebSocket } from "ws";
import { createTestService, type DirectReplicator } from "../../../../test/support/service.ts";
import type { HttpServer } from "../../../admin/http/listener.ts";
import type { Logger } from "../../../runtime/index.ts";
import { systemClock, systemRandom, systemTimers } from "../../../runtime/node/index.ts";
import type { Service } from "../../service/index.ts";
import { createHttpServer, type HttpServerDeps } from "./server.ts";

let server: HttpServer;
let replicator: DirectReplicator;
let service: Service;
let port: number;
let lines: string[];

async function serve(
  parts: Pick<Partial<HttpServerDeps>, "limits" | "tls">,
  storage?: Parameters<typeof createTestService>[1],
) {
  const fixture = createTestService(
    { clock: systemClock, timers: systemTimers, random: systemRandom },
    storage,
  );
  ({ replicator, service } = fixture);
  lines = [];
  const logger: Logger = {
    log: (_level, event) => void lines.push(event),
    child: () => logger,
  };
  server = await createHttpServer({
    service: fixture.service,
    address: { host: "127.0.0.1", port: 0 },
    timers: systemTimers,
    random: systemRandom,
    logger,
    metricsText: () => "",
    ...parts,
  });
  ({ port } = await server.listen());
}

afterEach(() => server.close());

async function certificate(name: string) {
  const { cert, private: key } = await generate([{ name: "commonName", value: name }]);
  return { cert, key };
}

async function open(): Promise<Socket> {
  const socket = connect(port, "127.0.0.1");
  socket.on("error", () => {});
  await once(socket, "connect");
  return socket;
}

/** Reads from a socket until it closes. */
async function rest(socket: Socket): Promise<string> {
  let text = "";
  socket.setEncoding("utf8").on("data", (chunk: string) => {
    text += chunk;
  });
  if (!socket.destroyed) await once(socket, "close");
  return text;
}

async function shownName(): Promise<string> {
  const socket: TLSSocket = connectTls({ port, host: "127.0.0.1", rejectUnauthorized: false });
  await once(socket, "secureConnect");
  const { subject } = socket.getPeerCertificate();
  socket.destroy();
  return String(subject.CN);
}

it("new connections use reloaded certificates, open ones continue, and plaintext is refused", async () => {
  await serve({ tls: await certificate("before") });
  const kept: TLSSocket = connectTls({ port, host: "127.0.0.1", rejectUnauthorized: false });
  await once(kept, "secureConnect");
  expect(await shownName()).toBe("before");
  server.reloadTls(await certificate("after"));
  expect(await shownName()).toBe("after");
  kept.write("GET /livez HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n");
  expect(await rest(kept)).toMatch(/^HTTP\/1.1 200 /);
  const plain = await open();
  plain.write("GET /livez HTTP/1.1\r\nhost: x\r\n\r\n");
  expect(await rest(plain)).toContain("use an https:// URL");
  const unreadable: TLSSocket = connectTls({ port, host: "127.0.0.1", rejectUnauthorized: false });
  unreadable.write("no request\r\n\r\n");
  expect(await rest(unreadable), "over TLS the response is encrypted").toMatch(/^HTTP\/1.1 400 /);
});

it("refuses a client without a certificate if one is required", async () => {
  const [own, client] = await Promise.all([certificate("server"), certificate("client")]);
  await serve({ tls: { ...own, ca: client.cert } });
  const status = (identity: { cert?: string; key?: string }) =>
    new Promise<number | string>((resolve) => {
      const options = { port, host: "127.0.0.1", path: "/livez", agent: false } as const;
      request({ ...options, ...identity, rejectUnauthorized: false }, (response) => {
        response.resume();
        resolve(response.statusCode ?? 0);
      })
        .on("error", () => resolve("refused"))
        .end();
    });
  expect(await status(client)).toBe(200);
  expect(await status({})).toBe("refused");
  expect(await status(await certificate("client"))).toBe("refused");
});

it("closes connections beyond the limit and keeps the existing ones (FC-188)", async () => {
  await serve({ limits: { connectionsMax: 2 } });
  const kept = [await open(), await open()];
  const refused = await open();
  expect(await rest(refused)).toBe("");
  for (const socket of kept) {
    socket.write("GET /livez HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n");
    expect(await rest(socket)).toMatch(/^HTTP\/1.1 200 /);
  }
  const later = await open();
  later.write("GET /livez HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n");
  expect(await rest(later)).toMatch(/^HTTP\/1.1 200 /);
});

it("incomplete headers or bodies time out with a response and a disconnect", async () => {
  await serve({ limits: { headersTimeoutMs: 50, requestTimeoutMs: 100 } });
  const headers = await open();
  headers.write("GET /livez HTTP/1.1\r\nhost:");
  const body = await open();
  body.write("PUT /nodes/a HTTP/1.1\r\nhost: x\r\ncontent-type: application/json\r\n");
  body.write("content-length: 5\r\n\r\n{");
  for (const response of await Promise.all([rest(headers), rest(body)])) {
    expect(response).toMatch(/^HTTP\/1.1 408 /);
    expect(response).toContain('"code":"INVALID"');
  }
});

const PUT =
  "PUT /nodes/a HTTP/1.1\r\nhost: x\r\ncontent-type: application/json\r\ncontent-length: 2\r\n\r\n{}";

// A pool would take a 408 on its unused connection for the response to its next request.
it.each([
  [0, /^$/],
  [10, /^HTTP\/1.1 408 /],
  [PUT.length - 1, /^HTTP\/1.1 408 /],
])(
  "a write that timed out after %i bytes is not applied when the rest arrives",
  async (sent, response) => {
    await serve({ limits: { headersTimeoutMs: 200, requestTimeoutMs: 200 } });
    const apply = vi.spyOn(replicator, "apply");
    const socket = connect({ port, host: "127.0.0.1", allowHalfOpen: true }).on("error", () => {});
    let text = "";
    socket.on("data", (chunk) => {
      text += chunk;
    });
    socket.write(PUT.slice(0, sent));
    await once(socket, "end");
    await new Promise((resolve) => socket.write(PUT.slice(sent), resolve));
    const other = await open();
    other.write(PUT.replace("/a", "/b"));
    await once(other, "data");
    for (const one of [socket, other]) one.destroy();
    expect(apply).toHaveBeenCalledOnce();
    expect(text).toMatch(response);
  },
);

it("a write that invalid bytes follow gets its own response", async () => {
  await serve({});
  const socket = await open();
  socket.write(`${PUT}}`);
  expect(await rest(socket)).toMatch(/^HTTP\/1.1 20[01] /);
});

it("disconnects a stalled listener at eventBytesMax without affecting others", async () => {
  await serve({ limits: { eventBytesMax: 64 * 1024 } });
  const url = `ws://127.0.0.1:${port}/events`;
  const [slow, quick] = [new WebSocket(url), new WebSocket(url)];
  slow.on("error", () => {});
  await Promise.all([once(slow, "message"), once(quick, "message")]);
  let received = 0;
  quick.on("message", (data) => {
    // On a slow machine, a lag event may be interleaved.
    if ((JSON.parse(String(data)) as { kind: string }).kind === "state") received += 1;
  });
  const gone = once(slow, "close");
  slow.pause();
  const reason = "x".repeat(256 * 1024);
  let sequence = 0;
  for (; sequence < 400; sequence += 1) {
    replicator.emit({ kind: "state", state: "ready", reason, at: sequence });
    while (received === sequence) await once(quick, "message");
  }
  expect(sequence).toBe(400);
  slow.resume();
  expect((await gone)[0]).toBe(1006);
  quick.close();
});

it("a client that disconnects during a write causes no server error", async () => {
  await serve({});
  const ended = Promise.withResolvers<void>();
  const write: Service["write"] = (_, { signal } = {}) =>
    new Promise((_resolve, reject) => {
      signal?.addEventListener("abort", () => {
        reject(signal.reason);
        systemTimers.soon(() => ended.resolve());
      });
      client.destroy();
    });
  Object.assign(service, { write });
  const client = await open();
  client.write("PUT /nodes/a HTTP/1.1\r\nhost: x\r\ncontent-type: application/json\r\n");
  client.write("content-length: 2\r\n\r\n{}");
  await ended.promise;
  expect(lines).toEqual([]);
});

it("streaming from a compacted position gives 410 COMPACTED with a hint (FC-157)", async () => {
  await serve({}, { rememberedRequestsMax: 2 });
  const base = `http://127.0.0.1:${port}`;
  const put = { method: "PUT", body: "{}", headers: { "content-type": "application/json" } };
  for (const id of ["a", "b", "c", "d"]) await fetch(`${base}/nodes/${id}`, put);
  const gone = await fetch(`${base}/changes?after=0&follow=false`);
  expect(gone.status).toBe(410);
  expect(await gone.json()).toMatchObject({
    type: "urn:nornicdb:error:COMPACTED",
    code: "COMPACTED",
    outcome: "not_applied",
  });
  const kept = await (await fetch(`${base}/changes?after=2&follow=false`)).text();
  expect(kept.trim().split("\n")).toHaveLength(2);
});

it("HT-15 unused plaintext and TLS connections do not delay shutdown", async () => {
  await serve({ limits: { drainMs: 60_000 } });
  await open();
  await server.close();
  await serve({ tls: await certificate("x"), limits: { drainMs: 60_000 } });
  const secure = connectTls({ port, host: "127.0.0.1", rejectUnauthorized: false });
  secure.on("error", () => {});
  await once(secure, "secureConnect");
  await server.close();
});

it("HT-15 a stalled TLS handshake is closed at the end of the drain", async () => {
  await serve({ tls: await certificate("x"), limits: { drainMs: 10, forceCloseMs: 10 } });
  const socket = await open();
  const ended = rest(socket);
  await server.close();
  expect(await ended).toBe("");
});

it("a client that keeps sending an oversized body still gets the response (FC-164)", async () => {
  await serve({ limits: { bodyBytesMax: 1000 } });
  const socket = await open();
  const bytes = 32 * 1024 * 1024;
  socket.write("PUT /nodes/a HTTP/1.1\r\nhost: x\r\ncontent-type: application/json\r\n");
  socket.write(`content-length: ${bytes}\r\n\r\n`);
  const [response] = (await once(socket, "data")) as [Buffer];
  expect(response.toString()).toMatch(/^HTTP\/1.1 413 /);
  await new Promise((resolve) => socket.write(Buffer.alloc(bytes, "y"), resolve));
  socket.write("GET /livez HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n");
  expect(await rest(socket)).toMatch(/^HTTP\/1.1 200 /);
});
