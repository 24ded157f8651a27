import { groupingKey } from "../../../../storage/values/index.ts";
import type { Expr, Pipeline, StepOf, Variable } from "../../planner/plan.ts";
import type { Compiler, Evaluate, Live } from "../compiler.ts";
import {
  type Cursor,
  drain,
  END,
  generated,
  type Operator,
  PAUSE,
  type Pauses,
  ROW,
  type Signals,
} from "../cursor.ts";
import { type JoinKey, JoinTable } from "../join-table.ts";
import { RowBuffer } from "../row-buffer.ts";
import type { ExecutionState } from "../state.ts";

const READ_AHEAD_ROWS = 1_024;
const READ_AHEAD_BYTES = 256 * 1024;

/** The join's predicates are tested again on each pair, so keys only have to agree for equal values. */
export function compileHashJoin(step: StepOf<"hash-join">, c: Compiler, live: Live): Operator {
  const { build, buildKeys, probeKeys, isReused } = step;
  const create = c.local(c.pipeline(build));
  const keys = buildKeys.map((key, at) => ({
    build: c.expression(key),
    probe: c.expression(probeKeys[at] as Expr),
  }));
  const fill = function* (table: JoinTable, run: ExecutionState): Pauses {
    create(run).open();
    yield* drain(create(run), () => table.add());
    table.isBuilt = true;
    if (step.runtimeFilter !== undefined)
      run.setRuntimeFilter(
        step,
        (value) => table.keys !== keys || table.positions.has(groupingKey(value)),
      );
  };
  const join = function* (table: JoinTable, input: Cursor, run: ExecutionState): Signals {
    const { rows, positions } = table;
    try {
      for (let signal = input.next(); signal !== END; signal = input.next()) {
        if (signal === PAUSE) {
          yield PAUSE;
          continue;
        }
        if (!table.isBuilt) yield* fill(table, run);
        if (rows.count === 0) continue;
        const key = table.keyOf("probe");
        if (table.isStale) yield* table.rehash();
        const matches = positions.get(key);
        if (matches === undefined) continue;
        for (const index of matches) {
          if (run.isDue()) yield PAUSE;
          rows.restore(index);
          yield ROW;
        }
      }
    } finally {
      if (!(isReused && table.isBuilt)) {
        run.runtimeFilters?.delete(step);
        table.clear();
      }
    }
  };
  const probed = build.runtimeFilter && live.before();
  return (given, run) => {
    const table = new JoinTable(build.outputs, keys, run);
    const input = probed
      ? withFilteredBuild(build, probed, (keys[0] as JoinKey).probe)(given, run)
      : given;
    return generated(() => join(table, input, run))(input, run);
  };
}

/** Reads ahead in the input. If that ends, the build side needs only the rows with its keys. */
function withFilteredBuild(
  build: Pipeline,
  variables: readonly Variable[],
  probe: Evaluate,
): Operator {
  return (input, run) => {
    const rows = new RowBuffer(variables, run);
    const keys = new Set<unknown>();
    let isBuffering = true;
    let hasEnded = false;
    let replayed = 0;
    return {
      open() {
        rows.clear();
        keys.clear();
        run.runtimeFilters?.delete(build);
        [isBuffering, hasEnded, replayed] = [true, false, 0];
        input.open();
      },
      next() {
        while (isBuffering) {
          const signal = input.next();
          if (signal === PAUSE) return PAUSE;
          hasEnded = signal === END;
          if (hasEnded) run.setRuntimeFilter(build, (value) => keys.has(groupingKey(value)));
          else {
            keys.add(groupingKey(probe(run.row, run)));
            rows.push();
          }
          isBuffering = !hasEnded && rows.count < READ_AHEAD_ROWS && rows.bytes < READ_AHEAD_BYTES;
        }
        if (rows.count === 0) return hasEnded ? END : input.next();
        rows.restore(replayed++);
        if (replayed === rows.count) rows.clear();
        return ROW;
      },
    };
  };
}
