import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { interleave, type Measured, SECONDS, withRatios } from "./closed-loop.ts";
import type { Row } from "./report.ts";

/** The JIT compiler optimizes by call counts, so the warm-up counts writes and not seconds. */
const WARM_UP = [
  { width: 256, writes: 50_000 },
  { width: 1, writes: 10_000 },
];

/** Measures only the first load, directly after the start. */
export const IS_COLD = process.env.BENCH_COLD === "1";

export interface Deployment {
  /** Measures with `width` writes in flight, by default of 256 bytes. */
  measure(width: number, bytes?: number): Promise<Measured>;
  stop(): void | Promise<void>;
}

export interface Subject {
  readonly name: string;
  /** The subject to which this one's throughput is relative. */
  readonly base?: string;
  /** A program that is compiled ahead of time needs only the first step of the warm-up. */
  readonly isNative?: boolean;
  /** @returns undefined if the subject is not installed */
  start(folder: string): Promise<Deployment | undefined>;
}

export interface Load {
  readonly width: number;
  readonly bytes?: number;
}

async function warmUp(deployment: Deployment, isNative = false): Promise<void> {
  for (const { width, writes } of isNative ? WARM_UP.slice(0, 1) : WARM_UP) {
    for (let done = 0; done < writes;)
      done += (await deployment.measure(width)).opsPerSecond * SECONDS;
  }
}

/** Starts all subjects, runs each load on them in alternating rounds, and returns the medians. */
export async function compareInRounds(
  subjects: readonly Subject[],
  loads: readonly Load[],
): Promise<Row[]> {
  const folder = mkdtempSync(join(process.env.BENCH_DIR ?? tmpdir(), "nornic-bench-"));
  const running: (Subject & Deployment)[] = [];
  const rows: Row[] = [];
  try {
    for (const subject of subjects) {
      const deployment = await subject.start(folder);
      if (deployment !== undefined) running.push({ ...subject, ...deployment });
      else process.stderr.write(`${subject.name} is not installed: see test/bench/README.md\n`);
    }
    if (!IS_COLD) await Promise.all(running.map((one) => warmUp(one, one.isNative)));
    for (const { width, bytes } of IS_COLD ? loads.slice(0, 1) : loads) {
      const cases = running.map(({ name, measure }) => ({
        name,
        run: () => measure(width, bytes),
      }));
      const medians = await interleave(cases);
      const load = `${width} in flight${bytes ? `, ${bytes / 1024} KB` : ""}`;
      for (const row of withRatios(
        medians,
        (row) => subjects.find(({ name }) => name === row.name)?.base,
      ))
        rows.push({ ...row, name: `${row.name}, ${load}` });
    }
    return rows;
  } finally {
    for (const { stop } of running) await stop();
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  }
}
