import { runtimeError } from "../../errors.js";
import type { StepOf } from "../../planner/plan.js";
import type { Compiler, Live } from "../compiler.js";
import { drain, type Operator, ROW } from "../cursor.js";
import { eagerly, RowBuffer } from "../row-buffer.js";
import type { ExecutionState } from "../state.js";
import { compileCreations } from "./create.js";
import { compileUpdates } from "./update.js";

export function compileMerge(step: StepOf<"merge">, c: Compiler, live: Live): Operator {
  const cursorOf = c.local(c.pipeline(step.match));
  const [hoist, create] = [c.assign(step.hoisted), compileCreations(step, c, true)];
  const [onCreate, onMatch] = [compileUpdates(step.onCreate, c), compileUpdates(step.onMatch, c)];
  const [checkBefore, checkAfter] = [
    compileNullChecks(step, false, c),
    compileNullChecks(step, true, c),
  ];
  return eagerly(live, function* (run) {
    const { row } = run;
    const cursor = cursorOf(run);
    const matches = new RowBuffer(step.match.outputs, run);
    hoist(row, run);
    checkBefore(run);
    try {
      cursor.open();
      yield* drain(cursor, () => matches.push());
      for (let at = 0; at < matches.count; at += 1) {
        matches.restore(at);
        onMatch(run);
        yield ROW;
      }
      if (matches.count > 0) return;
    } finally {
      matches.clear();
    }
    create(row, run);
    checkAfter(run);
    onCreate(run);
    yield ROW;
  });
}

/** Null equals nothing, so MERGE would create its pattern again and again. */
function compileNullChecks(
  { nullChecks }: StepOf<"merge">,
  isAfterCreation: boolean,
  c: Compiler,
): (run: ExecutionState) => void {
  const checks = nullChecks.filter((check) => check.isAfterCreation === isAfterCreation);
  const values = checks.map(({ value }) => c.expression(value));
  return (run) => {
    const failed = checks[values.findIndex((evaluate) => evaluate(run.row, run) === null)];
    if (failed === undefined) return;
    const message = `Cannot merge because the property ${failed.key} is null: null equals nothing${failed.hint}`;
    throw runtimeError("SemanticError", "MergeReadOwnWrites", message, failed.at);
  };
}
