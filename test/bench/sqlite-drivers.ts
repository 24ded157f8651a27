/** The drivers against plain better-sqlite3 and `openSqlite`. */

import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { compare } from "./sqlite.ts";
import { type Figures, median } from "./support/report.ts";

const STARTS = 5;
const CASES = {
  "driver read": ["plain read"],
  "driver write": ["openSqlite write, 1"],
  "driver write, sqlite3": ["openSqlite write, 1"],
};

/** Measures the time and the memory of a process up to its first write, on a single node. */
function measureStart(name: string, flags: readonly string[]): Figures {
  const home = mkdtempSync(path.join(process.env.BENCH_DIR ?? tmpdir(), "nornic-bench-"));
  const env = {
    NORNICDB_DATA_DIR: path.join(home, "data"),
    NORNICDB_SQLITE_FILE: path.join(home, "app.db"),
  };
  const program = `require("better-sqlite3")(process.env.NORNICDB_SQLITE_FILE).pragma("user_version = 1");
    console.log(JSON.stringify([performance.now(), process.memoryUsage.rss() / 2 ** 20]))`;
  try {
    const runs = Array.from({ length: STARTS }, () =>
      JSON.parse(
        execFileSync(process.execPath, [...flags, "-e", program], { env, encoding: "utf8" }),
      ),
    );
    const [ms = 0, mib = 0] = [0, 1].map((at) => Math.round(median(runs.map((one) => one[at]))));
    process.stdout.write(`start, ${name}: ${ms} ms, ${mib} MiB\n`);
    return { name: `start, ${name}`, ms, mib };
  } finally {
    rmSync(home, { recursive: true, force: true });
  }
}

export async function run(): Promise<void> {
  await compare("sqlite-drivers", CASES, [
    measureStart("plain", []),
    measureStart("replicated", ["--import", "./dist/lib/register.js"]),
  ]);
}
