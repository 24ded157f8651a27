/** The measurements of docs/benchmarks.md: the commands that it prints, and `page-measure` runs. */
import { sh } from "../../../pkg/base/shell.ts";

export const RESULTS = "test/bench/results";
export const PEOPLE = 100_000;
/** Of 40 kB each. */
export const FILES = 10_000;

export interface Part {
  readonly variables: Readonly<Record<string, string | number>>;
  readonly script: string;
  /** The names under which it saves its results. */
  readonly results: readonly string[];
  /** Its approximate duration on two idle cores. */
  readonly seconds: number;
}

function bench(
  name: string,
  parameters: Part["variables"],
  seconds: number,
  results = [name],
): Part {
  const entries = Object.entries(parameters).map(([key, value]) => [`BENCH_${key}`, value]);
  return { variables: Object.fromEntries(entries), script: `bench -- ${name}`, results, seconds };
}

const chaos = (file: string, variables: Part["variables"], seconds: number): Part => ({
  variables,
  script: `chaos -- ${file}`,
  results: [file],
  seconds,
});

const THREE_ROUNDS = { ROUNDS: 3, SECONDS: 1 };

export const PARTS: Readonly<Record<string, Part>> = {
  latency: bench("ha", { ROUNDS: 3, SECONDS: 2, CASES: "latency" }, 25, ["ha-latency"]),
  verification: bench("ha", { ROUNDS: 5, SECONDS: 2, CASES: "verification" }, 35, [
    "ha-verification",
  ]),
  "full-sync": bench("ha", { ROUNDS: 3, CASES: "full sync" }, 85, ["ha-full-sync"]),
  cores: bench("ha", { ROUNDS: 21, CASES: "cores" }, 65, ["ha-own-cores"]),
  exceptions: bench("exceptions", { SECONDS: 8, RECORDS: "10000,100000" }, 25),
  raft: bench("replicator", THREE_ROUNDS, 140, [
    "replicator",
    "replicator-defined",
    "replicator-graph",
  ]),
  requests: bench(
    "requests",
    { ROUNDS: 3, SECONDS: 0.7, CASES: " 10000 rows: (listed, WAL|named)" },
    125,
  ),
  pair: bench("ha-memory", THREE_ROUNDS, 45),
  sqlite: bench("sqlite", { ...THREE_ROUNDS, CASES: ", 1$|openSqlite write" }, 35),
  failover: bench("failover", { ROUNDS: 3 }, 230),
  recovery: chaos("recovery", { CHAOS_ROUNDS: 3 }, 150),
  application: bench("application", { ROUNDS: 3 }, 80),
  transactions: bench("transactions", { ROUNDS: 3, SECONDS: 0.5 }, 115),
  files: bench(
    "files",
    { ROUNDS: 7, SECONDS: 10, MB: FILES / 25, CASES: "commit|transfer|start" },
    85,
  ),
  queries: bench("queries", { SECONDS: 1, PEOPLE, ENGINES: "this build|ladybug" }, 100, [
    `queries-${PEOPLE}`,
  ]),
};

/** Too long for `page-measure`. The page shows the duration that its result records. */
export const SOAK = chaos("soak-files", { CHAOS_MINUTES: 120 }, 7_200);

export function commandOf({ variables, script }: Part): string {
  const assignments = Object.entries(variables).map(([key, value]) => sh`${key}=${value} `);
  return `${assignments.join("")}npm run ${script}`;
}
