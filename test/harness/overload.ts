/** A node with a memory budget of 512 MiB, and crowds of fast and stalled clients. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { request as httpRequest } from "node:http";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished } from "vitest";
import { createMemoryCgroup } from "../chaos/support/memory-cgroup.ts";
import { scaled } from "../support/lane-sampling.ts";
import { type Nornicd, type NornicdOptions, ROOT, startNornicd } from "./nornicd.ts";

export const MIB = 1024 * 1024;
const BUDGET_BYTES = 512 * MIB;
/** The number of fast clients, and of stalled ones. */
export const CLIENTS = scaled(1, 100);

export interface BudgetedNode {
  readonly server: Nornicd;
  /** Asserts that the process has stayed within its budget since the last call. */
  checkPeak(): void;
  stop(): Promise<void>;
}

export function report(line: string): void {
  if (scaled(false, true)) process.stdout.write(`${line}\n`);
}

/** Of a process and its children; 0 once it has ended. */
function anonymousBytes(pid: string): number {
  const read = (file: string): string => {
    try {
      return readFileSync(`/proc/${pid}/${file}`, "latin1");
    } catch {
      return "";
    }
  };
  const own = 1_024 * Number(/RssAnon:\s+(\d+)/.exec(read("status"))?.[1] ?? 0);
  const children = read(`task/${pid}/children`).split(" ").filter(Boolean);
  return children.reduce((sum, child) => sum + anonymousBytes(child), own);
}

/** At full scale the kernel enforces the budget, if a memory cgroup can be created. */
export async function startBudgeted(
  options: Omit<NornicdOptions, "dataDir">,
): Promise<BudgetedNode> {
  const directory = mkdtempSync(`${tmpdir()}/overload-`);
  const cgroup = scaled(false, true) ? createMemoryCgroup(BUDGET_BYTES) : undefined;
  report(`The kernel ${cgroup ? "enforces" : "does not enforce"} the limit`);
  const environment = {
    NORNICDB_MEMORY_BYTES: String(BUDGET_BYTES),
    // Node.js chooses this heap limit in a container of that size.
    NODE_OPTIONS: "--max-old-space-size=256",
    NORNICDB_BACKUP_URL: `file://${directory}/backup`,
    ...options.environment,
  };
  const wrapper = cgroup?.wrapper ?? [];
  const server = await startNornicd({
    // Precompiled code would take more of the budget than a user's node does.
    program: `${ROOT}/dist/cmd/nornicd/main.js`,
    ...options,
    dataDir: `${directory}/data`,
    environment,
    wrapper,
  });
  const exit = () => server.process.signalCode ?? server.process.exitCode;
  let peakBytes = 0;
  const sampler = setInterval(() => {
    peakBytes = Math.max(peakBytes, anonymousBytes(String(server.process.pid)));
  }, 20);
  return {
    server,
    checkPeak() {
      const peak = peakBytes;
      peakBytes = 0;
      report(`${Math.round(peak / MIB)} MiB: ${expect.getState().currentTestName}`);
      expect(exit()).toBeNull();
      expect(peak).toBeLessThan(BUDGET_BYTES);
    },
    async stop() {
      clearInterval(sampler);
      await server.kill("SIGKILL");
      await cgroup?.remove();
      rmSync(directory, { recursive: true });
    },
  };
}

/** Sends the bytes to a local port, and reads nothing. @returns a function that disconnects */
export function stall(port: number, bytes: Buffer | string): () => void {
  const socket = connect(port, "127.0.0.1").pause();
  socket.on("error", () => {}).write(bytes);
  const close = (): void => void socket.destroy();
  onTestFinished(close);
  return close;
}

export interface Call {
  readonly method: string;
  readonly path: string;
  readonly body?: object | undefined;
  readonly accept?: string;
}

function encode({ body, accept = "*/*" }: Call) {
  const text = body === undefined ? "" : JSON.stringify(body);
  const content = { "content-type": "application/json", "content-length": Buffer.byteLength(text) };
  return { text, headers: { accept, ...(body && content) } };
}

export function stallHttp(url: string, call: Call): () => void {
  const { host, port } = new URL(url);
  const { text, headers } = encode(call);
  const lines = Object.entries({ host, ...headers }).map((pair) => `${pair.join(": ")}\r\n`);
  return stall(
    Number(port),
    `${call.method} ${call.path} HTTP/1.1\r\n${lines.join("")}\r\n${text}`,
  );
}

export interface Download {
  readonly status: number;
  readonly bytes: number;
  /** The end of the body, where a stream reports its error. */
  readonly tail: string;
}

/** Reads a response without keeping it. Rejects if it is cut short. */
export function download(url: string, call: Call): Promise<Download> {
  const { text, headers } = encode(call);
  return new Promise((resolve, reject) => {
    const request = httpRequest(url + call.path, { method: call.method, headers, agent: false });
    request.on("error", reject).end(text);
    request.on("response", (response) => {
      let bytes = 0;
      let tail = "";
      response.on("error", reject).on("data", (chunk: Buffer) => {
        bytes += chunk.length;
        tail = (tail + chunk.subarray(-800).toString("latin1")).slice(-800);
      });
      response.on("end", () => resolve({ status: response.statusCode ?? 0, bytes, tail }));
    });
  });
}

export const times = <T>(length: number, run: (at: number) => Promise<T>): Promise<T[]> =>
  Promise.all(Array.from({ length }, (_, at) => run(at)));

export interface Crowd {
  /** Resolves to true for a complete result, and to false for a retryable refusal. */
  fast(): Promise<boolean>;
  /** Returns a function that disconnects. */
  stalled(): (() => void) | Promise<() => void>;
}

/**
 * Runs the crowds at the same time. The stalled clients stay until all fast ones have their response.
 * @param probe - sends small requests, which must succeed at their first attempt
 */
export async function runCrowds(
  crowds: readonly Crowd[],
  probe: () => Promise<void>,
): Promise<void> {
  const clients = times(CLIENTS * crowds.length, (at) => {
    const { fast, stalled } = crowds[at % crowds.length] as Crowd;
    return Promise.all([fast(), stalled()]);
  });
  let outcomes: Awaited<typeof clients> | undefined;
  while (outcomes === undefined) {
    outcomes = await Promise.race([clients, sleep(1_000, undefined)]);
    await probe();
  }
  for (const [, disconnect] of outcomes) disconnect();
  const refused = outcomes.filter(([isServed]) => !isServed).length;
  if (refused > 0) report(`${refused} of ${outcomes.length} fast clients must retry`);
}
