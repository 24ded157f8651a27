/** Enumerates the executions of the reference database that could explain a history. */

import {
  BEGIN,
  type Call,
  CONSTRAINT_VIOLATION,
  type History,
  type Result,
  ROLLBACK,
  type Schedule,
  type Step,
} from "./schedule.ts";

export interface ReplayStep {
  readonly session: number;
  readonly step: Step;
  /** The result that the reference must give. Absent if any success will do. */
  readonly expected?: Result | undefined;
}

/** How one transaction is replayed. */
interface Treatment {
  /** The first attempt is rolled back before the call at this position of the order. */
  readonly rollbackAt?: number;
  /** All statements so far are executed again before the call at this position. */
  readonly restartAt?: number;
}

/** The calls whose position matters. BEGIN takes neither a snapshot nor a lock. */
export const significantCalls = (history: History): Call[] =>
  history.calls.filter(({ step, result }) => step.kind !== "begin" || result.status !== "ok");

/** A call with an unknown outcome may take effect after its response. */
const precedes = (a: Call, b: Call) =>
  a.transaction === b.transaction
    ? a.index < b.index
    : a.received < b.sent && a.result.status !== "unknown";

/** Every total order that respects real time, starting with the order of sending. */
export function* linearizations(calls: readonly Call[]): Generator<Call[]> {
  if (calls.length === 0) yield [];
  for (const first of calls) {
    if (calls.some((other) => precedes(other, first))) continue;
    for (const rest of linearizations(calls.filter((call) => call !== first)))
      yield [first, ...rest];
  }
}

/** Every order without interleaving that respects real time. Aborted transactions are left out. */
export function* serialOrders(calls: readonly Call[]): Generator<Call[]> {
  const aborted = calls.filter(({ result }) => result.status === "aborted");
  const left = calls.filter((call) => !aborted.some((one) => one.transaction === call.transaction));
  if (left.length === 0) yield [];
  for (const transaction of new Set(left.map((call) => call.transaction))) {
    const own = left.filter((call) => call.transaction === transaction);
    const others = left.filter((call) => call.transaction !== transaction);
    const endsEarlier = (other: Call) =>
      others.every((call) => call.transaction !== other.transaction || precedes(call, own[0]!));
    if (others.some(endsEarlier)) continue;
    for (const rest of serialOrders(others)) yield [...own, ...rest];
  }
}

/** Replays the calls in the given order, with a ROLLBACK in place of each abort. */
export function replayOf(
  schedule: Schedule,
  order: readonly Call[],
  treatments: readonly Treatment[] = [],
): ReplayStep[] {
  const replay: ReplayStep[] = [];
  const open = new Set<number>();
  const send = (session: number, { transaction, step, result }: Call) => {
    const isExplicit = schedule.transactions[transaction]?.steps[0]?.kind === "begin";
    if (isExplicit && !open.has(session)) replay.push({ session, step: BEGIN });
    if (isExplicit) open.add(session);
    replay.push({ session, step, expected: result.status === "unknown" ? undefined : result });
    // If the reference does not reproduce the failure, the transaction must still release its locks.
    if (result.status === "error" || result.status === "timeout") rollBack(session);
  };
  const rollBack = (session: number) => {
    if (open.delete(session)) replay.push({ session, step: ROLLBACK });
  };
  for (const [position, call] of order.entries()) {
    for (const [session, { rollbackAt }] of treatments.entries())
      if (rollbackAt === position) rollBack(session);
    const { rollbackAt = Infinity, restartAt = Infinity } = treatments[call.transaction] ?? {};
    const secondSession = call.transaction + schedule.transactions.length;
    if (position === restartAt) {
      for (const earlier of order.slice(0, position))
        if (earlier.transaction === call.transaction) send(secondSession, earlier);
    }
    if (position >= restartAt) send(secondSession, call);
    else if (isAbort(call)) rollBack(call.transaction);
    else if (position < rollbackAt) send(call.transaction, call);
  }
  return replay;
}

/** Of the steps with an unknown outcome, only those that commit can have had an effect. */
const isAbort = ({ step, index, result }: Call) =>
  result.status === "aborted" ||
  (result.status === "unknown" && step.kind !== "commit" && (index > 0 || step.kind === "begin"));

/** SQLSTATE class 23 is "integrity constraint violation". */
const isViolation = ({ result }: Call) =>
  result.status === "error" && (result.value === CONSTRAINT_VIOLATION || /^23/.test(result.value));

/**
 * The legal treatments of one transaction, the plain replay first.
 *
 * A transaction that aborts may have lost its locks, or never held them, from the first conflict
 * on. Its results before that point are still checked. A server may also restart a transaction,
 * provided that the second attempt returns what the client has already received.
 *
 * @param conflictTick - the earliest time at which the transactions could have interfered
 */
export function treatmentsOf(
  schedule: Schedule,
  history: History,
  order: readonly Call[],
  transaction: number,
  conflictTick: number,
): Treatment[] {
  const own = order.filter((call) => call.transaction === transaction);
  const last = own.at(-1);
  if (last === undefined) return [{}];
  const conflictAt = order.findIndex(({ received }) => received > conflictTick);
  const isProbed = order.some(({ step }) => step.probesLocks);
  const rollbacksUntil = (end: number) =>
    order.flatMap((_, at) => {
      const isLegal = conflictAt >= 0 && at >= conflictAt && at < end;
      return at === end || (isLegal && (isProbed || at === conflictAt)) ? [at] : [];
    });
  const change = history.leaderChange ?? Infinity;
  const spansChange = (call: Call) => own[0]!.sent < change && call.received > change;
  const { status } = last.result;
  const treatments: Treatment[] = [{}];
  // A transaction that lost its locks in a leader change may end before the server notices the loss.
  const endsWithoutCommit = last.step.kind === "rollback" || isViolation(last);
  if (status === "aborted" || status === "unknown" || (endsWithoutCommit && spansChange(last))) {
    for (const rollbackAt of rollbacksUntil(order.indexOf(last))) treatments.push({ rollbackAt });
  }
  if (isAbort(last)) return treatments;
  for (const call of own.slice(1)) {
    if (schedule.language === "sql" && !spansChange(call)) continue;
    const restartAt = order.indexOf(call);
    for (const rollbackAt of rollbacksUntil(restartAt)) treatments.push({ rollbackAt, restartAt });
  }
  return treatments;
}

export function* combinations<T>(choices: readonly (readonly T[])[]): Generator<T[]> {
  const [first, ...rest] = choices;
  if (first === undefined) return yield [];
  for (const others of combinations(rest)) for (const choice of first) yield [choice, ...others];
}

export function scheduleOf(original: Schedule, replay: readonly ReplayStep[]): Schedule {
  const transactions = Array.from({ length: 2 * original.transactions.length }, (_, session) => ({
    node: 0 as const,
    steps: replay.filter((one) => one.session === session).map(({ step }) => step),
  }));
  return { ...original, transactions, order: replay.map(({ session }) => session) };
}
