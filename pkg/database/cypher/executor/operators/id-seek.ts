import type { EntityKind, Key } from "../../../../storage/keyed-graph.ts";
import {
  EdgeValue,
  Float,
  isHashedId,
  NodeValue,
  type Value,
} from "../../../../storage/values/index.ts";
import type { StepOf } from "../../planner/plan.ts";
import { isEntity } from "../../planner/seeks.ts";
import type { Compiler } from "../compiler.ts";
import type { Operator } from "../cursor.ts";
import type { ExecutionState } from "../state.ts";
import { keyScan, type Pages, paged, soughtValues, withWrites } from "./key-scan.ts";

export function compileIdSeek({ variable, seek }: StepOf<"id-seek">, c: Compiler): Operator {
  const kind = variable.holds as EntityKind;
  const isKey = seek.by === "entity" && isEntity(seek.value) && seek.value.holds === kind;
  const evaluate = isKey ? c.stored(seek.value) : c.expression(seek.value);
  const find = (value: Value, { graph, writeSet }: ExecutionState): Key | undefined => {
    if (isKey) return (value as Key | null) ?? undefined;
    if (seek.by === "entity")
      return (value instanceof NodeValue || value instanceof EdgeValue) && value.kind === kind
        ? graph.keyOf(value)
        : undefined;
    const id = seek.by === "id" ? numberOf(value) : value;
    if (typeof id !== (seek.by === "id" ? "number" : "string")) return undefined;
    const key = kind === "node" ? writeSet.findNode(String(id)) : writeSet.findEdge(String(id));
    return key === undefined || graph.isDeleted(kind, key) ? undefined : key;
  };
  return keyScan(variable, (run) => {
    const values = soughtValues(seek, evaluate(run.row, run));
    const hashOf = (value: Value): number[] => {
      const number = seek.by === "id" ? numberOf(value) : undefined;
      return number !== undefined && isHashedId(number) ? [number] : [];
    };
    const hashes = new Set(values.flatMap(hashOf));
    const keys = values.flatMap((value) =>
      hashOf(value).length > 0 ? [] : (find(value, run) ?? []),
    );
    return hashes.size === 0 ? [keys].values() : withHashedIds(keys, kind, hashes, run);
  });
}

function numberOf(value: Value): number | undefined {
  return value instanceof Float ? value.value : typeof value === "number" ? value : undefined;
}

function* withHashedIds(
  found: readonly Key[],
  kind: EntityKind,
  hashes: ReadonlySet<number>,
  run: ExecutionState,
): Pages {
  yield found;
  const stored = paged<Key>((after, limit) => {
    const page = run.graph.keyed.seekHashedIds(kind, hashes, after, limit);
    if (page.after !== undefined) run.countSteps(limit);
    return page;
  });
  const written = kind === "node" ? run.writeSet.nodes : run.writeSet.edges;
  yield* withWrites(stored, written, () =>
    [...hashes].flatMap((hash) => [...written.withNumericId(hash)]),
  );
}
