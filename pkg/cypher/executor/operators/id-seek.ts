import type { EntityKind, Key } from "../../../storage/keyed-graph.js";
import { EdgeValue, Float, NodeValue, type Value } from "../../../values/index.js";
import type { StepOf } from "../../planner/plan.js";
import { isEntity } from "../../planner/seeks.js";
import type { Compiler } from "../compiler.js";
import type { Operator } from "../cursor.js";
import type { ExecutionState } from "../state.js";
import { keyScan, type Pages, soughtValues } from "./key-scan.js";
import { scanNodes } from "./node-scan.js";
import { scanRelationships } from "./relationship-scan.js";

/** From here on, `id()` is a hash of an id that is no such number, and only a scan finds it. */
const HASHED_IDS = 2 ** 52;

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
    const isHashed =
      seek.by === "id" && values.some((value) => (numberOf(value) ?? 0) >= HASHED_IDS);
    return isHashed
      ? scanAll(kind, run)
      : [values.flatMap((value) => find(value, run) ?? [])].values();
  });
}

function numberOf(value: Value): number | undefined {
  return value instanceof Float ? value.value : typeof value === "number" ? value : undefined;
}

function* scanAll(kind: EntityKind, run: ExecutionState): Pages {
  if (kind === "node") yield* scanNodes(undefined, run);
  else
    for (const keys of scanRelationships(undefined, run))
      yield keys.filter((_, at) => at % 3 === 0);
}
