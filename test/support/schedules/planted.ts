/** Scripted histories and faulty databases, for testing the judge itself. */

import { judge } from "./judge.ts";
import { runSchedule } from "./runner.ts";
import {
  BEGIN,
  type Call,
  type Database,
  type History,
  LEADER_CHANGE,
  OK,
  type Result,
  type Schedule,
  type Step,
} from "./schedule.ts";

/** A transaction, its step and the result. A string is the value of a successful result. */
type Line = readonly [number, Step, (Result | string)?] | typeof LEADER_CHANGE;

/** A history in which every transaction begins first, and each response precedes the next request. */
export function scripted(
  base: Pick<Schedule, "language" | "level" | "setup" | "inspection">,
  lines: readonly Line[],
  finalState: readonly string[],
): [Schedule, History] {
  const indexes = [...new Set(lines.flatMap((line) => (line === LEADER_CHANGE ? [] : line[0])))];
  const all: Line[] = [...indexes.map((index) => [index, BEGIN] as const), ...lines];
  const calls: Call[] = [];
  const callsOf = (index: number) => calls.filter(({ transaction }) => transaction === index);
  for (const [at, line] of all.entries()) {
    if (line === LEADER_CHANGE) continue;
    const [transaction, step, value = OK] = line;
    const result = typeof value === "string" ? { ...OK, value } : value;
    const times = { sent: 2 * at, received: 2 * at + 1, waited: false, prefixLength: at + 1 };
    calls.push({ transaction, index: callsOf(transaction).length, step, result, ...times });
  }
  const transactions = indexes.map((_, index) => ({
    node: 0 as const,
    steps: callsOf(index).map(({ step }) => step),
  }));
  const order = all.map((line) => (line === LEADER_CHANGE ? line : line[0]));
  const leaderChange = all.includes(LEADER_CHANGE) ? 2 * all.indexOf(LEADER_CHANGE) : undefined;
  return [
    { ...base, seed: 0, topology: "one-node", family: "scripted", transactions, order },
    { calls, leaderChange, finalState },
  ];
}

/** The database with some of its methods replaced. */
export const altered = (database: Database, changes: Partial<Database>): Database => ({
  reset: (schedule) => database.reset(schedule),
  execute: (transaction, step) => database.execute(transaction, step),
  settle: (pending) => database.settle(pending),
  inspect: (query) => database.inspect(query),
  ...changes,
});

/** @returns the seeds of the schedules that the judge does not accept */
export async function rejectedSeeds(
  schedules: readonly Schedule[],
  subject: Database,
  reference: Database,
): Promise<number[]> {
  const seeds: number[] = [];
  for (const schedule of schedules) {
    const { outcome } = await judge(schedule, await runSchedule(schedule, subject), reference);
    if (outcome !== "correct") seeds.push(schedule.seed);
  }
  return seeds;
}
