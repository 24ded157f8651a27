import { parseArgs } from "node:util";
import { MODES, type Mode } from "../../../pkg/replication/replicator.ts";
import * as callerFaults from "../callers/faults.ts";
import { runSeed as runCallers } from "../callers/run.ts";
import { importPrevious } from "../callers/upgrade.ts";
import * as slownessFaults from "./faults.ts";
import { runSeed as runSlowness } from "./run.ts";

const PROGRESS_SEEDS = 100;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seed: { type: "string", default: "1" },
    count: { type: "string", default: "100" },
    callers: { type: "boolean", default: false },
    attempts: { type: "boolean", default: false },
    fault: { type: "string" },
    trace: { type: "boolean", default: false },
  },
});
const { fault, attempts } = values;
const callers = values.callers || attempts;
const previous = attempts ? await importPrevious() : undefined;
const runSeed = callers ? runCallers : runSlowness;
const { MACHINE_FAULTS, CLUSTER_FAULTS } = callers ? callerFaults : slownessFaults;
const FAULTS = Object.keys({ ...MACHINE_FAULTS, ...CLUSTER_FAULTS });
const USAGE = `usage: npm run slowness -- [--callers | --attempts] [--seed N] [--count M] [--trace] [--fault NAME] [MODE …]
modes: ${MODES.join(", ")}
faults: ${FAULTS.join(", ")}`;
const first = Number(values.seed);
const count = values.trace ? 1 : Number(values.count);
const print = (line: string): void => void process.stdout.write(`${line}\n`);

async function sweep(mode: Mode): Promise<void> {
  const pauses = new Map<string, number[]>();
  const before = process.cpuUsage();
  let failed = 0;
  for (let seed = first; seed < first + count; seed += 1) {
    const trace = values.trace ? print : undefined;
    const options = { fault, trace, retries: attempts, previous: seed % 2 ? undefined : previous };
    const run = await runSeed(mode, seed, options);
    const { arbiter, syncMode } = run.layout;
    const variant = arbiter === undefined ? "" : ` (${arbiter}, ${syncMode})`;
    for (const { invariant, detail } of run.violations)
      print(`${mode} --seed ${seed}${variant}: ${invariant}: ${detail}`);
    if (run.violations.length > 0) failed += 1;
    if (seed % PROGRESS_SEEDS === 0) print(`${mode}: seeds ${first} to ${seed}: ${failed} failed`);
    for (const { title, pauseMs = 0 } of run.faults)
      pauses.set(title, [...(pauses.get(title) ?? []), pauseMs]);
  }
  const { user, system } = process.cpuUsage(before);
  const cpuMs = Math.round((user + system) / 1_000 / count);
  print(`${mode}: ${failed} of ${count} seeds failed; ${cpuMs} ms of CPU time per seed`);
  if (failed > 0) process.exitCode = 1;
  if (callers) return;
  print("  faults  longest pause with a quorum");
  for (const [title, all] of [...pauses].sort())
    print(
      `${`${all.length}`.padStart(8)}${Math.max(...all)
        .toFixed(0)
        .padStart(7)} ms  ${title}`,
    );
}

const chosen = MODES.filter((mode) => positionals.length === 0 || positionals.includes(mode));
const isKnown =
  chosen.length >= positionals.length && (fault === undefined || FAULTS.includes(fault));
if (isKnown && Number.isInteger(first + count) && count >= 1) {
  const needsPeers = fault !== undefined && fault in CLUSTER_FAULTS;
  for (const mode of chosen) if (mode !== "standalone" || !needsPeers) await sweep(mode);
} else {
  print(USAGE);
  process.exitCode = 64;
}
