/** The start time and the memory of the example application, on a plain file and under `run`. */
import { readFileSync } from "node:fs";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { freePorts } from "../../../cmd/testing/launcher/index.ts";
import { type Figures, median } from "../support/report.ts";
import {
  applicationOf,
  LISTED,
  PLAIN,
  send,
  startApplication,
  stop,
  UNDER_RUN,
} from "./example.ts";

const POLL_MS = 10;
const START_MS_MAX = 60_000;
const WRITES = 100;

function residentMib(pid: number | undefined): number {
  return Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]) / 1024;
}

async function startOnce(directory: string, isUnderRun: boolean, round: number) {
  const [port = 0] = await freePorts(1);
  const spawnedMs = performance.now();
  let commandMs = spawnedMs;
  const env = { ...LISTED, NORNICDB_LOG_LEVEL: "info", PORT: `${port}` };
  const child = startApplication(isUnderRun ? UNDER_RUN : PLAIN, directory, env);
  child.stderr.on("data", (data: Buffer) => {
    if (data.includes("application_started")) commandMs = performance.now();
  });
  while ((await send(port, "/")) === undefined) {
    if (performance.now() - spawnedMs > START_MS_MAX) throw new Error("the application is down");
    await sleep(POLL_MS);
  }
  const servedMs = performance.now();
  if (isUnderRun && commandMs === spawnedMs) throw new Error("`run` has not logged the start");
  for (let at = 0; at < WRITES; at += 1)
    if ((await send(port, `/${round}-${at}`, "Ada")) === undefined)
      throw new Error("a write failed");
  const figures = {
    nodeMs: commandMs - spawnedMs,
    applicationMs: servedMs - commandMs,
    nodeMib: isUnderRun ? residentMib(child.pid) : 0,
    applicationMib: residentMib(isUnderRun ? applicationOf(child) : child.pid),
  };
  await stop(child, "SIGTERM");
  return figures;
}

export async function measureFootprint(home: string, rounds: number): Promise<Figures[]> {
  type Sample = Awaited<ReturnType<typeof startOnce>>;
  const samples = { plain: [] as Sample[], run: [] as Sample[] };
  // The first round creates the database, and does not count.
  for (let round = 0; round <= rounds; round += 1)
    for (const [name, all] of Object.entries(samples))
      all.push(await startOnce(path.join(home, name), name === "run", round));
  return Object.entries(samples).map(([name, [, ...all]]) => {
    const fields = ["nodeMs", "applicationMs", "nodeMib", "applicationMib"] as const;
    const medians = fields.map((field) => [field, median(all.map((one) => one[field]))]);
    return { name, ...Object.fromEntries(medians) };
  });
}
