import type { ClusterDatabase } from "./cluster-database.ts";
import { hasAvoidableAbort, judge, type Verdict } from "./judge.ts";
import { runSchedule } from "./runner.ts";
import type { Database, History, Schedule } from "./schedule.ts";
import { within } from "./wait.ts";

/** Detects a server that never responds. It exceeds the server's own lock timeout of 30 s. */
const HANG_MS = 180_000;

export interface Checked extends Verdict {
  readonly schedule: Schedule;
  readonly history: History;
  readonly hasAvoidableAbort: boolean;
}

/** Runs a schedule on a cluster and judges the history. */
export async function checkSchedule(
  schedule: Schedule,
  cluster: ClusterDatabase,
  reference: Database,
): Promise<Checked> {
  cluster.forecast = await runSchedule(schedule, reference);
  const running = runSchedule(schedule, cluster);
  if (!(await within(HANG_MS, running)))
    throw new Error(`the schedule did not finish within ${HANG_MS / 1000} s`);
  const history = await running;
  const verdict = await judge(schedule, history, reference);
  const isAvoidable = await hasAvoidableAbort(schedule, history, reference);
  return { ...verdict, schedule, history, hasAvoidableAbort: isAvoidable };
}
