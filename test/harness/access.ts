import { mkdtempSync, rmSync } from "node:fs";
import { request } from "node:http";
import { tmpdir } from "node:os";
import path from "node:path";
import { onTestFinished } from "vitest";
import { WebSocket } from "ws";
import { type Nornicd, startNornicd } from "./nornicd.ts";

type Headers = Readonly<Record<string, string>>;

/** A directory that is deleted when the test ends. */
export function testDirectory(): string {
  const directory = mkdtempSync(path.join(tmpdir(), "access-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

export interface ServingNode extends Nornicd {
  readonly bolt: string;
  readonly sql: string;
}

/** A node that serves HTTP, Bolt and SQL on loopback until the test ends. */
export async function startServingNode(
  environment: Headers = {},
  args: readonly string[] = [],
): Promise<ServingNode> {
  const node = await startNornicd({
    dataDir: testDirectory(),
    args,
    environment: {
      NORNICDB_BOLT_ENABLED: "true",
      NORNICDB_BOLT_ADDR: "127.0.0.1:0",
      NORNICDB_SQL_ENABLED: "true",
      NORNICDB_SQL_ADDR: "127.0.0.1:0",
      ...environment,
    },
  });
  onTestFinished(async () => void (await node.kill("SIGKILL")));
  const [, bolt = "", sql = ""] = await logged(node, /Bolt at (\S+), SQL at ([^\s;]+)/);
  return { ...node, bolt, sql };
}

/** Waits for a match in the log from offset `from` on. */
export async function logged(node: Nornicd, pattern: RegExp, from = 0): Promise<RegExpExecArray> {
  for (;;) {
    const match = pattern.exec(node.log().slice(from));
    if (match !== null) return match;
    await new Promise((resolve) => node.process.stderr?.once("data", resolve));
  }
}

export interface RawResponse {
  readonly status: number;
  readonly text: string;
}

/** Unlike `fetch`, sends any `Host` header, and returns the body unparsed. */
export function send(
  method: string,
  url: string,
  body?: string,
  headers: Headers = {},
): Promise<RawResponse> {
  const type = body === undefined ? {} : { "content-type": "application/json" };
  return new Promise((resolve, reject) => {
    request(url, { method, headers: { ...type, ...headers } }, async (response) => {
      const text = Buffer.concat(await response.toArray()).toString();
      resolve({ status: response.statusCode ?? 0, text });
    })
      .on("error", reject)
      .end(body);
  });
}

/** The response to a WebSocket handshake: status 101 if it is accepted. */
export function handshake(url: string, headers: Headers = {}): Promise<RawResponse> {
  return new Promise((resolve, reject) => {
    const socket = new WebSocket(url.replace(/^\w+:/, "ws:"), { headers });
    socket.on("error", reject).on("open", () => {
      resolve({ status: 101, text: "" });
      socket.terminate();
    });
    socket.on("unexpected-response", async (_request, response) => {
      const text = Buffer.concat(await response.toArray()).toString();
      resolve({ status: response.statusCode ?? 0, text });
    });
  });
}
