/**
 * `nornicctl import` of the query benchmark's graph, online and offline, and its export.
 *
 * - `BENCH_PEOPLE` sets the size (100000), and `BENCH_ROUNDS` the number of alternating rounds (1).
 * - `BENCH_CASES` selects some of `CASES`, separated by commas.
 * - `BENCH_BASELINE` names another built checkout, whose client and node also run `online`.
 */
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { writeGraphFiles } from "./support/graph-files.ts";
import { cpuSeconds, type Server, startStandalone } from "./support/processes.ts";
import { relationshipCount } from "./support/query-dataset.ts";

const PEOPLE = Number(process.env.BENCH_PEOPLE ?? 100_000);
const ROUNDS = Number(process.env.BENCH_ROUNDS ?? 1);
/** `offline-jsonl` imports the export, which unlike the CSV files holds the constraints. */
const CASES: readonly string[] = ["online", "export", "offline", "offline-jsonl"];
const SELECTED = process.env.BENCH_CASES?.split(",") ?? CASES;
const CHECKOUT = fileURLToPath(new URL("../..", import.meta.url));
const PRINT_USAGE = `data:text/javascript,process.on("exit", () => console.error(JSON.stringify(process.resourceUsage())))`;

const programOf = (checkout: string, name: string): string =>
  path.resolve(checkout, `dist/cmd/${name}/main.js`);

async function measure(
  title: string,
  args: readonly string[],
  server?: Server,
  checkout = CHECKOUT,
): Promise<void> {
  const serverCpu = server ? cpuSeconds(server.process) : 0;
  const startMs = performance.now();
  const { stdout, stderr } = await promisify(execFile)(process.execPath, [
    ...["--import", PRINT_USAGE, programOf(checkout, "nornicctl"), "--json"],
    ...(server ? [`--endpoint=${server.url}`] : []),
    ...args,
  ]);
  const seconds = ((performance.now() - startMs) / 1_000).toFixed(1);
  const usage = JSON.parse(stderr) as NodeJS.ResourceUsage;
  const cpu = ((usage.userCPUTime + usage.systemCPUTime) / 1e6).toFixed(1);
  console.log(
    `${title}: ${seconds} s; client: ${cpu} s of CPU, at most ${Math.round(usage.maxRSS / 1024)} MiB` +
      (server ? `; node: ${(cpuSeconds(server.process) - serverCpu).toFixed(1)} s of CPU` : ""),
  );
  const { relationships } = JSON.parse(stdout);
  if ((relationships.created ?? relationships) !== relationshipCount(PEOPLE))
    throw new Error("relationships are missing");
}

/** Runs a node that has the two uniqueness constraints of the query benchmark. */
async function withNode(
  checkout: string,
  dataDir: string,
  use: (server: Server) => Promise<void>,
): Promise<void> {
  const server = await startStandalone(dataDir, {}, programOf(checkout, "nornicd"));
  try {
    const commands = ["Person", "City"].map((label) => ({
      op: "create_schema",
      name: label,
      type: "unique",
      label,
      properties: ["id"],
    }));
    const response = await fetch(`${server.url}/commands?timeout=60s`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ commands }),
    });
    if (!response.ok) throw new Error(await response.text());
    await use(server);
  } finally {
    await server.kill("SIGKILL");
    rmSync(dataDir, { recursive: true });
  }
}

async function runRound(folder: string, files: readonly string[]): Promise<void> {
  const baseline = process.env.BENCH_BASELINE;
  const dataDir = path.join(folder, "data");
  const exported = path.join(folder, "all.jsonl");
  const online = (title: string, checkout: string) =>
    withNode(checkout, dataDir, (server) => measure(title, ["import", ...files], server, checkout));
  const offline = ["import", `--data-dir=${dataDir}`];
  if (SELECTED.includes("online")) {
    if (baseline !== undefined) await online("online import from CSV, baseline", baseline);
    await online("online import from CSV", CHECKOUT);
  }
  // Each of the other cases needs the result of the one before it.
  const exports = SELECTED.includes("export") || SELECTED.includes("offline-jsonl");
  if (exports || SELECTED.includes("offline"))
    await measure("offline import from CSV", [...offline, ...files]);
  if (exports)
    await withNode(CHECKOUT, dataDir, (server) =>
      measure("export to .jsonl", ["export", exported], server),
    );
  if (SELECTED.includes("offline-jsonl"))
    await measure("offline import from .jsonl", [...offline, exported]);
  rmSync(dataDir, { recursive: true, force: true });
}

export async function run(): Promise<void> {
  if (!SELECTED.every((name) => CASES.includes(name)))
    throw new Error(`BENCH_CASES must list some of ${CASES.join()}`);
  const folder = mkdtempSync(path.join(tmpdir(), "bench-transfer-"));
  try {
    const files = writeGraphFiles(folder, PEOPLE);
    console.log(`${PEOPLE} people, ${relationshipCount(PEOPLE)} relationships`);
    for (let round = 0; round < ROUNDS; round += 1) await runRound(folder, files);
  } finally {
    rmSync(folder, { recursive: true });
  }
}
