import { groupingKey } from "../../../../storage/values/index.js";
import type { Expr, Pipeline, StepOf, Variable } from "../../planner/plan.js";
import type { Compiler, Live } from "../compiler.js";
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

const READ_AHEAD_ROWS = 1_024;
const READ_AHEAD_BYTES = 256 * 1024;

interface Table {
  readonly rows: RowBuffer;
  readonly memory: Reservation;
  /** The positions in `rows` of each key. */
  readonly positions: Map<unknown, number[]>;
  isBuilt: boolean;
}

/** The join's predicates are tested again on each pair, so keys only have to agree for equal values. */
export function compileHashJoin(step: StepOf<"hash-join">, c: Compiler, live: Live): Operator {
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
  const probed = build.runtimeFilter && live.before();
  return (given, run) => {
    const input = probed ? withFilteredBuild(build, probed, probe)(given, run) : given;
    const table: Table = {
      rows: new RowBuffer(build.outputs, run),
      memory: new Reservation(run.memory),
      positions: new Map(),
      isBuilt: false,
    };
    return generated(() => join(table, input, run))(input, run);
  };
}

/** Reads ahead in the input. If that ends, the build side needs only the rows with its keys. */
function withFilteredBuild(
  build: Pipeline,
  variables: readonly Variable[],
  keyOf: (run: ExecutionState) => unknown,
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
            keys.add(keyOf(run));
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
