import { type DdlCommand, dataRows } from "../../sql/index.ts";
import { rowKey } from "../../txn/coordinator/row-footprint.ts";
import { toFailure } from "./errors.ts";
import { bind, type Plan, type PlanCache } from "./plan-cache.ts";
import type { BufferedWrites, SqlWriting, WriteRequest } from "./protocol.ts";
import { readKeysOf } from "./read-keys.ts";
import { stepsOf, withChosen } from "./row-steps.ts";
import {
  type NewName,
  NO_CHANGES,
  runCalling,
  runConverting,
  runCopying,
  runDefining,
  runWriting,
  type Writing,
} from "./run-writing.ts";
import { noWaitLocks, statementLocks } from "./statement-locks.ts";
import { isDml } from "./statements.ts";
import type { View, WriteEffects } from "./view.ts";

export interface WriteContext {
  readonly view: View;
  readonly effects: WriteEffects;
  readonly plans: PlanCache;
  readonly newName: NewName;
}

export interface ExecutedWrite {
  readonly summary: Omit<SqlWriting, "command" | "isReserved" | "writes" | "whole">;
  readonly writes: BufferedWrites;
  /** The encoded result rows. */
  readonly messages: Buffer[];
}

interface Outcome extends Omit<Writing, "rows"> {
  readonly isDdl?: boolean;
  readonly plan?: Plan;
  readonly reads?: readonly string[] | undefined;
  readonly messages?: Buffer[];
}

/** Executes a statement that writes or locks, and derives its locks and commit preconditions. */
export function executeWrite(context: WriteContext, request: WriteRequest): ExecutedWrite {
  const { view, effects } = context;
  const {
    changes,
    tag,
    violation,
    settingChanges,
    conversion,
    plan,
    isDdl = false,
    reads = [],
    messages = [],
  } = run(context, request);
  const chosen = effects.chosen.rows;
  const notices = effects.notices.rows;
  const steps = stepsOf(withChosen(changes, chosen, view.reader.rows));
  const keyOf = ({ space, key }: { space: string; key: string }): string => rowKey(space, key);
  return {
    summary: {
      snapshot: view.snapshot,
      tablesRead: plan?.tablesRead ?? [],
      reads: request.tracksReads ? [...reads, ...changes.reads.map(keyOf)] : undefined,
      columns: plan?.columns ?? null,
      tag,
      locks: statementLocks(changes, plan?.prepared.tableLocks ?? [], chosen, isDdl),
      noWait: noWaitLocks(chosen),
      conflicts: changes.conflictingRows.map(keyOf),
      failure: violation && toFailure(violation),
      settingChanges,
      hasNotices: notices.length > 0,
      drawn: effects.numbers.drawn,
      conversion,
    },
    writes: { rows: [...changes.rows, ...notices], ...steps },
    messages,
  };
}

function run({ view, plans, newName }: WriteContext, request: WriteRequest): Outcome {
  const { statement, given } = request;
  if (statement.action.kind === "write" && statement.action.what === "convert-numerics")
    return { ...runConverting(view, newName), isDdl: true };
  const command = plans.commandOf(statement);
  if (command.kind === "copy-in") return runCopying(view, command, given.values, newName);
  if (command.kind === "notify") {
    view.context.notify(command.channel, command.payload);
    return { changes: NO_CHANGES, tag: "NOTIFY" };
  }
  if (command.kind === "create-view") plans.completeColumns(view, command);
  if (!isDml(command) && command.kind !== "call")
    return { ...runDefining(view, command as DdlCommand, newName), isDdl: true };
  const plan = plans.planOf(view, statement) as Plan;
  const { prepared } = plan;
  const bound = bind(plan, statement, given, view.context);
  const reads = request.tracksReads ? readKeysOf(view, plan, bound) : undefined;
  const encode = dataRows(prepared.columns ?? [], bound.formats, view.context);
  const { rows, changes, tag, violation, settingChanges } =
    "write" in prepared
      ? runWriting(view, prepared, bound.parameters, newName)
      : runCalling(view, prepared, bound.parameters);
  const messages = Array.from(rows, (row) => view.holdMessage(encode(row)));
  return { changes, tag, violation, settingChanges, plan, reads, messages };
}
