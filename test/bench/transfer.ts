/**
 * `nornicctl import` of the query benchmark's graph from CSV, with that benchmark's two uniqueness
 * constraints, and its export. `BENCH_PEOPLE` sets the size (100000).
 */
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { writeGraphFiles } from "./support/graph-files.js";
import { cpuSeconds, type Server, startStandalone } from "./support/processes.js";
import { relationshipCount } from "./support/query-dataset.js";

const PEOPLE = Number(process.env.BENCH_PEOPLE ?? 100_000);
/** Benchmarks run from `dist/bench`. */
const NORNICCTL = fileURLToPath(new URL("../../../cmd/nornicctl/main.js", import.meta.url));
const PRINT_USAGE = `data:text/javascript,process.on("exit", () => console.error(JSON.stringify(process.resourceUsage())))`;

async function measure(title: string, server: Server, args: readonly string[]) {
  const serverCpu = cpuSeconds(server.process);
  const startMs = performance.now();
  const program = ["--import", PRINT_USAGE, NORNICCTL];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, [
    ...program,
    "--json",
    `--endpoint=${server.url}`,
    ...args,
  ]);
  const seconds = ((performance.now() - startMs) / 1_000).toFixed(1);
  const usage = JSON.parse(stderr) as NodeJS.ResourceUsage;
  const cpu = ((usage.userCPUTime + usage.systemCPUTime) / 1e6).toFixed(1);
  console.log(
    `${title}: ${seconds} s; client: ${cpu} s of CPU, at most ${Math.round(usage.maxRSS / 1024)} MiB; ` +
      `node: ${(cpuSeconds(server.process) - serverCpu).toFixed(1)} s of CPU`,
  );
  return JSON.parse(stdout);
}

export async function run(): Promise<void> {
  const folder = mkdtempSync(path.join(tmpdir(), "bench-transfer-"));
  const files = writeGraphFiles(folder, PEOPLE);
  const server = await startStandalone(path.join(folder, "data"));
  try {
    const commands = ["Person", "City"].map((label) => ({
      op: "create_schema",
      name: label,
      type: "unique",
      label,
      properties: ["id"],
    }));
    const headers = { "content-type": "application/json" };
    const response = await fetch(`${server.url}/commands`, {
      method: "POST",
      headers,
      body: JSON.stringify({ commands }),
    });
    if (!response.ok) throw new Error(await response.text());
    console.log(`${PEOPLE} people, ${relationshipCount(PEOPLE)} relationships`);
    await measure("import from CSV", server, ["import", ...files]);
    const exported = await measure("export to .jsonl", server, [
      "export",
      path.join(folder, "all.jsonl"),
    ]);
    if (exported.relationships !== relationshipCount(PEOPLE))
      throw new Error("relationships are missing");
  } finally {
    await server.kill("SIGKILL");
    rmSync(folder, { recursive: true });
  }
}
