import { SimulationError, type SimulationOptions, type SimulationReport } from "./simulation.ts";

const OPTIONS = [
  "machine",
  "previous",
  "command",
  "invariant",
  "seeds",
  "seed",
  "mode",
  "commands",
  "log",
];
const MODES = ["raft", "ha_standby", "standalone"];

/**
 * Runs a state machine on the real replication code, with simulated time, disks and network, through
 * seeded crashes, power failures and partitions.
 * @throws SimulationError for the first seed that fails; TypeError for invalid options
 * @example
 * ```ts
 * import { defineStateMachine } from "nornic-replication";
 * import { simulate } from "nornic-replication/testing";
 *
 * const machine = defineStateMachine({
 *   initial: () => ({ total: 0 }),
 *   apply: (state, amount: number) => (state.total += amount),
 * });
 * await simulate({ machine, command: (random) => random.between(1, 9), seeds: 10 });
 * ```
 */
export async function simulate<State extends object, Command, Result, Snapshot>(
  options: SimulationOptions<State, Command, Result, Snapshot, [version: number]>,
): Promise<SimulationReport> {
  const { seed: first = 1, seeds = options.seed === undefined ? 100 : 1 } = options;
  const { mode = "raft", commands = 100 } = options;
  const problem = findProblem({ ...options, seed: first, seeds, mode, commands });
  if (problem !== undefined) throw new TypeError(`invalid simulation options: ${problem}`);
  // Imported on demand, so that tests that only start a server do not load the simulator.
  const { runSeed } = await import("./simulator/run-seed.ts");
  const totals = {
    applied: 0,
    rejected: 0,
    crashes: 0,
    partitions: 0,
    snapshotsSaved: 0,
    snapshotsTransferred: 0,
  };
  let trace = "";
  for (let seed = first; seed < first + seeds; seed += 1) {
    const run = await runSeed(
      { ...options, mode, commands, seed, globals: globalThis },
      totals,
      trace,
    );
    if (run.failure !== undefined) {
      const { kind, description, cause } = run.failure;
      throw new SimulationError(kind, seed, description, cause === undefined ? {} : { cause });
    }
    trace = run.trace;
  }
  return { seeds, ...totals, trace };
}

function findProblem(options: Readonly<Record<string, unknown>>): string | undefined {
  const unknown = Object.keys(options).find((name) => !OPTIONS.includes(name));
  if (unknown !== undefined) return `unknown option ${unknown}; use ${OPTIONS.join(", ")}`;
  if (typeof options.command !== "function") return "command must be a function";
  if (!MODES.includes(options.mode as string)) return `mode must be one of ${MODES.join(", ")}`;
  if (!Number.isSafeInteger(options.seed)) return "seed must be an integer";
  if ((Object(options.previous).version ?? 1) > (Object(options.machine).version ?? 1)) {
    return "previous has a higher version than machine";
  }
  const isCount = (value: unknown) => Number.isSafeInteger(value) && (value as number) > 0;
  const count = ["seeds", "commands"].find((name) => !isCount(options[name]));
  return count && `${count} must be a positive integer`;
}
