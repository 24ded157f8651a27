/**
 * How a subcommand reaches the launchers of a cluster; there are several after `--join`. Each listens
 * on loopback, and writes a secret URL to a file in the data directory that only its user can read.
 */

import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import path from "node:path";
import { messageOf } from "../../../pkg/base/message-of.ts";
import type { NodeInfo } from "./node-status.ts";

export interface Controlled {
  list(): readonly NodeInfo[];
  kill(id: string): Promise<void>;
  restart(id: string): Promise<void>;
}

export interface RemoteNode extends NodeInfo {
  send(action: "kill" | "restart"): Promise<unknown>;
}

export const controlDirectory = (dataDir: string): string => path.join(dataDir, ".launcher");

/** @returns a function that stops serving */
export async function serveControl(dataDir: string, nodes: Controlled): Promise<() => void> {
  const secret = randomUUID();
  const server = createServer(async (request, response) => {
    const [, given, action, id = ""] = (request.url ?? "").split("/");
    try {
      if (given !== secret) throw new Error("the URL belongs to another launcher");
      if (action === "kill" || action === "restart") await nodes[action](id);
      response.end(JSON.stringify(nodes.list()));
    } catch (error) {
      response.writeHead(400).end(messageOf(error));
    }
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const file = path.join(controlDirectory(dataDir), `${process.pid}.url`);
  const { port } = server.address() as AddressInfo;
  mkdirSync(path.dirname(file), { recursive: true });
  writeFileSync(file, `http://127.0.0.1:${port}/${secret}`, { mode: 0o600 });
  return () => {
    rmSync(file, { force: true });
    server.close().closeAllConnections();
  };
}

/** The nodes of all launchers that are running on the directory. */
export async function findNodes(dataDir: string): Promise<RemoteNode[]> {
  const directory = controlDirectory(dataDir);
  const names = existsSync(directory) ? readdirSync(directory) : [];
  const nodes: RemoteNode[] = [];
  for (const name of names.filter((one) => one.endsWith(".url"))) {
    // A launcher that was killed leaves its file behind.
    if (!isRunning(Number.parseInt(name, 10))) continue;
    const url = readFileSync(path.join(directory, name), "utf8");
    for (const node of await post(`${url}/list`).catch(() => []))
      nodes.push({ ...node, send: (action) => post(`${url}/${action}/${node.id}`) });
  }
  return nodes.sort((a, b) => a.id.localeCompare(b.id));
}

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}

async function post(url: string): Promise<NodeInfo[]> {
  const response = await fetch(url, { method: "POST" });
  if (!response.ok) throw new Error(await response.text());
  return (await response.json()) as NodeInfo[];
}
