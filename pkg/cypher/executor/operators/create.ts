import type { EntityKind, Key } from "../../../storage/keyed-graph.js";
import {
  EdgeValue,
  NodeValue,
  storedText,
  type Value,
  type ValueMap,
} from "../../../values/index.js";
import { runtimeError } from "../../errors.js";
import { noSingleType } from "../../failures.js";
import type { Creation, Creations, StepOf, Variable } from "../../planner/plan.js";
import type { Compiler, Live } from "../compiler.js";
import { type Operator, ROW } from "../cursor.js";
import { compileLabelList } from "../expressions/entities.js";
import { checkedProperties, withoutNulls } from "../property-values.js";
import { eagerly } from "../row-buffer.js";
import type { ExecutionState, Row } from "../state.js";
import { createEdge, createNode } from "../writes.js";

type Create = (row: Row, run: ExecutionState) => void;

export function compileCreate(step: StepOf<"create">, c: Compiler, live: Live): Operator {
  const create = compileCreations(step, c, false);
  return eagerly(
    live,
    function* (run) {
      create(run.row, run);
      yield ROW;
    },
    (run, rows) => run.checkChanges(rows * step.entities.length),
  );
}

/** Creates the entities of a pattern, and binds their variables and its paths. */
export function compileCreations(
  { entities, paths }: Creations,
  c: Compiler,
  isMerge: boolean,
): Create {
  const creates = entities.map((one) =>
    one.kind === "node" ? compileNode(one, c, isMerge) : compileEdge(one, c, isMerge),
  );
  const setPaths = c.assign(paths);
  return (row, run) => {
    for (const create of creates) create(row, run);
    setPaths(row, run);
  };
}

function compileNode(node: Creation & { kind: "node" }, c: Compiler, isMerge: boolean): Create {
  const [labelsOf, propertiesOf] = [compileLabelList(node.labels, c), compileProperties(node, c)];
  return (row, run) => {
    const [labels, properties] = [labelsOf(row, run), propertiesOf(row, run)];
    const id =
      (isMerge && mergedId("node", [labels, properties], run)) || run.context.newId("node");
    const { key, value } = createNode(id, labels, properties, run);
    if (isMerge) run.context.onMerge?.(value);
    row[node.variable.slot] = key;
  };
}

function compileEdge(edge: Creation & { kind: "edge" }, c: Compiler, isMerge: boolean): Create {
  const { variable, at } = edge;
  const [typesOf, propertiesOf] = [compileLabelList([edge.type], c), compileProperties(edge, c)];
  return (row, run) => {
    const [source, target] = [endKey(edge.from, at, run), endKey(edge.to, at, run)];
    const [from, to] = [run.graph.id("node", source), run.graph.id("node", target)];
    const [types, properties] = [typesOf(row, run), propertiesOf(row, run)];
    if (types.length !== 1) throw noSingleType(at);
    const type = types[0] as string;
    const id =
      (isMerge && mergedId("edge", [type, from, to, properties], run)) || run.context.newId("edge");
    const { key, value } = createEdge(
      new EdgeValue(id, type, from, to, withoutNulls(properties)),
      source,
      target,
      run,
    );
    if (isMerge) run.context.onMerge?.(value);
    row[variable.slot] = key;
  };
}

const NOTHING: ValueMap = new Map();

function compileProperties(
  { properties, at }: Creation,
  c: Compiler,
): (row: Row, run: ExecutionState) => ValueMap {
  if (properties === undefined) return () => NOTHING;
  const evaluate = c.expression(properties);
  return (row, run) => checkedProperties(evaluate(row, run), at, run);
}

/** @param parts - everything that the MERGE looked for */
function mergedId(
  kind: EntityKind,
  parts: readonly Value[],
  { context, writeSet }: ExecutionState,
): string | undefined {
  if (context.mergedId === undefined) return undefined;
  const description = storedText(parts);
  for (let salt = 0; ; salt += 1) {
    const id = context.mergedId(kind, description, salt);
    if (id !== undefined && !writeSet.isTaken(kind, id)) return id;
  }
}

function endKey({ slot, holds }: Variable, at: number, { row, graph }: ExecutionState): Key {
  const held = row[slot] as Value;
  const key =
    holds === "node"
      ? ((held as Key | null) ?? undefined)
      : held instanceof NodeValue
        ? graph.keyOf(held)
        : undefined;
  if (key !== undefined && !graph.isDeleted("node", key)) return key;
  const message = `Cannot create the relationship: one of its nodes is ${held === null ? "null" : "deleted"}`;
  throw runtimeError("EntityNotFound", "DeletedEntityAccess", message, at);
}
