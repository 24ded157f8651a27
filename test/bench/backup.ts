import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { pathToFileURL } from "node:url";
import { openReplicator } from "../../pkg/api/index.ts";
import { encodeOperations } from "../../pkg/storage/index.ts";
import { closedLoop, interleave, type Measured, withRatios } from "./support/closed-loop.ts";
import { HttpLoad } from "./support/http-load.ts";
import { type Environment, startStandalone } from "./support/processes.ts";
import { printTable, saveResults } from "./support/report.ts";

const ROUNDS = Number(process.env.BENCH_ROUNDS ?? 5);
const KEYS = 100_000;
const keyOf = (number: number) => `key${(number * 7919) % KEYS}`;
/** Random text, so that compression has as much work as with real data. */
const TEXT = randomBytes(2 ** 20).toString("hex");
const valueAt = (number: number) => TEXT.substr((number * 256) % TEXT.length, 256);

/** The oldest age of the backup that a sample has seen during a measurement. */
let ageMsMax = 0;

type Measure = (dataDir: string, settings: Environment) => Promise<Measured>;

const library: Measure = async (dataDir, settings) => {
  const node = await openReplicator({ env: { ...settings, NORNICDB_DATA_DIR: dataDir } });
  const sampler = setInterval(async () => {
    ageMsMax = Math.max(ageMsMax, (await node.replicator.health()).backup?.ageMs ?? 0);
  }, 50);
  let sequence = 0;
  const measured = await closedLoop(256, () => {
    const number = sequence++;
    const properties = { value: valueAt(number), number };
    return node.replicator.apply(
      encodeOperations([{ op: "put_node", id: keyOf(number), properties }]),
    );
  });
  clearInterval(sampler);
  await node.close();
  return measured;
};

const http: Measure = async (dataDir, settings) => {
  const server = await startStandalone(dataDir, settings);
  const loads = await Promise.all(Array.from({ length: 64 }, () => HttpLoad.open(server.url)));
  let sequence = 0;
  const measured = await closedLoop(loads.length, (caller) => {
    const number = sequence++;
    const body = `{"properties":{"value":"${valueAt(number)}","number":${number}}}`;
    return (loads[caller] as HttpLoad).send("PUT", `/nodes/${keyOf(number)}`, body);
  });
  for (const load of loads) load.close();
  await server.kill("SIGTERM");
  return measured;
};

async function inNewDirectory(measure: Measure, hasBackup: boolean): Promise<Measured> {
  const directory = mkdtempSync(path.join(tmpdir(), "bench-backup-"));
  const backup = {
    NORNICDB_BACKUP_URL: pathToFileURL(path.join(directory, "backup")).href,
    NORNICDB_BACKUP_ENCRYPTION_KEY: randomBytes(32).toString("base64"),
  };
  try {
    return await measure(path.join(directory, "data"), hasBackup ? backup : {});
  } finally {
    rmSync(directory, { recursive: true });
  }
}

/** Write throughput with and without an encrypted backup on the same disk, in alternating runs. */
export async function run(): Promise<void> {
  const measures = { "library, 256 in flight": library, "HTTP, 64 connections": http };
  const cases = Object.entries(measures).flatMap(([name, measure]) => [
    { name, run: () => inNewDirectory(measure, false) },
    { name: `${name}, backup`, run: () => inNewDirectory(measure, true) },
  ]);
  const rows = withRatios(await interleave(cases, ROUNDS), ({ name }) =>
    name.endsWith(", backup") ? name.slice(0, -", backup".length) : undefined,
  );
  printTable("continuous backup: durable writes of 256 bytes", rows, [
    `the backup was at most ${ageMsMax} ms behind the library's writes`,
  ]);
  saveResults("backup", rows);
}
