import type { Value } from "../../../../storage/values/index.ts";
import type { ProcedureField } from "../../context.ts";
import { CypherError } from "../../errors.ts";
import { located, missingParameter } from "../../failures.ts";
import type { StepOf } from "../../planner/plan.ts";
import type { Procedure } from "../../procedure.ts";
import { plainType, toArgument } from "../../procedure-types.ts";
import type { Compiler, Evaluate, Live } from "../compiler.ts";
import { type Operator, PAUSE, perRow, ROW, type Signals } from "../cursor.ts";
import { asInteger } from "../expressions/calls.ts";
import { eagerly } from "../row-buffer.ts";
import type { ExecutionState } from "../state.ts";

export function compileProcedure(step: StepOf<"procedure">, c: Compiler, live: Live): Operator {
  const procedure = c.procedures.get(step.name.toLowerCase()) as Procedure;
  const values = step.arguments.map(({ value, at }, index): Evaluate => {
    const field = procedure.arguments[index] as ProcedureField;
    const given =
      value === undefined
        ? fromParameters(field, at)
        : plainType(field.type) === "INTEGER"
          ? asInteger(value, c)
          : c.expression(value);
    if (procedure.takesHandles) return (row, run) => toArgument(given(row, run), field, at);
    return (row, run) => toArgument(run.graph.settled(given(row, run)), field, at);
  });
  const call = function* (run: ExecutionState): Signals {
    const { row } = run;
    let isFound = false;
    for (const found of callProcedure(
      procedure,
      values.map((value) => value(row, run)),
      step.at,
      run,
    )) {
      if (found === null || run.isDue()) yield PAUSE;
      if (found === null) continue;
      isFound = true;
      for (const { variable, column } of step.results) row[variable.slot] = found[column] ?? null;
      yield ROW;
    }
    if (isFound || !(step.isOptional || procedure.columns.length === 0)) return;
    for (const { variable } of step.results) row[variable.slot] = null;
    yield ROW;
  };
  return step.writes ? eagerly(live, call) : perRow(call);
}

function fromParameters(field: ProcedureField, at: number): Evaluate {
  return (_row, run) => {
    const value = run.context.parameters.get(field.name) ?? field.default;
    if (value === undefined) throw missingParameter(field.name, at);
    return value;
  };
}

function* callProcedure(
  procedure: Procedure,
  values: readonly Value[],
  at: number,
  run: ExecutionState,
): Generator<readonly Value[] | null> {
  try {
    yield* procedure.call(values, run.context, run.counters, run);
  } catch (error) {
    const known = located(error, at);
    if (known instanceof CypherError) throw known;
    const message = `Failed to invoke procedure \`${procedure.name}\`: ${(error as Error).message}`;
    throw new CypherError("ProcedureError", "ProcedureCallFailed", message, {
      phase: "runtime",
      at,
      cause: error,
    });
  }
}
