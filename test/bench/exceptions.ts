/**
 * The pause that a throwing command causes in three Raft processes, by the size of the state.
 *
 * - `BENCH_RECORDS`: the sizes, separated by commas (10000,100000,300000)
 * - `BENCH_SECONDS`: the duration for each size (60)
 */

import { fork } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts } from "../../cmd/testing/launcher/index.ts";
import type { Load, Outcome } from "./support/exception-member.ts";
import { type Figures, median, saveResults } from "./support/report.ts";

const SIZES = (process.env.BENCH_RECORDS ?? "10000,100000,300000").split(",").map(Number);
const SECONDS = Number(process.env.BENCH_SECONDS ?? 60);
const MEMBER = new URL("./support/exception-member.ts", import.meta.url);

async function measure(load: Load): Promise<Outcome> {
  const folder = mkdtempSync(join(process.env.BENCH_DIR ?? tmpdir(), "nornic-bench-"));
  const addresses = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  const members = addresses.map((address, at) =>
    fork(MEMBER, at === 1 ? [JSON.stringify(load)] : [], {
      env: {
        NORNICDB_DATA_DIR: join(folder, `n${at}`),
        NORNICDB_CLUSTER_MODE: "raft",
        NORNICDB_CLUSTER_NODE_ID: `n${at}`,
        NORNICDB_CLUSTER_BIND_ADDR: address,
        NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "once",
        NORNICDB_CLUSTER_RAFT_PEERS: addresses.map((one, id) => `n${id}:${one}`).join(),
      },
    }),
  );
  const exits = members.map((member) => once(member, "exit").then(() => []));
  const [outcome] = await Promise.race([...members.map((one) => once(one, "message")), ...exits]);
  for (const member of members) member.kill("SIGKILL");
  await Promise.all(exits);
  rmSync(folder, { recursive: true });
  if (outcome === undefined) throw new Error("a member has exited");
  return outcome;
}

export async function run(): Promise<void> {
  const figures: Figures[] = [];
  for (const records of SIZES) {
    const { pausesMs, slowestMs, writes, problems } = await measure({ records, seconds: SECONDS });
    const [first, typical, slowest] = [pausesMs[0] ?? 0, median(pausesMs), slowestMs].map(
      Math.round,
    );
    process.stdout.write(
      `${records} records: first of ${pausesMs.length} exceptions ${first} ms, median ${typical} ms; slowest of ${writes} other writes ${slowest} ms\n`,
    );
    if (problems.length > 0)
      throw new Error(`${problems.length} problems, such as: ${problems[0]}`);
    figures.push({ name: String(records), first, typical, slowest });
  }
  saveResults("exceptions", figures);
}
