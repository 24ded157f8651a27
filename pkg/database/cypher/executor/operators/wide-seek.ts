import type { Lookup, Variable } from "../../planner/plan.ts";
import { compileLookup } from "../automatic-index.ts";
import type { Compiler } from "../compiler.ts";
import { argument, END, flatMap, type Operator, ROW } from "../cursor.ts";
import { keyScan } from "./key-scan.ts";

/** A seek that finds at most this many entities is selective enough. */
const NARROW_ROWS = 8;

/** Replaces a seek on some of a lookup's properties by the automatic index, if it finds too much. */
export function compileWideSeek(
  { variable, lookup }: { readonly variable: Variable; readonly lookup?: Lookup },
  seek: Operator,
  c: Compiler,
): Operator {
  if (lookup === undefined) return seek;
  const prepare = compileLookup(lookup, c);
  return (input, run) => {
    let prepared: ReturnType<typeof prepare>;
    const declared = seek(argument(), run);
    const automatic = keyScan(variable, () => prepared?.index.find(prepared.values))(
      argument(),
      run,
    );
    let cursor = declared;
    let rows = 0;
    const start = (): boolean => {
      prepared = prepare(run);
      cursor = prepared?.index.needsScan === false ? automatic : declared;
      cursor.open();
      rows = 0;
      return true;
    };
    return flatMap(input, start, () => {
      const signal = cursor.next();
      if (signal === ROW) rows += 1;
      if (signal === END && rows > NARROW_ROWS) prepared?.index.spend(rows);
      return signal;
    });
  };
}
