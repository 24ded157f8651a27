import type { Key } from "../../../../storage/keyed-graph.ts";
import {
  EdgeValue,
  NodeValue,
  type Value,
  type ValueMap,
} from "../../../../storage/values/index.ts";
import { refuseVirtual } from "../../apoc/virtual.ts";
import { wrongType } from "../../failures.ts";
import type { EdgeEntry, NodeEntry } from "../../graph/entries.ts";
import type { PropertyAssignment, StepOf, Update } from "../../planner/plan.ts";
import { isEntity } from "../../planner/seeks.ts";
import type { Compiler, Live } from "../compiler.ts";
import { type Operator, ROW } from "../cursor.ts";
import { compileLabelList } from "../expressions/entities.ts";
import { checkedProperties, checkProperty } from "../property-values.ts";
import { eagerly } from "../row-buffer.ts";
import type { ExecutionState } from "../state.ts";
import {
  changeLabels,
  entryOf,
  patchProperties,
  replaceProperties,
  withTested,
} from "../writes.ts";

type Write = (run: ExecutionState) => void;

/** SET and REMOVE. */
export function compileUpdate({ updates }: StepOf<"update">, c: Compiler, live: Live): Operator {
  const write = compileUpdates(updates, c);
  return eagerly(live, function* (run) {
    write(run);
    yield ROW;
  });
}

export function compileUpdates(updates: readonly Update[], c: Compiler): Write {
  const writes = updates.map((update) => compileOne(update, c));
  return (run) => {
    for (const write of writes) write(run);
  };
}

function compileOne(update: Update, c: Compiler): Write {
  const { target, at } = update;
  const stored = c.stored(target);
  /** Undefined for an entity that has been deleted, to which nothing is written. */
  const entryFor = (held: Value, run: ExecutionState): NodeEntry | EdgeEntry | undefined => {
    if (isEntity(target)) return entryOf(target.holds, held as Key, run);
    refuseVirtual(held, at);
    const isEdge = held instanceof EdgeValue && update.kind !== "labels";
    if (held instanceof NodeValue || isEdge) return entryOf(held.kind, run.graph.keyOf(held), run);
    throw wrongType(update.kind === "labels" ? "Node" : "Node or Relationship", held, at);
  };
  if (update.kind === "labels") {
    const labelsOf = compileLabelList(update.labels, c);
    return (run) => {
      const [held, labels] = [stored(run.row, run), labelsOf(run.row, run)];
      const entry = held === null ? undefined : entryFor(held, run);
      if (entry !== undefined)
        changeLabels(withTested(entry as NodeEntry, at, run), labels, update.isAdded, run);
    };
  }
  if (update.kind === "property") {
    const { items } = update;
    const evaluators = items.map((item) => compileAssignment(item, c));
    return (run) => {
      const held = stored(run.row, run);
      if (held === null) return;
      const patches = evaluators.map((evaluate) => evaluate(run));
      for (let index = 0; index < patches.length; index += 1) {
        // Each write replaces the entry.
        const entry = entryFor(held, run);
        if (entry === undefined) return;
        const item = items[index] as PropertyAssignment;
        patchProperties(
          withTested(entry, item.at, run),
          patches[index] as ValueMap,
          run,
          item.role,
        );
      }
    };
  }
  const evaluate = c.expression(update.value);
  return (run) => {
    const held = stored(run.row, run);
    const map = held === null ? null : evaluate(run.row, run);
    if (map === null) return;
    const patch = checkedProperties(map, at, run);
    const entry = entryFor(held, run);
    if (entry === undefined) return;
    if (update.isMerge) patchProperties(entry, patch, run, update.role);
    else replaceProperties(entry, patch, run, update.role);
  };
}

function compileAssignment(
  { key, value, at }: PropertyAssignment,
  c: Compiler,
): (run: ExecutionState) => ValueMap {
  const evaluate = c.expression(value);
  const keyOf = typeof key === "string" ? () => key : c.expression(key);
  return (run) => {
    const name = keyOf(run.row, run);
    if (typeof name !== "string") throw wrongType("String as the name of a property", name, at);
    return new Map([[name, checkProperty(evaluate(run.row, run), name, at)]]);
  };
}
