/** The example application under `run`: its pauses behind HAProxy, its start time and its memory. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { stopAll } from "./application/example.ts";
import { measureFootprint } from "./application/footprint.ts";
import { measurePauses } from "./application/pauses.ts";
import { saveResults } from "./support/report.ts";

const ROUNDS = Number(process.env.BENCH_ROUNDS ?? 3);

export async function run(): Promise<void> {
  const home = mkdtempSync(path.join(process.env.BENCH_DIR ?? tmpdir(), "nornic-bench-"));
  try {
    const rows = [
      ...(await measureFootprint(home, ROUNDS)),
      ...(await measurePauses(home, ROUNDS)),
    ];
    for (const { name, ...figures } of rows) {
      const fields = Object.entries(figures).map(
        ([key, one]) => `${key} ${Math.round(Number(one))}`,
      );
      process.stdout.write(`${name}: ${fields.join(", ")}\n`);
    }
    saveResults("application", rows);
  } finally {
    await stopAll();
    rmSync(home, { recursive: true, force: true, maxRetries: 5 });
  }
}
