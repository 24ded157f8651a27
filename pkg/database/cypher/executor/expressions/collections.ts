import { EdgeValue, isMap, NodeValue, type Value } from "../../../../storage/values/index.ts";
import { wrongType } from "../../failures.ts";
import type { ExprOf, MapEntry } from "../../planner/plan.ts";
import type { Compiler, Evaluate } from "../compiler.ts";
import { ListBuilder } from "../memory.ts";
import type { ExecutionState, Row } from "../state.ts";
import { elementOf, sliceOf } from "./access.ts";
import { asInteger } from "./calls.ts";
import { compileKey } from "./entities.ts";

export function compileCollection(
  expression: ExprOf<"index" | "slice" | "list" | "map" | "map-projection">,
  c: Compiler,
): Evaluate {
  switch (expression.kind) {
    case "index":
      return compileIndex(expression, c);
    case "slice": {
      const target = c.expression(expression.target);
      const [from, to] = [expression.from, expression.to].map(
        (bound) => bound && asInteger(bound, c),
      );
      return (row, run) =>
        run.countWork(sliceOf(target(row, run), from?.(row, run), to?.(row, run)));
    }
    case "list": {
      const items = expression.items.map(c.expression);
      return (row, run) => {
        const list = new ListBuilder(run.memory);
        for (const item of items) list.add(item(row, run));
        return list.finish();
      };
    }
    case "map":
      return compileMap(expression.entries, c, () => []);
    case "map-projection":
      return compileMapProjection(expression, c);
  }
}

function compileIndex(expression: ExprOf<"index">, c: Compiler): Evaluate {
  const [target, index] = [c.expression(expression.target), asInteger(expression.index, c)];
  const owner = compileKey(expression.target);
  if (owner === undefined) return (row, run) => elementOf(target(row, run), index(row, run), run);
  return (row, run) => {
    const key = owner.keyOf(row, run);
    const name = index(row, run);
    return key !== null && typeof name === "string"
      ? run.graph.propertyNamed(owner.kind, key, name)
      : elementOf(target(row, run), name, run);
  };
}

type Entries = (row: Row, run: ExecutionState) => Iterable<readonly [string, Value]>;

/** @param all - gives the entries for which an undefined one stands */
function compileMap(given: readonly (MapEntry | undefined)[], c: Compiler, all: Entries): Evaluate {
  const entries = given.map(
    (entry) => entry && { key: entry.key, evaluate: c.expression(entry.value) },
  );
  return (row, run) => {
    const map = new Map<string, Value>();
    for (const entry of entries) {
      const before = run.memory.allocated;
      if (entry !== undefined) map.set(entry.key, entry.evaluate(row, run));
      else for (const [key, value] of all(row, run)) map.set(key, value);
      if (run.memory.allocated !== before) run.memory.checkValue(map);
    }
    return map;
  };
}

function compileMapProjection(
  { target, own, entries }: ExprOf<"map-projection">,
  c: Compiler,
): Evaluate {
  const [stored, evaluate] = [c.stored(target), c.expression(own)];
  const build = compileMap(entries, c, (row, run) => {
    const source = evaluate(row, run);
    if (isMap(source)) return source;
    if (source instanceof NodeValue) return run.graph.living(source).properties;
    if (source instanceof EdgeValue) return run.graph.current(source)?.properties ?? [];
    throw wrongType("Map, Node or Relationship", source);
  });
  return (row, run) => {
    row[own.slot] = stored(row, run);
    return row[own.slot] === null ? null : build(row, run);
  };
}
