import { once } from "node:events";
import { createServer, type RequestListener, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { afterEach, describe, expect, it } from "vitest";
import type { HttpRequest } from "../http-client.ts";
import { nodeHttpClient } from "./http-client.ts";

const client = nodeHttpClient();
const servers: Server[] = [];
afterEach(() => {
  for (const server of servers.splice(0)) {
    server.closeAllConnections();
    server.close();
  }
});

async function serve(result: RequestListener): Promise<HttpRequest> {
  const server = createServer(result).listen(0, "127.0.0.1");
  servers.push(server);
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const url = `http://127.0.0.1:${port}/`;
  return { method: "POST", url, body: "{}", timeoutMs: 20_000, responseBytesMax: 1_000 };
}

describe("send", () => {
  it("returns status and body, and reuses connections", async () => {
    const sockets = new Set<unknown>();
    const request = await serve(async (incoming, response) => {
      sockets.add(incoming.socket);
      let body = "";
      for await (const chunk of incoming) body += chunk;
      response.writeHead(418).end(`${incoming.headers.authorization} sent ${body}`);
    });
    for (let n = 0; n < 3; n += 1) {
      const result = await client.send({ ...request, headers: { authorization: "me" } });
      expect(result).toEqual({ status: 418, text: "me sent {}" });
    }
    expect(sockets.size).toBe(1);
  });

  it("fails on a timeout, a broken connection and an abort", async () => {
    const silent = await serve((_incoming, response) => response.write("half"));
    await expect(client.send({ ...silent, timeoutMs: 20 })).rejects.toThrow();
    const stop = new AbortController();
    const pending = client.send({ ...silent, signal: stop.signal });
    stop.abort();
    await expect(pending).rejects.toThrow();
    const cut = await serve((_incoming, response) => {
      response.write("half");
      response.socket?.end();
    });
    await expect(client.send(cut)).rejects.toThrow();
    const refused = { ...silent, url: "http://127.0.0.1:1/" };
    await expect(client.send(refused)).rejects.toMatchObject({ code: "ECONNREFUSED" });
  });

  it("fails on a response over the size limit", async () => {
    const request = await serve((_incoming, response) => response.end("x".repeat(1_001)));
    await expect(client.send(request)).rejects.toThrow(/longer than 1000 bytes/);
    expect((await client.send({ ...request, responseBytesMax: 1_001 })).text).toHaveLength(1_001);
  });
});

describe("follow", () => {
  it("delivers lines across chunk boundaries until the server ends the response", async () => {
    const request = await serve(async (_incoming, response) => {
      for (const piece of ["on", "e\ntw", "o\n", "thr\u00e9", "e"]) {
        await new Promise<void>((resolve) => response.write(piece, () => resolve()));
      }
      response.end();
    });
    const lines: string[] = [];
    await client.follow(request, (line) => lines.push(line));
    expect(lines).toEqual(["one", "two", "thrée"]);
  });

  it("fails on a broken stream, an error status, an overlong line and an abort", async () => {
    const refused = await serve((_incoming, response) => response.writeHead(503).end("no"));
    await expect(client.follow(refused, () => {})).rejects.toThrow("HTTP 503");
    const cut = await serve((_incoming, response) => {
      response.write("one\n", () => response.socket?.destroy());
    });
    await expect(client.follow(cut, () => {})).rejects.toThrow();
    const long = await serve((_incoming, response) => response.write("x".repeat(2_000)));
    await expect(client.follow(long, () => {})).rejects.toThrow(/longer than 1000 bytes/);
    const silent = await serve(() => {});
    await expect(client.follow({ ...silent, timeoutMs: 20 }, () => {})).rejects.toThrow();
    const stop = new AbortController();
    const open = await serve((_incoming, response) => response.write("one\n"));
    const followed = client.follow({ ...open, signal: stop.signal }, () => stop.abort());
    await expect(followed).rejects.toThrow();
  });
});
