import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { cpuSeconds, type Server, startStandalone } from "./support/processes.ts";

/**
 * Runs each of the largest allowed requests once with default settings, and reports time and peak
 * memory. Needs Linux.
 */
const MIB = 1024 * 1024;
const text = (chars: number) => "x".repeat(chars);
const put = (id: string, properties: object, labels: readonly string[] = []) => ({
  op: "put_node",
  id,
  labels,
  properties,
});

interface ResponseSummary {
  readonly status: number;
  readonly bytes: number;
  readonly code: string;
}

async function request(
  server: Server,
  method: string,
  route: string,
  body?: string,
): Promise<ResponseSummary> {
  const response = await fetch(server.url + route, {
    method,
    ...(body === undefined ? {} : { body, headers: { "content-type": "application/json" } }),
  });
  const head: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of response.body ?? []) {
    if (bytes < 1_000) head.push(Buffer.from(chunk));
    bytes += chunk.length;
  }
  const code = /"code":"(\w+)"/.exec(Buffer.concat(head).toString())?.[1] ?? "";
  return { status: response.status, bytes, code };
}

const commands = (list: readonly object[]) => JSON.stringify({ commands: list });
const query = (statement: string) => JSON.stringify({ statement });
const LONG = "timeout=60s";

type Case = readonly [name: string, run: (server: Server) => Promise<ResponseSummary>];

export const LARGE_NODES = 64;
const PATCHED = 31;
export const putLargeNode = (server: Server, at: number) =>
  request(
    server,
    "PUT",
    `/nodes/large${at}?${LONG}`,
    JSON.stringify({ labels: ["Large"], properties: { t: text(2 * MIB - 1_000), n: at } }),
  );

export const CASES: readonly Case[] = [
  [
    "largest request: a node of 16 MiB",
    (server) =>
      request(
        server,
        "PUT",
        `/nodes/one?${LONG}`,
        `{"properties":{"t":"${text(16 * MIB - 200)}"}}`,
      ),
  ],
  [
    "largest batch: 100,000 nodes",
    (server) => {
      const list = Array.from({ length: 100_000 }, (_, at) => put(`n${at}`, { n: at }, ["Small"]));
      return request(server, "POST", `/commands?${LONG}`, commands(list));
    },
  ],
  [
    "widest value: a list of 2,000,000 numbers",
    (server) => {
      const list = `[${"1,".repeat(1_999_999)}1]`;
      return request(server, "PUT", `/nodes/wide?${LONG}`, `{"properties":{"list":${list}}}`);
    },
  ],
  [
    "deepest value: 32 levels",
    (server) => {
      const nested = `${'{"a":['.repeat(15)}1${"]}".repeat(15)}`;
      return request(server, "PUT", "/nodes/deep", `{"properties":{"p":[${nested}]}}`);
    },
  ],
  [
    `largest effect: one patch of ${PATCHED} nodes of 2 MiB`,
    async (server) => {
      const list = Array.from({ length: PATCHED }, (_, at) => ({
        op: "patch_node",
        id: `large${at}`,
        properties: { n: 0 },
      }));
      return request(server, "POST", `/commands?${LONG}`, commands(list));
    },
  ],
  [
    "largest page: 10,000 nodes",
    (server) => request(server, "GET", "/nodes?label=Small&limit=10000"),
  ],
  ["page of large nodes", (server) => request(server, "GET", "/nodes?label=Large&limit=10000")],
  [
    "largest answer: 100,000 records",
    (server) => request(server, "POST", `/query?${LONG}`, query("MATCH (n:Small) RETURN n")),
  ],
  [
    "response of large nodes: 128 MiB",
    (server) => request(server, "POST", `/query?${LONG}`, query("MATCH (n:Large) RETURN n")),
  ],
  ["all changes", (server) => request(server, "GET", "/changes?follow=false")],
  ["full snapshot", (server) => request(server, "GET", "/admin/snapshot")],
  ["everything compared", (server) => request(server, "POST", "/admin/verify")],
];

const mebibytes = (bytes: number) => Math.round(bytes / MIB);

function memory({ process: child }: Server, name: "VmRSS" | "VmHWM"): number {
  const status = readFileSync(`/proc/${child.pid}/status`, "utf8");
  return Number(new RegExp(`${name}:\\s+(\\d+)`).exec(status)?.[1]) * 1024;
}

/** The longest `/livez` latency while a large request is in flight. */
async function longestStall(server: Server, until: Promise<unknown>): Promise<number> {
  let isOpen = true;
  const end = () => {
    isOpen = false;
  };
  until.then(end, end);
  let longestMs = 0;
  while (isOpen) {
    const startMs = performance.now();
    await request(server, "GET", "/livez");
    longestMs = Math.max(longestMs, performance.now() - startMs);
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
  return longestMs;
}

export async function run(): Promise<void> {
  const folder = mkdtempSync(path.join(tmpdir(), "bench-sizes-"));
  const server = await startStandalone(folder);
  try {
    for (let at = 0; at < LARGE_NODES; at += 1) await putLargeNode(server, at);
    const idle = `${mebibytes(memory(server, "VmRSS"))} MiB before`;
    const head = ["case", "seconds", "CPU seconds", "memory, MiB", "answer", "longest stall, s"];
    process.stdout.write(`| ${head.join(" | ")} |\n${"|---".repeat(head.length)}|\n`);
    for (const [name, body] of CASES) {
      // Resets the peak resident set size.
      writeFileSync(`/proc/${server.process.pid}/clear_refs`, "5");
      const [startMs, startCpu] = [performance.now(), cpuSeconds(server.process)];
      const response = body(server);
      const stallMs = await longestStall(server, response);
      const { status, bytes, code } = await response;
      const seconds = ((performance.now() - startMs) / 1000).toFixed(1);
      const cpu = (cpuSeconds(server.process) - startCpu).toFixed(1);
      const peak = mebibytes(memory(server, "VmHWM"));
      const size = bytes > MIB ? `, ${mebibytes(bytes)} MiB` : "";
      const result = `${status}${code === "" ? "" : ` \`${code}\``}${size}`;
      process.stdout.write(
        `| ${name} | ${seconds} | ${cpu} | ${peak} | ${result} | ${(stallMs / 1000).toFixed(1)} |\n`,
      );
    }
    process.stdout.write(`${idle}\n`);
  } finally {
    await server.kill("SIGTERM");
    rmSync(folder, { recursive: true });
  }
}
