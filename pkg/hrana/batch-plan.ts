/** Evaluates the conditions of a batch, and finds the transactions that it contains whole. */

import { parseControl } from "../sqlite/session/control.ts";
import { classify } from "../sqlite/sql/classify.ts";
import { type BoundStatement, bindStatements } from "./parameters.ts";
import type { Condition, Step } from "./requests.ts";
import type { StepOutcome } from "./responses.ts";

/** The steps BEGIN, `statements`, COMMIT and ROLLBACK, of which the first error runs only the last. */
export interface WholeTransaction {
  readonly statements: readonly BoundStatement[];
  readonly takesLock: boolean;
}

export function holds(
  condition: Condition,
  outcomes: readonly StepOutcome[],
  isAutocommit: boolean,
): boolean {
  const test = (operand: Condition): boolean => holds(operand, outcomes, isAutocommit);
  switch (condition.type) {
    case "ok":
      return outcomes[condition.step]?.result !== undefined;
    case "error":
      return outcomes[condition.step]?.error !== undefined;
    case "not":
      return !test(condition.operand);
    case "and":
      return condition.operands.every(test);
    case "or":
      return condition.operands.some(test);
    case "is_autocommit":
      return isAutocommit;
  }
}

/** @returns undefined unless such a transaction begins at the step `first` */
export function wholeTransactionAt(
  steps: readonly Step[],
  first: number,
): WholeTransaction | undefined {
  const controlAt = (at: number): ReturnType<typeof parseControl> =>
    parseControl(String(steps[at]?.statement.sql ?? ""));
  try {
    const begin = controlAt(first);
    if (begin?.kind !== "begin") return undefined;
    let end = first + 1;
    while (
      follows(steps[end]?.condition, end - 1) &&
      !/^(begin|commit|rollback)$/.test(controlAt(end)?.kind ?? "")
    )
      end += 1;
    const onFailure = steps[end + 1]?.condition;
    const commits = controlAt(end)?.kind === "commit" && follows(steps[end]?.condition, end - 1);
    const rollsBack =
      controlAt(end + 1)?.kind === "rollback" &&
      onFailure?.type === "not" &&
      isOk(onFailure.operand, end);
    if (!commits || !rollsBack) return undefined;
    const statements = bindStatements(
      steps.slice(first + 1, end).map(({ statement }) => statement),
    );
    const writes = statements.filter(({ sql }) => !parseControl(sql) && !classify(sql).isReadOnly);
    return {
      statements,
      takesLock: begin.mode === "immediate" || (begin.mode !== "read" && writes.length > 0),
    };
  } catch {
    // Running the steps one by one reports the faulty statement at its position.
    return undefined;
  }
}

function isOk(condition: Condition | undefined, step: number): boolean {
  return condition?.type === "ok" && condition.step === step;
}

/** Whether, within a transaction, the condition holds exactly if that step has succeeded. */
function follows(condition: Condition | undefined, step: number): boolean {
  if (condition?.type !== "and") return isOk(condition, step);
  const others = condition.operands.filter(
    (one) => one.type !== "not" || one.operand.type !== "is_autocommit",
  );
  return others.length > 0 && others.every((one) => follows(one, step));
}
