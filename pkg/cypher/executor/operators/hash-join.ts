import { groupingKey } from "../../../values/index.js";
import type { StepOf } from "../../planner/plan.js";
import type { Compiler } from "../compiler.js";
import { drain, END, generated, type Operator, PAUSE, ROW } from "../cursor.js";
import { Reservation } from "../memory.js";
import { RowBuffer } from "../row-buffer.js";
import { KEY_BYTES } from "./key-scan.js";

/** The join's predicate is tested again on each pair, so keys only have to agree for equal values. */
export function compileHashJoin(
  { build, buildKey, probeKey }: StepOf<"hash-join">,
  c: Compiler,
): Operator {
  const create = c.local(c.pipeline(build));
  const [keyOf, probe] = [c.expression(buildKey), c.expression(probeKey)];
  return generated(function* (input, run) {
    const { row } = run;
    const rows = new RowBuffer(build.outputs, run);
    const memory = new Reservation(run.memory);
    const table = new Map<unknown, number[]>();
    const add = (): void => {
      const value = keyOf(row, run);
      if (value === null) return;
      const key = groupingKey(value);
      const known = table.get(key);
      memory.grow(known === undefined ? 3 * KEY_BYTES + memory.sizeOf(key) : 16);
      if (known === undefined) table.set(key, [rows.count]);
      else known.push(rows.count);
      rows.push();
    };
    try {
      let isBuilt = false;
      for (let signal = input.next(); signal !== END; signal = input.next()) {
        if (signal === PAUSE) {
          yield PAUSE;
          continue;
        }
        if (!isBuilt) {
          create(run).open();
          yield* drain(create(run), add);
          isBuilt = true;
        }
        const matches = table.size === 0 ? undefined : table.get(groupingKey(probe(row, run)));
        if (matches === undefined) continue;
        for (const index of matches) {
          if (run.isDue()) yield PAUSE;
          rows.restore(index);
          yield ROW;
        }
      }
    } finally {
      rows.clear();
      memory.release();
    }
  });
}
