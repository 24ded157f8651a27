import { CypherError } from "../../errors.ts";
import type { Count, StepOf } from "../../planner/plan.ts";
import type { Compiler } from "../compiler.ts";
import { END, type Operator, ROW } from "../cursor.ts";
import { asInteger } from "../expressions/calls.ts";
import type { ExecutionState } from "../state.ts";

export function compileLimit(step: StepOf<"limit">, c: Compiler): Operator {
  const [skipOf, limitOf] = [step.skip, step.limit].map((count) => count && compileCount(count, c));
  return (input, run) => {
    let skip = 0;
    let rest: number | undefined;
    let hasRead = false;
    return {
      open() {
        rest = undefined;
        hasRead = false;
        input.open();
      },
      next() {
        // Even LIMIT 0 waits for one row, also across pauses, so that the writes before it happen.
        if (rest === 0 && hasRead && !step.isExhaustive) return END;
        if (rest === undefined) [skip, rest] = [skipOf?.(run) ?? 0, limitOf?.(run) ?? Infinity];
        for (;;) {
          const signal = input.next();
          if (signal !== ROW) return signal;
          hasRead = true;
          if (rest === 0 && !step.isExhaustive) return END;
          if (skip > 0) skip -= 1;
          else if (rest > 0) {
            rest -= 1;
            return ROW;
          }
        }
      },
    };
  };
}

/** A sort and its limit share one count, on which they must agree even if it is volatile. */
const compiledCounts = new WeakMap<Compiler, Map<number, (run: ExecutionState) => number>>();

/** The count of SKIP or LIMIT, evaluated once per execution. */
export function compileCount(
  { value, clause, at }: Count,
  c: Compiler,
): (run: ExecutionState) => number {
  const known = compiledCounts.get(c) ?? new Map();
  const evaluate = asInteger(value, c);
  const count =
    known.get(at) ??
    c.local((run) => {
      const given = evaluate(run.row, run);
      // No result has more rows than the largest safe integer.
      const count =
        typeof given === "bigint" ? Math.sign(Number(given)) * Number.MAX_SAFE_INTEGER : given;
      const isWhole = typeof count === "number" && Number.isSafeInteger(count);
      if (isWhole && count >= 0) return count;
      const detail = isWhole ? "NegativeIntegerArgument" : "InvalidArgumentType";
      throw new CypherError(
        "SyntaxError",
        detail,
        `${clause} takes an integer that is not negative`,
        { phase: "runtime", at },
      );
    });
  compiledCounts.set(c, known.set(at, count));
  return count;
}
