import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { benchFullSync } from "./ha-full-sync.js";
import { benchLatency, benchVerification } from "./ha-latency.js";
import { benchOwnCores } from "./ha-own-cores.js";
import { benchWrites } from "./ha-writes.js";
import { selectCases } from "./support/builds.js";

/** The primary runs in this process, the standby in a child process. */
export async function run(): Promise<void> {
  const cases = {
    latency: benchLatency,
    cores: benchOwnCores,
    writes: benchWrites,
    verification: benchVerification,
    "full sync": benchFullSync,
  };
  for (const bench of selectCases(cases)) {
    const directory = mkdtempSync(path.join(process.env.BENCH_DIR ?? tmpdir(), "nornic-bench-"));
    try {
      await bench(directory);
    } finally {
      rmSync(directory, { recursive: true, force: true });
    }
  }
}
