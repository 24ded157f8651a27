import { CypherError } from "../../errors.js";
import type { ExprOf } from "../../planner/plan.js";
import type { Compiler, Evaluate } from "../compiler.js";

export function compileLenient({ operand }: ExprOf<"lenient">, c: Compiler): Evaluate {
  const test = c.test([operand]);
  return (row, run) => {
    try {
      return test(row, run);
    } catch (error) {
      if (!(error instanceof CypherError) || error.detail === "Terminated") throw error;
      run.hasDeferredError = true;
      return true;
    }
  };
}

export function compileRecheck({ operand }: ExprOf<"recheck">, c: Compiler): Evaluate {
  const evaluate = c.expression(operand);
  return (row, run) => (run.hasDeferredError ? evaluate(row, run) : true);
}
