import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { benchFullSync } from "./ha-full-sync.ts";
import { benchLatency, benchVerification } from "./ha-latency.ts";
import { benchOwnCores } from "./ha-own-cores.ts";
import { benchWrites } from "./ha-writes.ts";
import { selectCases } from "./support/builds.ts";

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
