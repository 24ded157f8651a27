/**
 * Decides whether a history is correct: whether the reference gives the same statement results and
 * the same final state, in some order that respects the recorded order of requests and responses.
 *
 * The judge sees no durations. A statement that was slow and one that waited for a lock both overlap
 * later steps, and may take effect anywhere in that interval. Timing therefore selects the
 * interleaving that is tested, but cannot make a correct server look wrong.
 */

import {
  combinations,
  linearizations,
  type ReplayStep,
  replayOf,
  scheduleOf,
  serialOrders,
  significantCalls,
  treatmentsOf,
} from "./replays.ts";
import { runSchedule } from "./runner.ts";
import {
  type Call,
  type Database,
  DEADLOCK,
  type History,
  ROLLBACK,
  type Schedule,
} from "./schedule.ts";

const REPLAYS_MAX = 5_000;

export interface Verdict {
  /** `undecided`: a lock wait timed out, or the search reached its limit. */
  readonly outcome: "correct" | "wrong" | "undecided";
  /** What the reference did with the steps in the order of sending. */
  readonly reference: History;
}

export async function judge(
  schedule: Schedule,
  history: History,
  reference: Database,
): Promise<Verdict> {
  const calls = significantCalls(history);
  const search = new Search(schedule, history, reference);
  const plain = replayOf(schedule, calls);
  const first = await search.run(plain);
  const verdict = (outcome: Verdict["outcome"]) => ({ outcome, reference: first.history });
  if (calls.some(({ result }) => result.status === "timeout")) return verdict("undecided");
  if (first.matches) return verdict("correct");

  const conflictTick = firstConflict(history, first.history);
  for (const order of linearizations(calls)) {
    const choices = schedule.transactions.map((_, transaction) =>
      treatmentsOf(schedule, history, order, transaction, conflictTick),
    );
    for (const treatments of combinations(choices)) {
      if (await search.explains(replayOf(schedule, order, treatments))) return verdict("correct");
      if (search.replays >= REPLAYS_MAX) return verdict("undecided");
    }
  }
  // PostgreSQL also aborts some serializable executions. A server may commit those.
  if (schedule.level === "SERIALIZABLE" && search.hasAborted) {
    for (const order of serialOrders(calls))
      if (await search.explains(replayOf(schedule, order))) return verdict("correct");
  }
  return verdict("wrong");
}

/** The earliest tick at which a lock or a validation could have mattered, on either side. */
function firstConflict(history: History, replayed: History): number {
  const conflicts = replayed.calls.filter((call) => call.waited || isAborted(call));
  const isConflict = (call: Call) =>
    call.waited ||
    call.step.probesLocks ||
    conflicts.some((one) => one.transaction === call.transaction && one.index === call.index);
  return Math.min(
    history.calls.find(isConflict)?.sent ?? Infinity,
    history.leaderChange ?? Infinity,
  );
}

const isAborted = ({ result }: Call) => result.status === "aborted";

class Search {
  readonly schedule: Schedule;
  readonly history: History;
  readonly reference: Database;
  replays = 0;
  /** The reference aborted a transaction in some replay. */
  hasAborted = false;
  /** Prefixes of replays that gave a different result. No replay that starts with one can match. */
  readonly #refuted = new Set<string>();

  constructor(schedule: Schedule, history: History, reference: Database) {
    this.schedule = schedule;
    this.history = history;
    this.reference = reference;
  }

  async explains(replay: readonly ReplayStep[]): Promise<boolean> {
    if (prefixKeys(replay).some((key) => this.#refuted.has(key))) return false;
    return (await this.run(replay)).matches;
  }

  async run(replay: readonly ReplayStep[]): Promise<{ matches: boolean; history: History }> {
    this.replays += 1;
    const history = await runSchedule(scheduleOf(this.schedule, replay), this.reference);
    this.hasAborted ||= history.calls.some(isAborted);
    const different = history.calls.filter((call) => !isExpected(replay, call));
    const keys = prefixKeys(replay);
    const length = Math.min(...different.map(({ prefixLength }) => prefixLength));
    this.#refuted.add(keys[Math.min(length, keys.length) - 1] as string);
    const isSameState = history.finalState.every(
      (rows, at) => rows === this.history.finalState[at],
    );
    return { matches: different.length === 0 && isSameState, history };
  }
}

function isExpected(replay: readonly ReplayStep[], { transaction, index, result }: Call): boolean {
  const { expected } = replay.filter(({ session }) => session === transaction)[index] as ReplayStep;
  if (expected === undefined) return result.status === "ok";
  return result.status === expected.status && result.value === expected.value;
}

/** One key per prefix, and a last one that identifies the whole replay. */
function prefixKeys(replay: readonly ReplayStep[]): string[] {
  let key = "";
  const keys = replay.map(({ session, step }) => {
    key += `${session}${step.kind[0]}`;
    return key;
  });
  return [...keys, `${key}.`];
}

/**
 * Whether a READ COMMITTED transaction was aborted without need. In SQL, that is an abort in a
 * schedule that PostgreSQL completes. In Cypher, it is an abort other than a deadlock, although a
 * restart would have returned the records that the client had received.
 */
export async function hasAvoidableAbort(
  schedule: Schedule,
  history: History,
  reference: Database,
): Promise<boolean> {
  if (schedule.level !== "READ COMMITTED") return false;
  const calls = significantCalls(history);
  const aborts = calls.filter(isAborted);
  if (schedule.language === "sql")
    return aborts.length > 0 && (await alwaysCompletes(schedule, calls, reference));
  for (const abort of aborts) {
    if (abort.result.value === DEADLOCK) continue;
    if (await restartIsInvisible(schedule, calls, abort, reference)) return true;
  }
  return false;
}

/** Runs every transaction to its end, in each order that the history allows. */
async function alwaysCompletes(schedule: Schedule, calls: readonly Call[], reference: Database) {
  const { transactions } = schedule;
  const begins = transactions.flatMap(({ steps }, at) => (steps[0]?.kind === "begin" ? [at] : []));
  for (const linearization of linearizations(calls)) {
    const sent = linearization.filter(({ step }) => step.kind !== "begin");
    const order = [...begins, ...sent.map(({ transaction }) => transaction)];
    for (const [at, { steps }] of transactions.entries())
      while (order.filter((one) => one === at).length < steps.length) order.push(at);
    const replayed = await runSchedule({ ...schedule, order }, reference);
    if (replayed.calls.some(isAborted)) return false;
  }
  return true;
}

/** Repeats the earlier statements of the aborted transaction at the time of the abort. */
async function restartIsInvisible(
  schedule: Schedule,
  calls: readonly Call[],
  abort: Call,
  reference: Database,
) {
  const session = abort.transaction + schedule.transactions.length;
  for (const order of linearizations(calls)) {
    const treatments = schedule.transactions.map((_, transaction) =>
      transaction === abort.transaction ? { rollbackAt: 0, restartAt: order.indexOf(abort) } : {},
    );
    const replay = replayOf(schedule, order, treatments).flatMap((one) => {
      if (one.expected !== abort.result) return [one];
      return abort.index === 0 ? [] : [{ session, step: ROLLBACK }];
    });
    const replayed = await runSchedule(scheduleOf(schedule, replay), reference);
    const own = replayed.calls.filter(({ transaction }) => transaction === session);
    if (!own.every((call) => isExpected(replay, call))) return false;
  }
  return true;
}
