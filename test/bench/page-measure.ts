/**
 * Runs the commands of docs/benchmarks.md except the soak, and then writes the page. It continues
 * after a failure. BENCH_CASES selects parts, such as `failover|requests`.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { rmSync } from "node:fs";
import path from "node:path";
import { sh } from "../../pkg/base/shell.ts";
import { commandOf, PARTS, type Part, RESULTS } from "./page/parts.ts";
import { run as writePage } from "./page.ts";
import { selectCases } from "./support/builds.ts";
import { findPeer } from "./support/query-engines.ts";
import { isParameter } from "./support/report.ts";

const FOLDER = process.env.BENCH_RESULTS ?? RESULTS;

/** A part that takes longer has hung. */
const timeoutMsOf = ({ seconds }: Part): number => 2_000 * seconds + 60_000;

function discardResults({ results }: Part): void {
  for (const name of results) rmSync(path.join(FOLDER, `${name}.json`), { force: true });
}

/** A part gets a process group, so that the servers of a failed one cannot disturb the next. */
async function succeeds(part: Part): Promise<boolean> {
  const inherited = Object.entries(process.env).filter(([key]) => !isParameter(key));
  const child = spawn(commandOf(part), {
    env: { ...Object.fromEntries(inherited), BENCH_RESULTS: FOLDER },
    shell: true,
    detached: true,
    stdio: ["ignore", "inherit", "inherit"],
  });
  const killGroup = (): void => {
    try {
      process.kill(-Number(child.pid), "SIGKILL");
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
    }
  };
  const timer = setTimeout(killGroup, timeoutMsOf(part));
  process.on("exit", killGroup);
  const [code] = await once(child, "exit");
  process.off("exit", killGroup);
  clearTimeout(timer);
  killGroup();
  return code === 0;
}

export async function run(): Promise<void> {
  const names = selectCases(Object.fromEntries(Object.keys(PARTS).map((name) => [name, name])));
  if (names.includes("queries") && findPeer("ladybug", process.env.GRAPH_PEERS) === undefined)
    throw new Error("GRAPH_PEERS must name a directory with LadybugDB: see test/bench/README.md");
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => process.exit(1));
  const summary: string[] = [];
  const failed: string[] = [];
  for (const name of names) {
    const part = PARTS[name] as Part;
    console.log(`\n== ${name}, about ${part.seconds} s: ${commandOf(part)}`);
    const startMs = performance.now();
    // Neither an earlier run's figures nor a failed run's may reach the page.
    discardResults(part);
    const isMeasured = await succeeds(part);
    if (!isMeasured) {
      discardResults(part);
      failed.push(name);
    }
    const seconds = Math.round((performance.now() - startMs) / 1_000);
    summary.push(`${name} ${isMeasured ? "took" : "failed after"} ${seconds} s`);
    console.log(`== ${summary.at(-1)}`);
  }
  console.log(`\n${summary.join("\n")}`);
  if (failed.length === 0) return writePage();
  const again = sh`BENCH_CASES=${failed.join("|")} npm run bench -- page-measure`;
  throw new Error(`The page was not written. Repeat the failed parts with: ${again}`);
}
