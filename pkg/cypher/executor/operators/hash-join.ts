import { groupingKey } from "../../../values/index.js";
import type { Expr, StepOf } from "../../planner/plan.js";
import type { Compiler } from "../compiler.js";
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
} from "../cursor.js";
import { Reservation } from "../memory.js";
import { RowBuffer } from "../row-buffer.js";
import type { ExecutionState } from "../state.js";
import { KEY_BYTES } from "./key-scan.js";

interface Table {
  readonly rows: RowBuffer;
  readonly memory: Reservation;
  /** The positions in `rows` of each key. */
  readonly positions: Map<unknown, number[]>;
  isBuilt: boolean;
}

/** The join's predicates are tested again on each pair, so keys only have to agree for equal values. */
export function compileHashJoin(step: StepOf<"hash-join">, c: Compiler): Operator {
  const { build, buildKeys, probeKeys, isReused } = step;
  const create = c.local(c.pipeline(build));
  const [keyOf, probe] = [compileKey(buildKeys, c), compileKey(probeKeys, c)];
  const fill = function* (table: Table, run: ExecutionState): Pauses {
    const { rows, memory, positions } = table;
    create(run).open();
    yield* drain(create(run), () => {
      const key = keyOf(run);
      if (key === null) return;
      const known = positions.get(key);
      memory.grow(known === undefined ? 3 * KEY_BYTES + memory.sizeOf(key) : 16);
      if (known === undefined) positions.set(key, [rows.count]);
      else known.push(rows.count);
      rows.push();
    });
    table.isBuilt = true;
    if (step.runtimeFilter !== undefined)
      run.setRuntimeFilter(step, (value) => positions.has(groupingKey(value)));
  };
  const join = function* (table: Table, input: Cursor, run: ExecutionState): Signals {
    const { rows, positions } = table;
    try {
      for (let signal = input.next(); signal !== END; signal = input.next()) {
        if (signal === PAUSE) {
          yield PAUSE;
          continue;
        }
        if (!table.isBuilt) yield* fill(table, run);
        const matches = positions.size === 0 ? undefined : positions.get(probe(run));
        if (matches === undefined) continue;
        for (const index of matches) {
          if (run.isDue()) yield PAUSE;
          rows.restore(index);
          yield ROW;
        }
      }
    } finally {
      if (!(isReused && table.isBuilt)) {
        table.isBuilt = false;
        run.runtimeFilters?.delete(step);
        positions.clear();
        rows.clear();
        table.memory.release();
      }
    }
  };
  return (input, run) => {
    const table: Table = {
      rows: new RowBuffer(build.outputs, run),
      memory: new Reservation(run.memory),
      positions: new Map(),
      isBuilt: false,
    };
    return generated(() => join(table, input, run))(input, run);
  };
}

/** The key is null if one of its values is, and then equals no other. */
function compileKey(
  keys: readonly Expr[],
  c: Compiler,
): (run: ExecutionState) => ReturnType<typeof groupingKey> {
  const evaluates = keys.map((key) => c.expression(key));
  const [first, second] = evaluates;
  if (first !== undefined && second === undefined) return (run) => groupingKey(first(run.row, run));
  return (run) => {
    const values = evaluates.map((evaluate) => evaluate(run.row, run));
    return values.includes(null) ? null : groupingKey(values);
  };
}
