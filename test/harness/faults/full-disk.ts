import { execFile } from "node:child_process";
import { statfsSync, symlinkSync } from "node:fs";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { httpRequest } from "../http-request.ts";
import { type Nornicd, startNornicd } from "../nornicd.ts";
import { ignoreUnavailable, repeatUntil, until } from "../until.ts";
import { verifyDigest } from "../workloads/pair-writers.ts";
import { memoryVolume, type Volume } from "./volumes.ts";

const MIB = 1024 * 1024;
const TEXT = "x".repeat(MIB / 4);
const WRITERS = 4;
/** The disk counts as full after this many refused writes. */
const REFUSALS = 8;

/** Writers that fill the disk and keep writing until the server exits. */
class DiskFiller {
  readonly acknowledged: string[] = [];
  refused = 0;
  readonly #reasons = new Set<string>();

  get reasons(): readonly string[] {
    return [...this.#reasons];
  }

  async run(url: string, prefix: string): Promise<void> {
    let next = 0;
    const writer = async () => {
      for (;;) {
        const id = `${prefix}-${next++}`;
        const body = { properties: { text: TEXT } };
        const response = await httpRequest(`${url}/nodes/${id}`, "PUT", body).catch(
          ignoreUnavailable,
        );
        if (response === undefined || response.body?.code === "SHUTTING_DOWN") return;
        if (response.status === 201) this.acknowledged.push(id);
        else {
          this.refused += 1;
          this.#reasons.add(`${response.status} ${response.body?.detail}`);
          await sleep(20);
        }
      }
    };
    await Promise.all(Array.from({ length: WRITERS }, writer));
  }
}

export interface FullDiskReport {
  readonly acknowledged: number;
  /** Failed checks, each with its round. */
  readonly wrong: readonly string[];
  /** The distinct errors of refused writes. */
  readonly reasons: readonly string[];
}

/**
 * Each round fills a small volume with writes, stops or kills the server under that load, restarts
 * it, and then reads, deletes and writes. The deletes alone must free enough space.
 */
export async function fullDiskLoop(options: {
  readonly rounds: number;
  readonly log?: (line: string) => void;
}): Promise<FullDiskReport> {
  const volume = memoryVolume(64);
  const dataDir = path.join(volume.directory, "data");
  const wrong: string[] = [];
  const reasons = new Set<string>();
  let [acknowledged, server]: [number, Nornicd | undefined] = [0, undefined];
  try {
    for (let round = 1; round <= options.rounds; round += 1) {
      const check = (what: string, holds: boolean) =>
        holds || wrong.push(`round ${round}: ${what}`);
      server = await startNornicd({ dataDir });
      const filler = new DiskFiller();
      const running = filler.run(server.url, `r${round}`);
      await until("the disk is full", async () => filler.refused >= REFUSALS);
      const signal = round % 2 === 0 ? "SIGKILL" : "SIGTERM";
      const { code } = await server.kill(signal);
      check(`the server exited with ${code}`, signal === "SIGKILL" || code === 0);
      await running;
      for (const reason of filler.reasons) reasons.add(reason);
      acknowledged += filler.acknowledged.length;

      server = await startNornicd({ dataDir });
      const { url } = server;
      for (const id of filler.acknowledged) {
        check(`${id} is lost`, (await httpRequest(`${url}/nodes/${id}`)).status === 200);
      }
      for (const id of filler.acknowledged) {
        const { status, text } = await httpRequest(`${url}/nodes/${id}`, "DELETE");
        check(`deleting ${id}: ${status} ${text}`, status === 200);
      }
      const body = { properties: { text: TEXT } };
      // The node refuses writes, with status 429, until it has reclaimed the space.
      await repeatUntil("a write succeeds after the deletes", async () => {
        const { status, text } = await httpRequest(`${url}/nodes/after`, "PUT", body);
        check(`writing after the deletes: ${status} ${text}`, status < 300 || status === 429);
        return status < 300;
      });
      await verifyDigest(url);
      check("the second shutdown was not clean", (await server.kill("SIGTERM")).code === 0);
      if (round % 5 === 0)
        options.log?.(`${round} rounds, ${acknowledged} writes, ${wrong.length} wrong`);
    }
  } finally {
    server?.process.kill("SIGKILL");
    volume.destroy();
  }
  return { acknowledged, wrong, reasons: [...reasons] };
}

/** Puts each node's data directory on a small volume, so that one node's disk can fill up. */
export class NodeVolumes {
  readonly #volumes = new Map<string, Volume>();

  add(folder: string): void {
    const volume = memoryVolume(160);
    symlinkSync(volume.directory, folder);
    this.#volumes.set(folder, volume);
  }

  /** @param leftBytes - free space to leave; less than a node's reserve */
  async fill(folder: string, leftBytes = 12 * MIB): Promise<void> {
    const { directory } = this.#volumes.get(folder) as Volume;
    const { bavail, bsize } = statfsSync(directory);
    const length = String(bavail * bsize - leftBytes);
    await promisify(execFile)("fallocate", ["-l", length, path.join(directory, "ballast")]);
  }

  destroy(): void {
    for (const volume of this.#volumes.values()) volume.destroy();
  }
}

/** The longest interval without an acknowledged write while `event` runs, in milliseconds. */
export async function longestPause(
  urls: readonly string[],
  event: () => Promise<unknown>,
): Promise<number> {
  let [longest, last, over, next] = [0, performance.now(), false, 0];
  const writing = (async () => {
    while (!over) {
      const url = urls[next++ % urls.length];
      const response = await httpRequest(`${url}/nodes/w${next}?timeout=1s`, "PUT", {}).catch(
        ignoreUnavailable,
      );
      if (response !== undefined && response.status < 300) {
        longest = Math.max(longest, performance.now() - last);
        last = performance.now();
      }
      await sleep(10);
    }
  })();
  await event();
  over = true;
  await writing;
  return Math.max(longest, performance.now() - last);
}
