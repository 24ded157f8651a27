import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Measured, SECONDS, withRatios } from "./closed-loop.js";
import type { Row } from "./report.js";

const ROUNDS = Number(process.env.BENCH_ROUNDS ?? 3);
const CASES = new RegExp(process.env.BENCH_CASES ?? "");
/** The JIT compiler optimizes by call counts, so the warm-up counts writes and not seconds. */
const WARM_UP = [
  { width: 256, writes: 30_000 },
  { width: 1, writes: 5_000 },
];
const WARM_UP_STEP_SECONDS_MAX = 30;

export interface Deployment {
  /** Measures with `width` writes in flight. */
  measure(width: number): Promise<Measured>;
  stop(): void | Promise<void>;
}

export interface Subject {
  readonly name: string;
  /** The subject to which this one's throughput is relative. */
  readonly base?: string;
  /** @returns undefined if the subject is not installed */
  start(folder: string): Promise<Deployment | undefined>;
}

async function warmUp(deployment: Deployment): Promise<void> {
  for (const { width, writes } of WARM_UP) {
    let done = 0;
    for (let spent = 0; done < writes && spent < WARM_UP_STEP_SECONDS_MAX; spent += SECONDS)
      done += (await deployment.measure(width)).opsPerSecond * SECONDS;
  }
}

/** Only one deployment exists at a time: an idle one would save snapshots during another's turn. */
async function runRound(subject: Subject, widths: readonly number[]): Promise<Measured[]> {
  const folder = mkdtempSync(join(process.env.BENCH_DIR ?? tmpdir(), "nornic-bench-"));
  let deployment: Deployment | undefined;
  try {
    deployment = await subject.start(folder);
    if (deployment === undefined) return [];
    await warmUp(deployment);
    const measured: Measured[] = [];
    for (const width of widths) measured.push(await deployment.measure(width));
    return measured;
  } finally {
    await deployment?.stop();
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  }
}

/** Runs the subjects that match BENCH_CASES in alternating rounds, and returns their medians. */
export async function compareInRounds(
  subjects: readonly Subject[],
  widths: readonly number[],
): Promise<Row[]> {
  const runs = new Map<Subject, Measured[][]>();
  for (const subject of subjects) if (CASES.test(subject.name)) runs.set(subject, []);
  for (let round = 0; round < ROUNDS; round += 1) {
    for (const [subject, rounds] of runs) {
      const measured = await runRound(subject, widths);
      if (measured.length > 0) rounds.push(measured);
      else {
        runs.delete(subject);
        process.stderr.write(
          `${subject.name} is skipped: test/bench/README.md or docs/benchmarks.md names the packages that it needs\n`,
        );
      }
    }
  }
  return widths.flatMap((width, at) => {
    const medians = [...runs].map(([{ name }, rounds]) => {
      const sorted = rounds
        .map((one) => one[at] as Measured)
        .sort((a, b) => a.opsPerSecond - b.opsPerSecond);
      return { name, ...(sorted[sorted.length >> 1] as Measured) };
    });
    const rows = withRatios(medians, (row) => subjects.find(({ name }) => name === row.name)?.base);
    return rows.map((row) => ({ ...row, name: `${row.name}, ${width} in flight` }));
  });
}
