import { CypherError } from "../../errors.ts";
import type { ExprOf } from "../../planner/plan.ts";
import type { Compiler, Evaluate } from "../compiler.ts";

/**
 * Computes a value ahead of the predicate that needs it. That predicate raises the error again, but
 * only if a row reaches it.
 * @returns undefined after an error
 */
export function unlessFailing<T>(compute: () => T): T | undefined {
  try {
    return compute();
  } catch (error) {
    if (isDeferrable(error)) return undefined;
    throw error;
  }
}

export const isDeferrable = (error: unknown): boolean =>
  error instanceof CypherError && error.detail !== "Terminated";

export function compileLenient({ operand }: ExprOf<"lenient">, c: Compiler): Evaluate {
  const test = c.test([operand]);
  return (row, run) => {
    try {
      return test(row, run);
    } catch (error) {
      if (!isDeferrable(error)) throw error;
      run.hasDeferredError = true;
      return true;
    }
  };
}

export function compileRecheck({ operand }: ExprOf<"recheck">, c: Compiler): Evaluate {
  const evaluate = c.expression(operand);
  return (row, run) => (run.hasDeferredError ? evaluate(row, run) : true);
}
