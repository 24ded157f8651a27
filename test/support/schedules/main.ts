/** `npm run schedules`. Exits with 1 if a schedule is wrong or undecided, and with 64 on bad usage. */

import { PostgresProcess } from "../../harness/peers/postgres-process.ts";
import { type Checked, checkSchedule } from "./check.ts";
import type { Mode } from "./cluster.ts";
import { ClusterDatabase } from "./cluster-database.ts";
import { LockModel } from "./lock-model.ts";
import { type Options, parseOptions, selectSchedules, USAGE } from "./options.ts";
import { PostgresDatabase } from "./postgres-database.ts";
import { countsTable, describeHistory } from "./report.ts";
import type { Database, Schedule } from "./schedule.ts";

const print = (text: string) => process.stdout.write(`${text}\n`);

const groups = new Map<string, Checked[]>();
const cleanups: (() => Promise<void>)[] = [];

async function cleanUp(): Promise<void> {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
}

const commandFor = ({ seed, language, topology }: Schedule, mode: Mode) =>
  `npm run schedules -- --seed ${seed} --count 1 --language ${language} --topology ${topology} --mode ${mode}`;

function printFinding(checked: Checked, mode: Mode): void {
  const { schedule, outcome } = checked;
  const title = outcome === "correct" ? "avoidable abort" : outcome;
  print(`${title.toUpperCase()}: ${schedule.family}, ${schedule.level}`);
  print(`  ${commandFor(schedule, mode)}\n${describeHistory(checked)}\n`);
}

async function startPostgres(): Promise<Database> {
  const server = await PostgresProcess.start();
  cleanups.push(() => server.stop());
  return PostgresDatabase.create(server.port, "reference");
}

async function checkMode(mode: Mode, options: Options, postgres?: Database): Promise<void> {
  const cluster = await ClusterDatabase.start(mode);
  cleanups.push(() => cluster.close());
  for (const language of options.languages) {
    const reference = language === "sql" ? (postgres as Database) : new LockModel();
    for (const topology of options.topologies) {
      const group: Checked[] = [];
      groups.set(`${language} ${mode} ${topology}`, group);
      for (const schedule of selectSchedules(language, topology, options)) {
        const checked = await checkSchedule(schedule, cluster, reference).catch((cause) => {
          throw new Error(`could not run: ${commandFor(schedule, mode)}`, { cause });
        });
        group.push(checked);
        if (checked.outcome !== "correct" || (options.printsAborts && checked.hasAvoidableAbort))
          printFinding(checked, mode);
      }
    }
  }
  await cleanups.pop()?.();
}

async function main(): Promise<number> {
  let options: Options;
  try {
    options = parseOptions(process.argv.slice(2));
  } catch (error) {
    process.stderr.write(`${(error as Error).message}\n${USAGE}\n`);
    return 64;
  }
  try {
    const postgres = options.languages.includes("sql") ? await startPostgres() : undefined;
    for (const mode of options.modes) await checkMode(mode, options, postgres);
  } finally {
    await cleanUp();
    if (groups.size > 0) print(countsTable(groups));
  }
  return [...groups.values()].flat().every(({ outcome }) => outcome === "correct") ? 0 : 1;
}

for (const signal of ["SIGINT", "SIGTERM"] as const)
  process.once(signal, () => void cleanUp().finally(() => process.exit(130)));
process.exitCode = await main();
